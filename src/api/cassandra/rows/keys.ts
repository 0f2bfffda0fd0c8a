/**
 * How rows map to the engine's items. Each row is one item. Its `_pk` is the text of the partition key, and
 * its `id` is `r` plus the clustering key in hex, encoded so that ids sort in clustering order.
 */

import type { Json, JsonObject } from '../../../base/index.ts';
import { MODEL_ID_BYTES_MAX, STATIC_ID, TOKEN_PROPERTY, tokenPosition } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import { type Column, namesOf, type Table } from '../schema/table.ts';
import { containsType } from '../types/cql-type.ts';
import { invertKey } from '../types/scalar.ts';
import { serialize, sortKey } from '../types/values.ts';
import { murmur3Token } from './ring.ts';

export { STATIC_ID };

const ROW_PREFIX = 'r';
const PARTITION_KEY_BYTES_MAX = 2048;

/** Item ids from `from` (inclusive) to `to` (exclusive). */
export interface Slice {
  readonly from: string;
  readonly to: string;
  /** Set if `from` is a whole clustering key, so that the slice holds at most that one row. */
  readonly isPoint?: boolean;
}

/**
 * An upper bound for all ids that start with `prefix`: the rest of an id is hex digits, which sort before
 * `g`.
 */
export const afterPrefix = (prefix: string): string => `${prefix}g`;

export function partitionKeyOf(table: Table, values: readonly Json[]): string {
  const key = partitionText(table, values);
  // Most keys need no count of bytes, because a UTF-16 code unit takes at most three.
  if (3 * key.length > PARTITION_KEY_BYTES_MAX && Buffer.byteLength(key) > PARTITION_KEY_BYTES_MAX)
    refuse(
      `Key length of the partition key (${namesOf(table.partitionKey)}) is ${Buffer.byteLength(key)} bytes ` +
        `as stored, and the maximum is ${PARTITION_KEY_BYTES_MAX}`,
    );
  return key;
}

function partitionText(table: Table, values: readonly Json[]): string {
  const { partitionKey } = table;
  if (values.length > 1)
    return JSON.stringify(partitionKey.map((column, index) => keyPart(table, column, values[index] as Json)));
  const column = partitionKey[0] as Column;
  const text = String(keyPart(table, column, values[0] as Json));
  return text === (column.type.kind === 'blob' ? '0x' : '') ? refuse('Key may not be empty') : text;
}

function keyPart({ tokens }: Table, { type }: Column, value: Json): Json {
  if (type.scalar) return value;
  // 1.0 and 1.00 have one sort key, but different tokens. As in Cassandra, they name different partitions.
  const isScaled = tokens === 'stored' && containsType(type, ({ kind }) => kind === 'decimal');
  return isScaled ? `4${serialize(type, value).toString('hex')}` : sortKey(type, value);
}

/** The id of a row or, for fewer values, the common prefix of ids. */
export function rowIdOf({ clustering }: Table, values: readonly Json[]): string {
  let id = ROW_PREFIX;
  for (const [index, value] of values.entries()) {
    const { type, isDescending } = clustering[index] as Column;
    id += isDescending ? invertKey(sortKey(type, value)) : sortKey(type, value);
  }
  return id;
}

/** An item, or only its key: `id`, `_pk`, `_token` and the key columns, which are its first properties. */
export type ItemKey = JsonObject & { readonly id: string; readonly _pk: string; readonly _token?: string };

/** Consecutive writes often go to one partition, as in a batch or a time series. */
const lastPlaced = new WeakMap<Table, { key: string; position: string }>();

function storedPosition(table: Table, partition: readonly Json[], key: string): string {
  const last = lastPlaced.get(table);
  if (last?.key === key) return last.position;
  const position = tokenPosition(murmur3Token(table, partition), key);
  lastPlaced.set(table, { key, position });
  return position;
}

/** The key of a row or, without clustering values, of the static item. */
export function itemKeyOf(table: Table, partition: readonly Json[], clustering?: readonly Json[]): ItemKey {
  const key: ItemKey = {
    id: clustering ? rowIdOf(table, clustering) : STATIC_ID,
    _pk: partitionKeyOf(table, partition),
  };
  if (key.id.length > MODEL_ID_BYTES_MAX)
    refuse(
      `Key length of the clustering key (${namesOf(table.clustering)}) is ${(key.id.length - 1) >> 1} ` +
        `bytes as stored, and the maximum is ${(MODEL_ID_BYTES_MAX - 1) >> 1}`,
    );
  if (table.stored.hasTokenIndex)
    Object.assign(key, { [TOKEN_PROPERTY]: storedPosition(table, partition, key._pk) });
  for (const [index, value] of [...partition, ...(clustering ?? [])].entries())
    key[(table.primaryKey[index] as Column).property] = value;
  return key;
}
