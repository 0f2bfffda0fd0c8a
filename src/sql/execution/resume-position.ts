import { compareBytes } from '../../base/index.ts';
import { placesOf } from '../../index/index.ts';
import {
  type ItemNumber,
  isLossy,
  type SortPosition,
  type SourceItem,
  type Value,
} from '../../scan/index.ts';
import { compareKeys, type KeyPlaces } from '../binder/order-key.ts';
import type { Execution } from './execution.ts';
import { sizeOf } from './query-memory.ts';

export interface SortedItem extends SortPosition {
  /** Unless too many texts are kept already. */
  readonly item?: SourceItem | undefined;
}

/** Where an item stands in the order. */
export interface ResumePosition {
  readonly number: ItemNumber;
  readonly places: KeyPlaces;
  /** The keys themselves; undefined when the item is gone or was changed. */
  readonly keys: readonly Value[] | undefined;
}

/** Equal ones stand by number, falling when the first term does: as in an index that is read backwards. */
export function comparator({ compiled: { order } }: Execution) {
  const sign = order[0]?.isDescending === true ? -1 : 1;
  return (a: SortPosition, b: SortPosition) =>
    compareKeys(a.keys, b.keys, order) || sign * (a.number - b.number);
}

/**
 * Whether an item stands at the place or before it. When nothing is known there any more, and long strings
 * leave it open who came first, rows may come twice rather than not at all.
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
    // What follows decides only among equal ones.
    if (isLossy(place)) return false;
  }
  return sign * (item.number - last.number) <= 0;
}

/**
 * What the texts may take that items are ordered by; beyond it fewer items are kept, and more passes made.
 */
export const KEYS_BYTES_MAX = 16 * 1024 * 1024;

/** What the texts of items may take that are kept for their rows; those beyond it are loaded again. */
export const ITEMS_BYTES_MAX = 16 * 1024 * 1024;

/** What the texts among keys take. */
export function textBytes(keys: readonly Value[]): number {
  let bytes = 0;
  for (const key of keys) if (typeof key === 'string') bytes += sizeOf(key);
  return bytes;
}
