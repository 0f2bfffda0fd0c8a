/**
 * The entries of an ORDER BY on one property, from its index or from items sorted in memory. Both give the
 * same order, by value and then by item number, so a query may use either for any page.
 *
 * The index truncates long strings and rounds large integers. Such an entry is *lossy*: different values can
 * share it, so those items are loaded and sorted by their true values.
 */

import { compareBytes, prefixEnd } from '../base/index.ts';
import { encodePlace, indexValueAt, isExact } from '../index/index.ts';
import type { PostingMeter } from './posting-meter.ts';
import type { ItemNumber, Posting, PostingCursor, QuerySource, SourceItem, ValueRange } from './source.ts';
import { compareForOrder, type Value } from './values.ts';

/** Where the previous page of an ordered scan ended. */
export interface OrderedStart {
  /** The last item that was consumed; -1 before the first. */
  readonly after: ItemNumber;
  /** The encoded sort value of that item; absent on the first page. */
  readonly order?: { readonly value: Buffer };
}

/** An item's position in an order of several terms. */
export interface SortPosition {
  readonly number: ItemNumber;
  readonly keys: readonly Value[];
}

/** An item's position in the result of an ordered query. */
export interface OrderedEntry {
  readonly number: ItemNumber;
  /** Encoded sort value: see the index's `encodePlace`. */
  readonly value: Buffer;
  /** The full sort value; present only if `value` is lossy. */
  readonly key?: Value;
  /** Present if the item has already been loaded. */
  readonly item?: SourceItem;
}

/** Entries in the query's order, from the end of the previous page. Always close it. */
export interface OrderedEntries {
  /** Up to `count` further entries; fewer only at the end. */
  next(count: number): Promise<OrderedEntry[]>;
  close(): Promise<void>;
}

/** An item with its sort value. */
export interface KeyedItem {
  readonly number: ItemNumber;
  readonly key: Value;
  readonly item?: SourceItem;
}

/** Sorts in index order: by key, then by item number, both reversed when descending. */
export function sortKeyed(
  items: KeyedItem[],
  isDescending: boolean,
  meter: PostingMeter,
): Promise<KeyedItem[]> {
  const sign = isDescending ? -1 : 1;
  return meter.sort(items, (a, b) => sign * (compareForOrder(a.key, b.key) || a.number - b.number));
}

/**
 * Whether values that sort differently can share this encoding: truncated strings and rounded integers.
 * Arrays and objects are not lossy, because all arrays sort as equal, and so do all objects.
 */
export function isLossy(value: Buffer): boolean {
  return value.length > 1 && !isExact(value);
}

/** The entries of sorted items, without those that were consumed. */
function entriesOf(sorted: readonly KeyedItem[], isConsumed: IsConsumed | undefined): OrderedEntry[] {
  const entries = sorted.map(({ number, key, item }): OrderedEntry => {
    const value = encodePlace(key);
    const told = isLossy(value) ? { number, value, key } : { number, value };
    return item === undefined ? told : { ...told, item };
  });
  return isConsumed === undefined ? entries : entries.filter((entry) => !isConsumed(entry));
}

/** Whether an earlier page consumed the entry. */
export type IsConsumed = (entry: OrderedEntry) => boolean;

/**
 * The test for entries up to the previous page's end; undefined on the first page. `known` is the last item
 * of that page that is unchanged. Without one, an entry that ties on a lossy value counts as unconsumed: a
 * repeated row is better than a missing one.
 */
export function consumedIn(
  { after, order }: OrderedStart,
  known: SortPosition | undefined,
  isDescending: boolean,
): IsConsumed | undefined {
  if (order === undefined) return undefined;
  const sign = isDescending ? -1 : 1;
  return ({ value, number, key }) => {
    const side = sign * compareBytes(value, order.value);
    if (side !== 0) return side < 0;
    if (!isLossy(value)) return sign * (number - after) <= 0;
    return known !== undefined && sign * (compareForOrder(key, known.keys[0]) || number - known.number) <= 0;
  };
}

export interface IndexOrder {
  readonly source: QuerySource;
  readonly pathId: Buffer;
  readonly range: ValueRange;
  readonly isDescending: boolean;
  readonly withMissing: boolean;
  readonly start: OrderedStart;
  readonly isConsumed: IsConsumed | undefined;
  /** Lossy entries of unwanted items are dropped, to avoid loading those items. */
  readonly isWanted?: ((number: ItemNumber) => boolean) | undefined;
  /** For a skip scan, which must ascend: whether the item makes all later ones with its value redundant. */
  readonly standsForValue?: ((number: ItemNumber) => boolean) | undefined;
  /** Loads the items' full sort values, in the order of `numbers`. */
  readonly readKeys: (numbers: readonly ItemNumber[]) => Promise<KeyedItem[]>;
  readonly meter: PostingMeter;
}

/** A seek costs about as much as reading this many postings. */
const SKIPPED_BEFORE_SEEK = 128;

/**
 * Reads an index in order. Long strings and integers have lossy entries, which are adjacent but unordered in
 * the index, so their items are loaded and sorted here.
 */
export class IndexEntries implements OrderedEntries {
  readonly #order: IndexOrder;
  #cursor: PostingCursor;
  /** Postings from the cursor; those from `#place` on are unconsumed. */
  #postings: Posting[] = [];
  #place = 0;
  #isExhausted = false;
  /** Sorted lossy entries, to be returned next. */
  #sorted: OrderedEntry[] = [];

  constructor(order: IndexOrder) {
    this.#order = order;
    const { source, pathId, range, isDescending, withMissing, start } = order;
    const scan = { pathId, reverse: isDescending, withMissing };
    const position = start.order && indexValueAt(start.order.value);
    // A client's resume position may lie outside the range.
    const isBefore =
      position && (isDescending ? position.compare(range.to) >= 0 : position.compare(range.from) < 0);
    if (position === undefined || isBefore) {
      this.#cursor = source.scanIndex({ ...scan, range });
    } else if (isLossy(position)) {
      // Read the whole group of equal lossy entries again, to sort it. The position may lie before the range:
      // a client that resumes from its own token narrows the condition, but sends an earlier page's position.
      const end = prefixEnd(position) ?? range.to;
      const from = !isDescending && compareBytes(position, range.from) > 0 ? position : range.from;
      const to = isDescending && compareBytes(end, range.to) < 0 ? end : range.to;
      this.#cursor = source.scanIndex({ ...scan, range: { from, to } });
    } else {
      this.#cursor = source.scanIndex({ ...scan, range, after: { value: position, number: start.after } });
    }
  }

  async next(count: number): Promise<OrderedEntry[]> {
    const entries: OrderedEntry[] = [];
    while (entries.length < count) {
      if (this.#sorted.length > 0) {
        for (const entry of this.#sorted.splice(0, count - entries.length)) entries.push(entry);
        continue;
      }
      if (this.#place >= this.#postings.length && !(await this.#read(count))) break;
      const { value, number } = this.#postings[this.#place] as Posting;
      if (isLossy(value)) await this.#sortLossy(count);
      else {
        entries.push({ number, value });
        this.#place++;
        if (this.#order.standsForValue?.(number) && isExact(value)) await this.#skip(value);
      }
    }
    return entries;
  }

  /** Skips the further postings of a value. It seeks if they fill another chunk. */
  async #skip(value: Buffer): Promise<void> {
    for (let chunks = 0; ; chunks++) {
      while (this.#postings[this.#place]?.value.equals(value)) this.#place++;
      if (this.#place < this.#postings.length || this.#isExhausted) return;
      if (chunks > 0) break;
      await this.#read(SKIPPED_BEFORE_SEEK);
    }
    const { source, pathId, range, meter } = this.#order;
    await meter.began();
    await this.#cursor.close();
    this.#cursor = source.scanIndex({ pathId, range: { from: prefixEnd(value) ?? range.to, to: range.to } });
  }

  /** Reads further postings; false at the end. */
  async #read(count: number): Promise<boolean> {
    if (this.#isExhausted) return false;
    this.#postings = await this.#cursor.next(count);
    this.#place = 0;
    await this.#order.meter.read(this.#postings.length);
    this.#isExhausted = this.#postings.length < count;
    return this.#postings.length > 0;
  }

  /** Sorts the next lossy entries: those already buffered, and any further ones that equal the last. */
  async #sortLossy(count: number): Promise<void> {
    const { isDescending, readKeys, isConsumed, isWanted, meter } = this.#order;
    const numbers: ItemNumber[] = [];
    let last: Buffer | undefined;
    let isReadFurther = false;
    for (;;) {
      if (this.#place >= this.#postings.length) {
        if (!(await this.#read(count))) break;
        isReadFurther = true;
      }
      const { value, number } = this.#postings[this.#place] as Posting;
      if (isReadFurther ? last?.equals(value) !== true : !isLossy(value)) break;
      if (isWanted?.(number) !== false) numbers.push(number);
      last = value;
      this.#place++;
    }
    const sorted = await sortKeyed(await readKeys(numbers), isDescending, meter);
    this.#sorted = entriesOf(sorted, isConsumed);
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }
}

/**
 * A few items, sorted in memory. The order is that of IndexEntries, so pages may alternate between the two.
 */
export class SortedEntries implements OrderedEntries {
  readonly #entries: readonly OrderedEntry[];
  #place = 0;

  /** `sorted`: see `sortKeyed`. */
  constructor(sorted: readonly KeyedItem[], isConsumed: IsConsumed | undefined) {
    this.#entries = entriesOf(sorted, isConsumed);
  }

  next(count: number): Promise<OrderedEntry[]> {
    const entries = this.#entries.slice(this.#place, this.#place + count);
    this.#place += entries.length;
    return Promise.resolve(entries);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
