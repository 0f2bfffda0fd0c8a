/**
 * Merges a row in stored form into a table, as a replica would. Its cells keep their timestamps and expiry
 * times, and its tombstones delete.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Json, JsonObject } from '../../../base/index.ts';
import {
  type Cell,
  type CellGroup,
  type CellRow,
  type CellTime,
  decodeRow,
  deleteCells,
  groupOf,
  NEVER_DELETED,
  putCell,
  ROW_MARKER,
} from '../../../resource/index.ts';
import { CqlError, refuse } from '../errors.ts';
import { itemKeyOf, STATIC_ID } from '../rows/keys.ts';
import type { Mutation } from '../rows/mutations.ts';
import type { Column, Table } from '../schema/table.ts';
import { type CqlType, partOf } from '../types/cql-type.ts';
import { readValue, serialize } from '../types/values.ts';

/** The column of each property in the item's own table; null if it was dropped there. */
export type ColumnNames = ReadonlyMap<string, Json>;

export function storedMutation(table: Table, item: JsonObject, names: ColumnNames): Mutation {
  try {
    return mutationOf(table, decodeRow(item), names);
  } catch (error) {
    // The decoders trust the stored form, but here a client supplies it.
    if (error instanceof CqlError) throw error;
    return refuse('The row has _cql, but is not in the stored form of this table');
  }
}

function mutationOf(table: Table, row: CellRow, names: ColumnNames): Mutation {
  const isStatic = row.key.id === STATIC_ID;
  const columnOf = (property: string): Column | undefined => {
    const name = names.has(property)
      ? names.get(property)
      : (table.columns.find((column) => column.property === property)?.name ?? property);
    return name === null ? undefined : table.column(String(name));
  };
  const values = Object.entries(row.key).filter(([name]) => name !== 'id' && !name.startsWith('_'));
  const keyValue = (column: Column) =>
    checked(column.type, values.find(([property]) => columnOf(property) === column)?.[1]);
  const clustering = isStatic ? undefined : table.clustering.map(keyValue);
  const key = itemKeyOf(table, table.partitionKey.map(keyValue), clustering);
  const valueColumn = (property: string, isGroup: boolean): Column | undefined => {
    const column = columnOf(property);
    const fits = ({ kind, type }: Column) =>
      kind === (isStatic ? 'static' : 'regular') &&
      isGroup === (!!type.isMultiCell || type.kind === 'counter');
    return column === undefined || fits(column) ? column : refuse(`Column ${column.name} is of another kind`);
  };
  const cells = [...row.cells].flatMap(([property, cell]): [string, Cell][] => {
    if (property === ROW_MARKER) return [[property, checkedCell(cell, () => true)]];
    const column = valueColumn(property, false);
    return column ? [[column.property, checkedCell(cell, (value) => checked(column.type, value))]] : [];
  });
  const groups = [...row.groups].flatMap(([property, group]): [string, CellGroup][] => {
    const column = valueColumn(property, true);
    return column ? [[column.property, checkedGroup(column.type, group)]] : [];
  });
  const deletedAt = checkedTime(row.deletedAt);
  const ranges = (isStatic ? row.ranges : []).map(({ from, to, time, writtenAt }) => ({
    from: String(from),
    to: String(to),
    time: checkedTime(time),
    writtenAt: Number.isSafeInteger(writtenAt) ? writtenAt : undefined,
  }));
  const apply: Mutation['apply'] = function* (writer) {
    yield* writer.load(key);
    const target = writer.edit(key);
    deleteCells(target, deletedAt);
    for (const [name, cell] of cells) putCell(target, name, cell);
    for (const [name, group] of groups) {
      const own = groupOf(target, name, group.shape);
      deleteCells(own, group.deletedAt);
      for (const [element, cell] of group.cells) putCell(own, element, cell);
    }
    for (const range of ranges) writer.deleteRange(key, range);
  };
  return { table, key, timestamp: undefined, deletedSlices: ranges, apply };
}

/** A value is valid if it survives its own serialization. */
function checked(type: CqlType, value: Json = null): Json {
  const copy = readValue(type, serialize(type, value));
  // A user-defined type may have gained fields since the value was written.
  return isDeepStrictEqual(copy, value) || (!type.scalar && Array.isArray(value))
    ? copy
    : refuse(`${JSON.stringify(value).slice(0, 100)} is not a stored ${type.kind}`);
}

function checkedTime(time: CellTime): CellTime {
  const isValid = typeof time === 'bigint' || Number.isSafeInteger(time) || time === NEVER_DELETED;
  return isValid ? time : refuse('A stored timestamp is not an integer');
}

function checkedCell({ time, expiry, value }: Cell, check: (value: Json) => Json): Cell {
  if (!Number.isSafeInteger(expiry)) refuse('A stored expiry time is not an integer');
  return { time: checkedTime(time), expiry, value: value === null ? null : check(value) };
}

function checkedGroup(type: CqlType, { deletedAt, cells }: CellGroup): CellGroup {
  const shape = type.kind === 'counter' ? 'sum' : type.udt ? 'fields' : 'elements';
  const check = (key: string) => (value: Json) => {
    if (shape === 'elements') return (checked(type, [value]) as Json[])[0] as Json;
    return checked(shape === 'sum' ? type : partOf(type, /^\d+$/.test(key) ? Number(key) : Infinity), value);
  };
  const entries = [...cells].map(([key, cell]) => [String(key), checkedCell(cell, check(key))] as const);
  return { shape, deletedAt: checkedTime(deletedAt), cells: new Map(entries) };
}
