/**
 * Cassandra's token of a partition key, and the position in its table's token index.
 *
 * A *token* is the 64-bit hash by which Cassandra orders partitions. A *ring position* is a text that sorts
 * in that order: the token in hex, then digits that tell apart keys with one token. Each row stores its
 * position as `_token`, and its partition key as the string `_pk`.
 *
 * Drivers compute tokens themselves, and applications page by them. NoSQL clients compute the effective
 * partition key themselves, and route by it. One order of the store cannot serve both, so a range index on
 * `_token` gives the order of scans. That costs each row 36 bytes and an index entry.
 *
 * Rejected:
 * - The token as the effective partition key: NoSQL clients would send reads to the wrong range.
 * - The token as a prefix of `_pk`: the store orders by the hash of `_pk`, and programs know its values.
 * - A composite index of token and id: it truncates long ids, so every page would sort the whole partition.
 */
import { isAscii } from 'node:buffer';
import { murmur3x64Hash128 } from '../../base/index.ts';
import { effectivePartitionKey } from '../effective-key.ts';
import type { PartitionKeyDefinition } from '../types.ts';

export const TOKEN_PROPERTY = '_token';
export const TOKEN_MIN = -(2n ** 63n);
export const TOKEN_MAX = 2n ** 63n - 1n;
const HASHED: PartitionKeyDefinition = { paths: ['/_pk'], kind: 'Hash', version: 2 };
/**
 * This many digits of the effective partition key follow the token, to order partitions with equal tokens.
 */
const TIE_DIGITS = 8;
const BLOCK_BYTES = 16;

/** The effective partition key of a row's `_pk`. */
export const hashOfRowKey = (partitionKey: string): string => effectivePartitionKey(HASHED, [partitionKey]);

/** The least position that has this token. */
export const tokenDigits = (token: bigint): string => (token - TOKEN_MIN).toString(16).padStart(16, '0');

/** The end of a position. */
export const tieDigits = (partitionKey: string): string => hashOfRowKey(partitionKey).slice(-TIE_DIGITS);

/** The value of `_token` in the rows with this `_pk`. */
export function tokenPosition(token: bigint, partitionKey: string): string {
  return tokenDigits(token) + tieDigits(partitionKey);
}

/** The token that Murmur3Partitioner gives a partition key. `parts` are its serialized columns. */
export function tokenOfParts(parts: readonly Buffer[]): bigint {
  const bytes = parts.length === 1 ? (parts[0] as Buffer) : composite(parts);
  const [high, low] = murmur3x64Hash128(withSignedTail(bytes), 0, bytes.length);
  const token = (BigInt(high | 0) << 32n) | BigInt(low);
  // The least token marks the start of the ring, and belongs to no key.
  return token === TOKEN_MIN ? TOKEN_MAX : token;
}

function composite(parts: readonly Buffer[]): Buffer {
  return Buffer.concat(
    parts.flatMap((part) => [Buffer.of(part.length >> 8, part.length), part, Buffer.of(0)]),
  );
}

/**
 * Reproduces a quirk of Cassandra's Murmur3, which sign-extends the bytes of the last, partial block: each
 * byte of 0x80 or more inverts the higher bytes of its 64-bit word.
 */
function withSignedTail(bytes: Buffer): Buffer {
  const tail = bytes.length - (bytes.length % BLOCK_BYTES);
  if (isAscii(bytes)) return bytes;
  const padded = Buffer.concat([bytes], tail + BLOCK_BYTES);
  for (let at = tail; at < bytes.length; at++) {
    if ((bytes[at] as number) < 0x80) continue;
    for (let later = at + 1; later % 8 !== 0; later++) padded[later] = (padded[later] as number) ^ 0xff;
  }
  return padded;
}
