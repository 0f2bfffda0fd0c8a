/**
 * Stores a Cassandra row as a JSON item: key properties, then column values, then `_cql` with timestamps and
 * tombstones.
 *
 * A row consists of *cells*, each with a value, a write timestamp and an expiry. A *cell group* is a column
 * with one cell for each element, such as a collection, and the *marker* is a cell that makes a row exist
 * without values. The item shows the values as plain properties, so that queries and indexes can read them.
 * `_cql` adds only what those lack, and states the row's first timestamp and expiry once for all cells that
 * share them.
 */
import {
  finish,
  forEachSteps,
  type Json,
  type JsonObject,
  mapSteps,
  type Steps,
  sortSteps,
  WORK_PER_TURN,
} from '../../base/index.ts';
import {
  type Cell,
  type CellGroup,
  type CellRow,
  type CellSet,
  type CellTime,
  emptyRow,
  NEVER_DELETED,
  ROW_MARKER,
  setsOf,
} from './cell-row.ts';

type StoredTime = number | string;
/** A name, then timestamp and expiry unless they are the row's, then the value unless the column shows it. */
type StoredCell = [name: string, time?: StoredTime, expiry?: number, value?: Json];

/** The `_cql` property. */
export interface RowMetadata {
  /** How many leading properties of the item are its key. */
  keys: number;
  /** The timestamp and expiry of all cells that state none. */
  time?: StoredTime;
  expiry?: number;
  /** The row has a marker. */
  marker?: true;
  /** The row has only tombstones. */
  empty?: true;
  firstExpiry?: number;
  deleted?: StoredTime;
  cells?: StoredCell[];
  groups?: [name: string, shape: CellGroup['shape'], deleted: StoredTime | null, cells: StoredCell[]][];
  ranges?: [from: string, to: string, time: StoredTime, writtenAt?: number][];
}

const CELL_WORK = 128;
const CELLS_PER_STEP = WORK_PER_TURN / CELL_WORK;

const storeTime = (time: CellTime): StoredTime => (typeof time === 'bigint' ? String(time) : time);
const byName = (a: [string, unknown], b: [string, unknown]) => (a[0] < b[0] ? -1 : 1);

/** The timestamp that a JSON integer stands for. */
export function cellTimeOf(time: StoredTime): CellTime {
  return typeof time === 'string' ? BigInt(time) : time;
}

/** An integer as JSON: a number if that is exact, otherwise its digits. */
export function jsonInteger(value: bigint): number | string {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : String(value);
}

export function metadataOf({ _cql }: JsonObject): RowMetadata {
  return _cql as unknown as RowMetadata;
}

/**
 * The latest timestamp of a row's cells and tombstones. A deletion at that time leaves nothing of the row.
 */
export function latestTimeOf(item: JsonObject): CellTime {
  const { time, deleted, cells = [], groups = [] } = metadataOf(item);
  let latest: CellTime = NEVER_DELETED;
  const note = (stored: StoredTime | null | undefined): void => {
    if (stored !== undefined && stored !== null && cellTimeOf(stored) > latest) latest = cellTimeOf(stored);
  };
  note(time);
  note(deleted);
  for (const cell of cells) note(cell[1]);
  for (const [, , groupDeleted, elements] of groups) {
    note(groupDeleted);
    for (const cell of elements) note(cell[1]);
  }
  return latest;
}

/** Equal rows give equal JSON text. */
export function encodeRow(row: CellRow): JsonObject {
  return finish(encodeRowSteps(row));
}

export function* encodeRowSteps(row: CellRow): Steps<JsonObject> {
  const item: JsonObject = {};
  const metadata: RowMetadata = { keys: 0 };
  for (const name in row.key) {
    item[name] = row.key[name] as Json;
    metadata.keys++;
  }
  for (const [name, cell] of [...row.cells].sort(byName)) {
    if (name === ROW_MARKER) metadata.marker = true;
    else if (cell.value !== null) item[name] = cell.value;
    const stored = storeCell(metadata, name, cell, cell.value !== null);
    if (stored.length === 1) continue;
    metadata.cells ??= [];
    metadata.cells.push(stored);
  }
  for (const [name, { shape, deletedAt, cells }] of [...row.groups].sort(byName)) {
    const deleted = deletedAt > row.deletedAt ? storeTime(deletedAt) : null;
    if (deleted === null && cells.size === 0) continue;
    const [keys, sorted] = yield* inKeyOrder(cells);
    const stored: StoredCell[] = [];
    const values: Json[] = [];
    for (let at = 0; at < keys.length; at++) {
      if (at % CELLS_PER_STEP === CELLS_PER_STEP - 1) yield;
      const [key, cell] = [keys[at] as string, sorted[at] as Cell];
      if (cell.value !== null) values[shape === 'fields' ? Number(key) : values.length] = cell.value;
      stored.push(storeCell(metadata, key, cell, cell.value !== null && shape !== 'sum'));
    }
    if (values.length > 0) item[name] = valueOfGroup(shape, values);
    metadata.groups ??= [];
    metadata.groups.push([name, shape, deleted, stored]);
  }
  summarize(row, metadata);
  return Object.assign(item, { _cql: metadata as unknown as Json });
}

/** A decoded group is in order already, unless it has new cells. */
function* inKeyOrder(cells: CellSet['cells']): Steps<[keys: string[], cells: Cell[]]> {
  const keys = [...cells.keys()];
  if (keys.every((key, at) => at === 0 || (keys[at - 1] as string) < key)) return [keys, [...cells.values()]];
  const sorted = yield* sortSteps(keys, (a, b) => (a < b ? -1 : 1));
  return [sorted, yield* mapSteps(sorted, CELL_WORK, (key) => cells.get(key) as Cell)];
}

function summarize(row: CellRow, metadata: RowMetadata): void {
  let isEmpty = true;
  for (const { cells } of setsOf(row)) {
    for (const { value, expiry } of cells.values()) {
      if (value === null) continue;
      isEmpty = false;
      if (expiry !== 0) metadata.firstExpiry = Math.min(expiry, metadata.firstExpiry ?? expiry);
    }
  }
  if (isEmpty) metadata.empty = true;
  if (row.deletedAt !== NEVER_DELETED) metadata.deleted = storeTime(row.deletedAt);
  if (row.ranges.length > 0)
    metadata.ranges = row.ranges.map(({ from, to, time, writtenAt }) =>
      writtenAt === undefined ? [from, to, storeTime(time)] : [from, to, storeTime(time), writtenAt],
    );
}

function storeCell(metadata: RowMetadata, name: string, cell: Cell, isShown: boolean): StoredCell {
  const time = storeTime(cell.time);
  if (!isShown) return [name, time, cell.expiry, cell.value];
  if (metadata.time === undefined) {
    metadata.time = time;
    if (cell.expiry !== 0) metadata.expiry = cell.expiry;
  }
  return time === metadata.time && cell.expiry === (metadata.expiry ?? 0)
    ? [name]
    : [name, time, cell.expiry];
}

/** `values` are those of the live cells. A field has its place in them. */
function valueOfGroup(shape: CellGroup['shape'], values: Json[]): Json {
  if (shape === 'elements') return values;
  if (shape === 'fields') return Array.from(values, (value) => value ?? null);
  const sum = values.reduce<bigint>((total, value) => total + BigInt(value as string), 0n);
  return jsonInteger(BigInt.asIntN(64, sum));
}

/** The inverse of `encodeRow`. Ignores system properties. */
export function decodeRow(item: JsonObject): CellRow {
  return finish(decodeRowSteps(item));
}

export function* decodeRowSteps(item: JsonObject): Steps<CellRow> {
  const metadata = metadataOf(item);
  const { time: rowTime = 0, expiry: rowExpiry = 0 } = metadata;
  const load = ([, time = rowTime, expiry = rowExpiry, value]: StoredCell, shown: Json = null): Cell => ({
    time: cellTimeOf(time),
    expiry,
    value: value === undefined ? shown : value,
  });
  const row = emptyRow({});
  row.deletedAt = cellTimeOf(metadata.deleted ?? NEVER_DELETED);
  if (metadata.ranges)
    row.ranges = metadata.ranges.map(([from, to, time, writtenAt]) => ({
      from,
      to,
      time: cellTimeOf(time),
      writtenAt,
    }));
  for (const [name, shape, deleted, stored] of metadata.groups ?? []) {
    const cells = new Map<string, Cell>();
    const values = item[name] as Json[];
    let next = 0;
    yield* forEachSteps(stored, CELL_WORK, (cell) => {
      const shown = cell.length === 4 ? null : values[shape === 'fields' ? Number(cell[0]) : next++];
      cells.set(cell[0], load(cell, shown));
    });
    row.groups.set(name, { shape, deletedAt: deleted === null ? row.deletedAt : cellTimeOf(deleted), cells });
  }
  if (metadata.marker) row.cells.set(ROW_MARKER, load([ROW_MARKER], true));
  let position = 0;
  for (const name in item) {
    if (position++ < metadata.keys) row.key[name] = item[name] as Json;
    else if (name[0] !== '_' && !row.groups.has(name)) row.cells.set(name, load([name], item[name]));
  }
  for (const cell of metadata.cells ?? []) row.cells.set(cell[0], load(cell, row.cells.get(cell[0])?.value));
  return row;
}
