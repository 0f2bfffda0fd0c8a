/**
 * ORDER BY with GROUP BY. The groups are sorted once all are known. A continuation stores the sort values of
 * the last group returned, so groups that appear or vanish before that position do not shift the later ones.
 *
 * It stores them as *sort places*: short encodings that sort like the values, but may be truncated or rounded
 * (*lossy*). Several groups can therefore tie, and the continuation's `rank` counts those already returned.
 */
import { compareBytes } from '../../../base/index.ts';
import { placesOf } from '../../../index/index.ts';
import { isLossy } from '../../../scan/index.ts';
import {
  compareKeys,
  type KeyPlaces,
  type OrderKey,
  packPlaces,
  unpackPlaces,
} from '../../binder/order-key.ts';
import type { GatheredRows, Groups, SortedGroup, SortedRow } from '../../eval/grouping.ts';
import type { OrderPosition } from '../continuation.ts';
import type { Execution } from '../execution.ts';

/** The sort terms that a continuation stores. Groups that tie on all of these are counted instead. */
const TERMS_MAX = 8;
/** The memory charged for sorting one group. */
const SORTED_BYTES = 64;

/** Sorts the groups by ORDER BY. Ties stay in the order of their first rows. */
async function sortGroups(execution: Execution, groups: Groups): Promise<void> {
  const { compiled, frame, memory, meter } = execution;
  const { order } = compiled;
  // An implied order must not lower the number of groups that a query can have.
  if (compiled.tree.orderBy !== undefined) memory.take(SORTED_BYTES * groups.size);
  const valued: SortedGroup[] = [];
  for (const group of groups.all()) {
    groups.showKeys(group, frame);
    valued.push({ group, values: order.map((key) => key.evaluate(frame)) });
    execution.pacing.noteRows();
    if (execution.pacing.isPauseDue) await execution.pause();
  }
  groups.reorder(await meter.sort(valued, (a, b) => compareKeys(a.values, b.values, order)));
}

/** Sorts the rows of a blocking query by its order. */
export async function sortRows(execution: Execution, rows: GatheredRows): Promise<GatheredRows> {
  const { order } = execution.compiled;
  if (order.length === 0) return rows;
  if (rows.groups !== undefined) {
    await sortGroups(execution, rows.groups);
    return { ...rows, sortValues: rows.groups.sorted };
  }
  const valued = rows.texts.map((text, place) => ({ text, values: rows.sortValues[place]?.values ?? [] }));
  const sorted = await execution.meter.sort(valued, (a, b) => compareKeys(a.values, b.values, order));
  return { groups: undefined, texts: sorted.map(({ text }) => text), sortValues: sorted };
}

/** The number of sorted groups that earlier pages consumed, up to `position`. */
export function countUpTo(
  sorted: readonly SortedRow[],
  order: readonly OrderKey[],
  position: OrderPosition | undefined,
): number {
  const places = position && unpackPlaces(position.value, Math.min(TERMS_MAX, order.length));
  if (position === undefined || places === undefined) return 0;
  const start = countBefore(sorted, order, places, (difference) => difference < 0);
  const end = countBefore(sorted, order, places, (difference) => difference <= 0);
  return Math.min(start + position.rank, end);
}

/** The position after the first `count` sorted groups; undefined if `count` is 0. */
export function positionBehind(
  sorted: readonly SortedRow[],
  order: readonly OrderKey[],
  count: number,
): OrderPosition | undefined {
  const last = sorted[count - 1];
  if (last === undefined) return undefined;
  const places = placesIn(last);
  const start = countBefore(sorted, order, places, (difference) => difference < 0);
  return { value: packPlaces(places), rank: count - start };
}

/** Counts, by binary search, the leading groups whose comparison with `places` satisfies `isBefore`. */
function countBefore(
  sorted: readonly SortedRow[],
  order: readonly OrderKey[],
  places: KeyPlaces,
  isBefore: (difference: number) => boolean,
): number {
  let [from, to] = [0, sorted.length];
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (isBefore(comparePlaces(placesIn(sorted[middle] as SortedRow), places, order))) from = middle + 1;
    else to = middle;
  }
  return from;
}

function comparePlaces(a: KeyPlaces, b: KeyPlaces, order: readonly OrderKey[]): number {
  for (const [term, place] of a.entries()) {
    const difference = compareBytes(place, b[term] as Buffer);
    if (difference !== 0) return order[term]?.isDescending === true ? -difference : difference;
    // Truncated or rounded values may differ although they compare equal, so later terms cannot decide.
    if (isLossy(place)) return 0;
  }
  return 0;
}

function placesIn({ values }: SortedRow): KeyPlaces {
  return placesOf(values.slice(0, TERMS_MAX));
}
