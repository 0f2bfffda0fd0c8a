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

/** Where an item stands in an order of several terms. */
export interface SortPosition {
  readonly number: ItemNumber;
  readonly keys: readonly Value[];
}

/** An item's place in the result of an ordered query. */
export interface OrderedEntry {
  readonly number: ItemNumber;
  /** Encoded sort value: see the index's `encodePlace`. */
  readonly value: Buffer;
  /** The sort value itself, where that does not tell all of it. */
  readonly key?: Value;
  /** When it was loaded on the way. */
  readonly item?: SourceItem;
}

/** Entries in the order of the query, from where the page before ended. Always close it. */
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

/** Sorts by key, then by number, all of it reversed when descending: what the index would give. */
export function sortKeyed(
  items: KeyedItem[],
  isDescending: boolean,
  meter: PostingMeter,
): Promise<KeyedItem[]> {
  const sign = isDescending ? -1 : 1;
  return meter.sort(items, (a, b) => sign * (compareForOrder(a.key, b.key) || a.number - b.number));
}

/**
 * Whether values that sort apart can have this encoded value: cut strings and rounded integers. Arrays and
 * objects are equal to each other anyway.
 */
export function isLossy(value: Buffer): boolean {
  return value.length > 1 && !isExact(value);
}

/** The entries of items that are sorted, without those that were consumed. */
function entriesOf(sorted: readonly KeyedItem[], isConsumed: IsConsumed | undefined): OrderedEntry[] {
  const entries = sorted.map(({ number, key, item }): OrderedEntry => {
    const value = encodePlace(key);
    const told = isLossy(value) ? { number, value, key } : { number, value };
    return item === undefined ? told : { ...told, item };
  });
  return isConsumed === undefined ? entries : entries.filter((entry) => !isConsumed(entry));
}

/** Whether earlier pages have dealt with an entry. */
export type IsConsumed = (entry: OrderedEntry) => boolean;

/**
 * Undefined when there was no earlier page. `known`: the last of its items that is still as it was. When
 * there is none, and lossy values leave it open who came first, rows may come twice rather than not at all.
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
  /** Lossy entries of other items are left out, as their items would have to be loaded. */
  readonly isWanted?: ((number: ItemNumber) => boolean) | undefined;
  /** Reads the sort values of items, in their order. */
  readonly readKeys: (numbers: readonly ItemNumber[]) => Promise<KeyedItem[]>;
  readonly meter: PostingMeter;
}

/**
 * Reads the index in its own order. Strings and integers that are too long for it stand side by side there
 * and are sorted here.
 */
export class IndexEntries implements OrderedEntries {
  readonly #order: IndexOrder;
  readonly #cursor: PostingCursor;
  /** Read from the cursor and not yet looked at. */
  #postings: Posting[] = [];
  #place = 0;
  #isExhausted = false;
  /** Lossy entries, to be given next. */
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
      // The whole group is needed once more, to sort it. The place may lie before the range: a client that
      // goes on from a token of its own narrows the condition, and sends the place of an earlier page.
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
      }
    }
    return entries;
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

  /** Sorts the lossy entries that come next: those that were read, and all that equal the last one. */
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
 * Few items, read and sorted in memory; stands for the same order as IndexEntries, so pages may alternate.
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
