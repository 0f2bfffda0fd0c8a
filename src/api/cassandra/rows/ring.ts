/**
 * Cassandra scans a table in the order of its *token ring*: by a 64-bit hash of the partition key, the token.
 * Here a partition's *position* is a string that sorts as its token does (decision 195).
 *
 * In a table with a token index, the token is Cassandra's, and each item stores its position as `_token`. In
 * other tables the position is the engine's own hash, the effective partition key, and the token is its first
 * 64 bits.
 */
import { type Json, murmur3x64Hash128 } from '../../../base/index.ts';
import { effectivePartitionKey, type PartitionKeyDefinition } from '../../../resource/index.ts';
import type { Table } from '../schema/table.ts';
import { Writer } from '../types/bytes.ts';
import { serialize } from '../types/values.ts';

/** Positions from `min` (inclusive) to `max` (exclusive). */
export interface RingRange {
  readonly min: string;
  readonly max: string;
}

/** The fields of an item from which its partition's position follows. */
export interface Placed {
  readonly _pk: string;
  readonly _token?: string | undefined;
}

export const TOKEN_PROPERTY = '_token';
export const TOKEN_MIN = -(2n ** 63n);
export const TOKEN_MAX = 2n ** 63n - 1n;
const HASHED: PartitionKeyDefinition = { paths: ['/_pk'], kind: 'Hash', version: 2 };
/** An effective partition key has 126 bits, of which a token is the first 64. */
const HASH_SHIFT = 62n;
/**
 * This many digits of the effective partition key follow the token, to order partitions with equal tokens.
 */
const TIE_DIGITS = 8;
const BLOCK_BYTES = 16;

export const hashOf = (partitionKey: string): string => effectivePartitionKey(HASHED, [partitionKey]);

export const positionOf = ({ _pk, _token }: Placed): string => _token ?? hashOf(_pk);

/** A bound between this partition's position and the next. All positions in a table have the same length. */
export const positionAfter = (placed: Placed): string => `${positionOf(placed)}00`;

export const wholeRing = ({ stored }: Table): RingRange => ({
  min: '',
  max: stored.hasTokenIndex ? 'g' : 'FF',
});

/** The token of a partition in a table without a token index. */
export function hashToken(partitionKey: string): bigint {
  return (BigInt(`0x${hashOf(partitionKey)}`) >> HASH_SHIFT) + TOKEN_MIN;
}

/** The least position that has this token or a greater one. */
export function positionOfToken(table: Table, token: bigint): string {
  if (token > TOKEN_MAX) return wholeRing(table).max;
  if (table.stored.hasTokenIndex) return (token - TOKEN_MIN).toString(16).padStart(16, '0');
  return ((token - TOKEN_MIN) << HASH_SHIFT).toString(16).toUpperCase().padStart(32, '0');
}

/** The value of `_token`. `partitionKey` is the stored form of `values`. */
export function storedPosition(table: Table, values: readonly Json[], partitionKey: string): string {
  return positionOfToken(table, murmur3Token(table, values)) + hashOf(partitionKey).slice(-TIE_DIGITS);
}

/** The token that Cassandra's Murmur3Partitioner gives a partition key. */
export function murmur3Token({ partitionKey }: Table, values: readonly Json[]): bigint {
  const parts = partitionKey.map(({ type }, index) => serialize(type, values[index] as Json));
  const bytes = parts.length === 1 ? (parts[0] as Buffer) : composite(parts);
  const [high, low] = murmur3x64Hash128(withSignedTail(bytes), 0, bytes.length);
  const token = (BigInt(high | 0) << 32n) | BigInt(low);
  // The least token marks the start of the ring, and belongs to no key.
  return token === TOKEN_MIN ? TOKEN_MAX : token;
}

function composite(parts: readonly Buffer[]): Buffer {
  const out = new Writer();
  for (const part of parts) out.short(part.length).raw(part).byte(0);
  return out.finish();
}

/**
 * Reproduces a quirk of Cassandra's Murmur3, which sign-extends the bytes of the last, partial block: each
 * byte of 0x80 or more inverts the higher bytes of its 64-bit word.
 */
function withSignedTail(bytes: Buffer): Buffer {
  const tail = bytes.length - (bytes.length % BLOCK_BYTES);
  const padded = Buffer.concat([bytes], tail + BLOCK_BYTES);
  for (let at = tail; at < bytes.length; at++) {
    if ((bytes[at] as number) < 0x80) continue;
    for (let later = at + 1; later % 8 !== 0; later++) padded[later] = (padded[later] as number) ^ 0xff;
  }
  return padded;
}
