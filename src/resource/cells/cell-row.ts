/**
 * A row of timestamped cells: a state-based CRDT. Its join is commutative, associative and idempotent.
 *
 * This is Cassandra's data model. Each column value, and each element of a collection, is a *cell* with the
 * timestamp of its write, and the later timestamp wins. A deletion leaves a *tombstone*, which hides older
 * writes that arrive later, and is kept for a grace period.
 *
 * Merged patches cannot do that: of two concurrent creates one loses whole, with a counter's first
 * increments. So every write, deletions included, is a put of the whole row. The visible item is the join of
 * all siblings, and garbage collection replaces stable siblings by their join. A put names this rule by the
 * conflict priority +Infinity, which no JSON number has, so partitions need no option for it.
 *
 * The item's id is the order-preserving encoding of the clustering key, so a slice is a key scan. Range
 * tombstones live in one item for each logical partition, which every read and write of a clustered table
 * consults.
 */
import { forEachSteps, type Json, type JsonObject, type Steps } from '../../base/index.ts';

/** Microseconds. A bigint only outside the range of safe integers. */
export type CellTime = number | bigint;

export const NEVER_DELETED = Number.NEGATIVE_INFINITY;
/** The name of the cell that makes a row exist even if it has no values. */
export const ROW_MARKER = '';
/** How long a tombstone is kept, unless its table says otherwise. */
export const GRACE_SECONDS = 864_000;

export interface Cell {
  readonly time: CellTime;
  /** Unix seconds, or 0 for never. For a tombstone, the time of the deletion. */
  readonly expiry: number;
  /** Null for a tombstone. */
  readonly value: Json;
}

/** Cells, and a tombstone for all that were written up to `deletedAt`. */
export interface CellSet {
  deletedAt: CellTime;
  readonly cells: Map<string, Cell>;
}

/** A column with one cell per element. */
export interface CellGroup extends CellSet {
  /** The column's value: the elements in key order, an array indexed by key, or the sum of integers. */
  readonly shape: 'elements' | 'fields' | 'sum';
}

/** Deletes the rows of a logical partition with ids from `from` (inclusive) to `to` (exclusive). */
export interface RangeTombstone {
  readonly from: string;
  readonly to: string;
  readonly time: CellTime;
  /** Unix seconds of the deletion. Absent before cluster version 2. */
  readonly writtenAt?: number | undefined;
}

export interface CellRow extends CellSet {
  /** The id, the partition key and the key columns. */
  readonly key: JsonObject;
  readonly groups: Map<string, CellGroup>;
  ranges: readonly RangeTombstone[];
}

export function emptyRow(key: JsonObject): CellRow {
  return { key, deletedAt: NEVER_DELETED, cells: new Map(), groups: new Map(), ranges: [] };
}

/** A row that can be edited without changing the given one. */
export function copyOfRow(row: CellRow): CellRow {
  const groups = new Map<string, CellGroup>();
  for (const [name, group] of row.groups) groups.set(name, { ...group, cells: new Map(group.cells) });
  return { ...row, cells: new Map(row.cells), groups };
}

/** Writes a cell, unless a tombstone or the existing cell wins over it. */
export function putCell(set: CellSet, name: string, cell: Cell): void {
  const present = set.cells.get(name);
  if (cell.time > set.deletedAt && (present === undefined || beats(cell, present))) set.cells.set(name, cell);
}

/** The later timestamp wins, then the tombstone, then the larger value, then the later expiry. */
function beats(a: Cell, b: Cell): boolean {
  if (a.time !== b.time) return a.time > b.time;
  if ((a.value === null) !== (b.value === null)) return a.value === null;
  const order = compareValues(a.value, b.value);
  return order === 0 ? a.expiry > b.expiry : order > 0;
}

/** A total order. Integers and strings compare as their bytes do, so negative integers are the largest. */
function compareValues(a: Json, b: Json): number {
  if (typeof a !== typeof b) return typeof a > typeof b ? 1 : -1;
  if (typeof a === 'number' && typeof b === 'number') return Number(a < 0) - Number(b < 0) || a - b;
  const textOf = (value: Json) => (typeof value === 'string' ? value : JSON.stringify(value));
  const [left, right] = [textOf(a), textOf(b)];
  // Two versions of a row have most cells in common.
  return left === right ? 0 : Buffer.compare(Buffer.from(left), Buffer.from(right));
}

/** The group of that name, created if need be. */
export function groupOf(row: CellRow, name: string, shape: CellGroup['shape']): CellGroup {
  const group = row.groups.get(name) ?? { shape, deletedAt: row.deletedAt, cells: new Map() };
  row.groups.set(name, group);
  return group;
}

/** Deletes what was written to a row or a group up to `time`. */
export function deleteCells(set: CellGroup | CellRow, time: CellTime): void {
  if (time <= set.deletedAt) return;
  set.deletedAt = time;
  for (const [name, cell] of set.cells) if (cell.time <= time) set.cells.delete(name);
  if ('groups' in set) for (const group of set.groups.values()) deleteCells(group, time);
}

const compare = <T>(a: T, b: T): number => (a < b ? -1 : Number(a > b));
const compareTimes = (a: RangeTombstone, b: RangeTombstone): number =>
  compare(a.time, b.time) || (a.writtenAt ?? 0) - (b.writtenAt ?? 0);

/** Adds range tombstones. Only those that no other covers are kept, sorted by their bounds. */
export function deleteRanges(row: CellRow, added: readonly RangeTombstone[]): void {
  if (added.length === 0) return;
  const isAdded = new Set(added);
  // In this order, only an earlier range can cover a later one.
  const all = [...row.ranges, ...added].sort(
    (a, b) => compare(a.from, b.from) || compare(b.to, a.to) || compareTimes(b, a),
  );
  /** The kept ranges that may reach the current one. No old range covers another old one. */
  const open = { old: [] as RangeTombstone[], added: [] as RangeTombstone[] };
  const isCoveredBy = (kind: keyof typeof open, range: RangeTombstone): boolean => {
    if (open[kind].length === 0) return false;
    open[kind] = open[kind].filter(({ to }) => to >= range.from);
    return open[kind].some((other) => other.to >= range.to && compareTimes(other, range) >= 0);
  };
  const kept = all.filter((range) => {
    if (isCoveredBy('added', range) || (isAdded.has(range) && isCoveredBy('old', range))) return false;
    open[isAdded.has(range) ? 'added' : 'old'].push(range);
    return true;
  });
  row.ranges = kept.sort((a, b) => compare(a.from, b.from) || compare(a.to, b.to));
}

/** The least row that includes both. Neither is changed. */
export function* joinRowSteps(a: CellRow, b: CellRow): Steps<CellRow> {
  const joined = emptyRow(compareValues(a.key, b.key) >= 0 ? a.key : b.key);
  for (const row of [a, b]) {
    yield* absorb(joined, row);
    for (const [name, group] of row.groups) yield* absorb(groupOf(joined, name, group.shape), group);
  }
  joined.ranges = a.ranges;
  const textOf = ({ from, to, time, writtenAt }: RangeTombstone) => `${from}/${to}/${time}/${writtenAt}`;
  const known = new Set(a.ranges.map(textOf));
  deleteRanges(
    joined,
    b.ranges.filter((range) => !known.has(textOf(range))),
  );
  return joined;
}

/** The work of joining one cell. */
const CELL_WORK = 512;

function absorb(target: CellGroup | CellRow, source: CellSet): Steps<void> {
  deleteCells(target, source.deletedAt);
  return forEachSteps(source.cells, CELL_WORK, ([name, cell]) => putCell(target, name, cell));
}

/** The row's own cells, then those of each group. */
export function setsOf(row: CellRow): CellSet[] {
  return [row, ...row.groups.values()];
}

/** Forgets the cells that expired, or were deleted, up to the given Unix time. */
export function purgeCells(row: CellRow, seconds: number): void {
  for (const { cells } of setsOf(row))
    cells.forEach(({ expiry }, name) => {
      if (expiry !== 0 && expiry <= seconds) cells.delete(name);
    });
}

/** How a row written at `nowSeconds` is stored: its time to live, and whether queries skip it. */
export function retentionOf(
  row: CellRow,
  nowSeconds: number,
  graceSeconds = GRACE_SECONDS,
): { ttl: number; isUnindexed: boolean } {
  let remaining = 0;
  for (const { cells } of setsOf(row)) {
    for (const { value, expiry } of cells.values()) {
      if (value === null) continue;
      if (expiry === 0) return { ttl: -1, isUnindexed: false };
      remaining = Math.max(remaining, expiry - nowSeconds);
    }
  }
  const isUnindexed = remaining === 0;
  // Rows that a range tombstone covers may still be stored, and would reappear without it.
  if (row.ranges.length > 0) return { ttl: -1, isUnindexed };
  const isTombstone = isUnindexed || row.deletedAt !== NEVER_DELETED;
  return { ttl: Math.max(remaining, isTombstone ? graceSeconds : 0), isUnindexed };
}

/**
 * For how many more seconds the tombstones of single cells and collections must be kept. One that was written
 * together with an expiring cell does not count: that cell, too, hides older writes only until it expires.
 */
export function tombstoneSecondsOf(row: CellRow, nowSeconds: number, graceSeconds: number): number {
  const cells = setsOf(row).flatMap((set) => [...set.cells.values()]);
  const live = new Set(cells.filter(({ value }) => value !== null).map(({ time }) => time));
  const times = new Set(Array.from(live, BigInt));
  let seconds = 0;
  for (const { value, time, expiry } of cells)
    if (value === null && !times.has(BigInt(time)))
      seconds = Math.max(seconds, expiry + graceSeconds - nowSeconds);
  for (const { deletedAt } of row.groups.values()) {
    if (deletedAt <= row.deletedAt) continue;
    // An assignment deletes the old collection one microsecond before it writes the elements.
    if (!times.has(BigInt(deletedAt)) && !times.has(BigInt(deletedAt) + 1n))
      seconds = Math.max(seconds, graceSeconds);
  }
  return seconds;
}
