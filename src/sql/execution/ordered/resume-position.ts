/**
 * Decides which items an earlier page of a multi-property ORDER BY has already returned.
 *
 * The order is by the sort keys, then by item number. A continuation holds the last item's keys only as
 * *sort places*: short encodings that sort like the values, but may be truncated or rounded (*lossy*). The
 * true keys are known only if that item can still be loaded unchanged.
 */
import { compareBytes } from '../../../base/index.ts';
import { placesOf } from '../../../index/index.ts';
import {
  type ItemNumber,
  isLossy,
  type SortPosition,
  type SourceItem,
  type Value,
} from '../../../scan/index.ts';
import { compareKeys, type KeyPlaces } from '../../binder/order-key.ts';
import type { Execution } from '../execution.ts';
import { sizeOf } from '../query-memory.ts';

export interface SortedItem extends SortPosition {
  /** Absent once the kept items exceed `ITEMS_BYTES_MAX`. */
  readonly item?: SourceItem | undefined;
}

/** An item's position in the sort order. */
export interface ResumePosition {
  readonly number: ItemNumber;
  readonly places: KeyPlaces;
  /** The keys themselves; undefined when the item is gone or was changed. */
  readonly keys: readonly Value[] | undefined;
}

/**
 * Ties are ordered by item number, descending if the first term is, as in an index that is read backwards.
 */
export function comparator({ compiled: { order } }: Execution) {
  const sign = order[0]?.isDescending === true ? -1 : 1;
  return (a: SortPosition, b: SortPosition) =>
    compareKeys(a.keys, b.keys, order) || sign * (a.number - b.number);
}

/**
 * Whether an item sorts at or before `last`. If the full keys of `last` are lost and its encoded values are
 * lossy, returns false for a tie: a repeated row is better than a missing one.
 */
export function isConsumed(execution: Execution, item: SortPosition, last: ResumePosition): boolean {
  const compare = comparator(execution);
  if (last.keys !== undefined) return compare(item, { number: last.number, keys: last.keys }) <= 0;
  const { order } = execution.compiled;
  const sign = order[0]?.isDescending === true ? -1 : 1;
  const places = placesOf(item.keys);
  for (let i = 0; i < order.length; i++) {
    const [place, lastPlace] = [places[i] as Buffer, last.places[i] as Buffer];
    const difference = compareBytes(place, lastPlace);
    if (difference !== 0) return difference < 0 !== (order[i]?.isDescending === true);
    // Lossy values may differ although they compare equal, so later terms cannot decide.
    if (isLossy(place)) return false;
  }
  return sign * (item.number - last.number) <= 0;
}

/**
 * The limit on the string sort keys in memory. Beyond it a pass keeps fewer items, so more passes are made.
 */
export const KEYS_BYTES_MAX = 16 * 1024 * 1024;

/** The limit on the item texts that are kept for their rows. Items beyond it are loaded again. */
export const ITEMS_BYTES_MAX = 16 * 1024 * 1024;

/** The total size of the keys that are strings. */
export function textBytes(keys: readonly Value[]): number {
  let bytes = 0;
  for (const key of keys) if (typeof key === 'string') bytes += sizeOf(key);
  return bytes;
}
