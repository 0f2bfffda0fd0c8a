/**
 * Cassandra scans a table in the order of its *token ring*: by a 64-bit hash of the partition key, the token.
 * Here a partition's *ring position* is a string that sorts as its token does.
 *
 * In a table with Cassandra's tokens, the position is `_token`, which each item stores or the reader derives.
 * In other tables the position is the engine's own hash, the effective partition key, and the token is its
 * first 64 bits.
 *
 * The index lists a partition's items in insertion order. A scan sorts those of a small partition; of a
 * larger one it takes only the key, and reads the rows by key. Aggregates whose result does not depend on the
 * order do not use the index. The paging state of a scan starts with its `_token`.
 *
 * The token must follow from the stored partition key. So a type in the partition key of a table that stores
 * tokens cannot gain a field, and 1.0 and 1.00 inside a frozen value name two partitions, as in Cassandra.
 */
import type { Json } from '../../../base/index.ts';
import {
  hashOfRowKey,
  isPresentPosition,
  TOKEN_MAX,
  TOKEN_MIN,
  tokenDigits,
  tokenOfParts,
} from '../../../resource/index.ts';
import { CqlError, refuse } from '../errors.ts';
import type { Table } from '../schema/table.ts';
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

/** An effective partition key has 126 bits, of which a token is the first 64. */
const HASH_SHIFT = 62n;

export const positionOf = ({ _pk, _token }: Placed): string => _token ?? hashOfRowKey(_pk);

/** A bound between this partition's position and the next. All positions in a table have the same length. */
export const positionAfter = (placed: Placed): string => `${positionOf(placed)}00`;

/** Refuses the position of a paging state if the table's order is no longer the one that it came from. */
export function checkPosition(
  { tokens, tokenColumns }: Table,
  { _pk, _token }: Placed,
  isScan: boolean,
): void {
  // The state has a `_token` and the table none, or the reverse: the table was dropped and created again.
  if (tokens === (_token === undefined ? 'stored' : 'own'))
    refuse('The paging state belongs to another table');
  // Only a read by key does without derived tokens.
  if (isScan && tokens === 'derived' && _token === undefined)
    throw new CqlError('protocol', 'Invalid value for the paging state');
  if (tokenColumns !== undefined && _token !== undefined && !isPresentPosition(tokenColumns, _pk, _token))
    refuse(
      'A type of the partition key has changed, and with it the order of the table: start the query again',
    );
}

export const wholeRing = ({ tokens }: Table): RingRange => ({ min: '', max: tokens === 'own' ? 'FF' : 'g' });

/** The token of a partition in a table with Orrery's own tokens. */
export function hashToken(partitionKey: string): bigint {
  return (BigInt(`0x${hashOfRowKey(partitionKey)}`) >> HASH_SHIFT) + TOKEN_MIN;
}

/** The least position that has this token or a greater one. */
export function positionOfToken(table: Table, token: bigint): string {
  if (token > TOKEN_MAX) return wholeRing(table).max;
  if (table.tokens !== 'own') return tokenDigits(token);
  return ((token - TOKEN_MIN) << HASH_SHIFT).toString(16).toUpperCase().padStart(32, '0');
}

/** The token that Cassandra's Murmur3Partitioner gives a partition key. */
export function murmur3Token({ partitionKey }: Table, values: readonly Json[]): bigint {
  return tokenOfParts(partitionKey.map(({ type }, index) => serialize(type, values[index] as Json)));
}
