/**
 * A page of a scan ends at the edge of its shard, so that each shard filters its own items. A *scan window*
 * is the partitions that one page reads. Positions name keys and never shards, so they survive a partition's
 * move.
 */

import { type ContainerRecord, type PartitionRecord, shardOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { OrderPosition } from './ordered-scan.ts';
import type { SortedPosition } from './sorted-scan.ts';

/** Item numbers depend on which partitions are read together, so a begun window keeps its bounds. */
interface WindowPosition {
  readonly min: string;
  readonly begun?: { readonly max: string; readonly after: number };
}

/** Where a page ended: an item number, a position in an index, an item key, or a position in a window. */
export type ScanPosition = number | OrderPosition | SortedPosition | string | WindowPosition;

/** The partitions that one page reads. */
export interface ScanWindow {
  readonly records: readonly PartitionRecord[];
  readonly start: ScanPosition | undefined;
  /** The scan's position, given the position within the window, which is undefined at the window's end. */
  positionAt(next: ScanPosition | undefined): ScanPosition | undefined;
}

/** All partitions at once, as an index order needs them. */
export function wholeWindow(
  records: readonly PartitionRecord[],
  start: ScanPosition | undefined,
): ScanWindow {
  return { records, start, positionAt: (next) => next };
}

/** The window of a scan in key order. The bound of a range sorts before all item keys within that range. */
export function keyOrderWindow(
  container: ContainerRecord,
  whole: ScanWindow,
  isDescending: boolean,
): ScanWindow {
  const { start } = whole;
  const left = whole.records.filter(
    ({ range }) => typeof start !== 'string' || (isDescending ? range.min < start : range.max > start),
  );
  if (left.length === 0) return wholeWindow(whole.records.slice(0, 1), start);
  if (isDescending) left.reverse();
  const run = firstRun(container, left);
  const edge = left[run.length]?.range[isDescending ? 'max' : 'min'];
  return { records: isDescending ? run.reverse() : run, start, positionAt: (next) => next ?? edge };
}

/** The window of a scan without an order. */
export function unorderedWindow(container: ContainerRecord, whole: ScanWindow): ScanWindow {
  if (typeof whole.start === 'number') return whole;
  const { min, begun } = (whole.start ?? { min: '' }) as WindowPosition;
  const left = whole.records.filter(({ range }) => range.max > min);
  const records = begun ? left.filter(({ range }) => range.min < begun.max) : firstRun(container, left);
  const max = records.at(-1)?.range.max;
  if (max === undefined) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
  if (records.length === whole.records.length) return wholeWindow(records, begun?.after);
  const edge = records.length < left.length ? { min: max } : undefined;
  return {
    records,
    start: begun?.after,
    positionAt: (next) => (typeof next === 'number' ? { min, begun: { max, after: next } } : edge),
  };
}

/** The leading partitions that share a shard. */
function firstRun(container: ContainerRecord, records: readonly PartitionRecord[]): PartitionRecord[] {
  const shards = records.map((record) => shardOf(container, record));
  const end = shards.findIndex((shard) => shard !== shards[0]);
  return records.slice(0, end < 0 ? undefined : end);
}
