/**
 * The cursors of a partition's query source: the stored postings without those of hidden items, merged with
 * the postings of the dirty items.
 */
import { assert, latin1Bytes, sortNumbersInTurns } from '../../base/index.ts';
import {
  type TermPart,
  type TermText,
  termBytes,
  type ValueBlock,
  ValueBlockBuilder,
} from '../../index/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ItemNumber, Posting, PostingCursor, ValueCursor } from '../../scan/index.ts';
import type { StoreCursor } from '../../store/index.ts';
import type { BlockScan, IndexReader, PostingScan } from '../indexing/index-reader.ts';
import { keyOfTerm } from '../indexing/index-runs.ts';
import type { NumberSet } from './number-set.ts';

/** Postings read between two chances to yield: a fraction of a millisecond. */
const POSTINGS_PER_TURN = 1_024;
/** Finding the next term in all runs costs as much as this many postings. */
const POSTINGS_PER_TERM = 8;

/** `RunMerger` counts a value as several postings; without this factor, distinct values make tiny blocks. */
const MERGE_WORK_PER_POSTING = 4;

/** The item numbers whose stored version a query must skip, because it is outdated or expired. */
export class HiddenNumbers {
  readonly #expired: readonly NumberSet[];
  readonly #others = new Set<ItemNumber>();

  /** The items of a logical partition that is being deleted count as `expired` too. */
  constructor(expired: readonly NumberSet[]) {
    this.#expired = expired.filter(({ isEmpty }) => !isEmpty);
  }

  get isEmpty(): boolean {
    return this.#others.size === 0 && this.#expired.length === 0;
  }

  has(number: ItemNumber): boolean {
    if (this.#others.has(number)) return true;
    for (const numbers of this.#expired) if (numbers.has(number)) return true;
    return false;
  }

  /** Whether the item is hidden only because it has expired. */
  isExpired(number: ItemNumber): boolean {
    return this.has(number) && !this.#others.has(number);
  }

  add(number: ItemNumber): void {
    this.#others.add(number);
  }
}

/** A source of sorted values, with the interface of the cursors of `scan`. */
export interface Cursor<T> {
  next(count: number): Promise<T[]>;
  close(): Promise<void>;
}

/** The numbers that cursors of the store skip, and the function with which they yield during a long skip. */
export interface Passing {
  readonly hidden: HiddenNumbers;
  readonly turn: () => Promise<void>;
}

/** Produces a list lazily, at the first read. */
type Late<T> = () => readonly T[] | Promise<readonly T[]>;

/** Merges a cursor with a sorted list. */
export class MergedCursor<T> implements Cursor<T> {
  readonly #cursor: Cursor<T>;
  readonly #makeExtra: Late<T>;
  #extra: readonly T[] | undefined;
  readonly #compare: (a: T, b: T) => number;
  #extraPlace = 0;
  #stored: T[] = [];
  #storedPlace = 0;
  #isExhausted = false;

  constructor(cursor: Cursor<T>, extra: Late<T>, compare: (a: T, b: T) => number) {
    this.#cursor = cursor;
    this.#makeExtra = extra;
    this.#compare = compare;
  }

  async next(count: number): Promise<T[]> {
    this.#extra ??= await this.#makeExtra();
    const all = this.#extra;
    if (all.length === 0) return this.#cursor.next(count);
    const merged: T[] = [];
    while (merged.length < count) {
      if (this.#storedPlace >= this.#stored.length && !this.#isExhausted) await this.#refill(count);
      const stored = this.#stored[this.#storedPlace];
      const extra = all[this.#extraPlace];
      if (stored === undefined && extra === undefined) break;
      if (extra === undefined || (stored !== undefined && this.#compare(stored, extra) < 0)) {
        merged.push(stored as T);
        this.#storedPlace++;
      } else {
        merged.push(extra);
        this.#extraPlace++;
      }
    }
    return merged;
  }

  async #refill(count: number): Promise<void> {
    this.#stored = await this.#cursor.next(count);
    this.#storedPlace = 0;
    this.#isExhausted = this.#stored.length < count;
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }
}

/** Maps and filters a store cursor. `next` reads on until it has `count` results or the cursor ends. */
export class ConvertedCursor<T> implements Cursor<T> {
  readonly #cursor: StoreCursor;
  readonly #convert: (key: Buffer, value: Buffer) => T | undefined;

  /** `convert` returns undefined for a record to skip. */
  constructor(cursor: StoreCursor, convert: (key: Buffer, value: Buffer) => T | undefined) {
    this.#cursor = cursor;
    this.#convert = convert;
  }

  async next(count: number): Promise<T[]> {
    const found: T[] = [];
    while (found.length < count) {
      const want = count - found.length;
      const pairs = await this.#cursor.next(want);
      for (const [key, value] of pairs) {
        const converted = this.#convert(key, value);
        if (converted !== undefined) found.push(converted);
      }
      if (pairs.length < want) break;
    }
    return found;
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }
}

/** A posting as indexes hold it. */
export interface TermPosting {
  readonly term: TermText;
  readonly number: ItemNumber;
}

/** Postings of the store, one by one, without those of hidden items. */
export class StoredPostings implements Cursor<TermPosting> {
  readonly #scan: PostingScan;
  readonly #hidden: HiddenNumbers;
  readonly #turn: () => Promise<void>;
  #part: TermPart | undefined;
  #place = 0;

  constructor(scan: PostingScan, { hidden, turn }: Passing) {
    this.#scan = scan;
    this.#hidden = hidden;
    this.#turn = turn;
  }

  async next(count: number): Promise<TermPosting[]> {
    const found: TermPosting[] = [];
    let sinceTurn = 0;
    while (found.length < count) {
      if (sinceTurn > POSTINGS_PER_TURN) {
        sinceTurn = 0;
        await this.#turn();
      }
      if (this.#part === undefined) {
        this.#part = this.#scan.next();
        this.#place = 0;
        if (this.#part === undefined) {
          if (this.#scan.pending === undefined) break;
          await this.#scan.pending;
          continue;
        }
      }
      const { term, numbers } = this.#part;
      const to = Math.min(numbers.length, this.#place + count - found.length);
      for (let place = this.#place; place < to; place++) {
        const number = numbers[place] as ItemNumber;
        assert(number >= 0, 'a run removes only postings that an older run added');
        if (!this.#hidden.has(number)) found.push({ term, number });
      }
      sinceTurn += POSTINGS_PER_TERM + to - this.#place;
      this.#place = to;
      if (to === numbers.length) this.#part = undefined;
    }
    return found;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Converts postings to the form that `scan` reads. */
export class IndexPostings implements PostingCursor {
  readonly #postings: Cursor<TermPosting>;
  readonly #pathLength: number;

  constructor(postings: Cursor<TermPosting>, pathLength: number) {
    this.#postings = postings;
    this.#pathLength = pathLength;
  }

  async next(count: number): Promise<Posting[]> {
    const postings = await this.#postings.next(count);
    let last: TermText | undefined;
    let value: Buffer = NOTHING;
    return postings.map(({ term, number }) => {
      // The postings of one value are adjacent, and share one buffer.
      if (term !== last) value = latin1Bytes(term, this.#pathLength);
      last = term;
      return { value, number };
    });
  }

  close(): Promise<void> {
    return this.#postings.close();
  }
}

const NOTHING = Buffer.alloc(0);

/**
 * The numbers of the items in a range of partition keys, ascending. The index orders them by partition key
 * first, so all are gathered and then sorted.
 */
export class KeyedNumbers implements Cursor<ItemNumber> {
  readonly #scans: readonly PostingScan[];
  readonly #range: EpkRange;
  readonly #after: ItemNumber;
  readonly #hidden: HiddenNumbers;
  readonly #turn: () => Promise<void>;
  #numbers: Float64Array | undefined;
  #place = 0;

  constructor(scans: readonly PostingScan[], range: EpkRange, after: ItemNumber, { hidden, turn }: Passing) {
    this.#scans = scans;
    this.#range = range;
    this.#after = after;
    this.#hidden = hidden;
    this.#turn = turn;
  }

  async next(count: number): Promise<ItemNumber[]> {
    this.#numbers ??= await this.#gather();
    const page = Array.from(this.#numbers.subarray(this.#place, this.#place + count));
    this.#place += page.length;
    return page;
  }

  async #gather(): Promise<Float64Array> {
    const found: ItemNumber[] = [];
    let first: TermText | undefined;
    let isSorted = true;
    let sinceTurn = 0;
    for (const scan of this.#scans) {
      for (;;) {
        const part = scan.next();
        if (part === undefined) {
          if (scan.pending === undefined) break;
          await scan.pending;
          continue;
        }
        sinceTurn += POSTINGS_PER_TERM + part.numbers.length;
        if (sinceTurn > POSTINGS_PER_TURN) {
          sinceTurn = 0;
          await this.#turn();
        }
        if (!inRange(keyOfTerm(part.term), this.#range)) continue;
        first ??= part.term;
        isSorted &&= part.term === first;
        for (const number of part.numbers) {
          if (number > this.#after && !this.#hidden.has(number)) found.push(number);
        }
      }
    }
    const numbers = new Float64Array(found);
    return isSorted ? numbers : sortNumbersInTurns(numbers, this.#turn);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

export function inRange(epk: string, range: EpkRange | undefined): boolean {
  return range === undefined || (epk >= range.min && epk < range.max);
}

export function comparePostings(a: TermPosting, b: TermPosting): number {
  if (a.term === b.term) return a.number - b.number;
  return a.term < b.term ? -1 : 1;
}

/** The item numbers of the stored postings, in posting order, without those of hidden items. */
export class StoredNumbers implements Cursor<ItemNumber> {
  readonly #scan: PostingScan;
  readonly #hidden: HiddenNumbers;
  readonly #turn: () => Promise<void>;
  #part: readonly number[] = [];
  #place = 0;

  constructor(scan: PostingScan, { hidden, turn }: Passing) {
    this.#scan = scan;
    this.#hidden = hidden;
    this.#turn = turn;
  }

  async next(count: number): Promise<ItemNumber[]> {
    const found: ItemNumber[] = [];
    const hidden = this.#hidden;
    let sinceTurn = 0;
    while (found.length < count) {
      if (sinceTurn > POSTINGS_PER_TURN) {
        sinceTurn = 0;
        await this.#turn();
      }
      if (this.#place >= this.#part.length) {
        const part = this.#scan.next();
        if (part === undefined) {
          if (this.#scan.pending === undefined) break;
          await this.#scan.pending;
          continue;
        }
        this.#part = part.numbers;
        this.#place = 0;
      }
      const to = Math.min(this.#part.length, this.#place + count - found.length);
      for (let place = this.#place; place < to; place++) {
        const number = this.#part[place] as ItemNumber;
        assert(number >= 0, 'a run removes only postings that an older run added');
        if (hidden.isEmpty || !hidden.has(number)) found.push(number);
      }
      sinceTurn += POSTINGS_PER_TERM + to - this.#place;
      this.#place = to;
    }
    return found;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Yields values with their item numbers: first those of the store, then those of the dirty items. */
export class StoredValues implements ValueCursor {
  readonly #builder: ValueBlockBuilder;
  readonly #scan: BlockScan;
  readonly #turn: () => Promise<void>;
  readonly #makeExtra: Late<TermPosting>;
  #extra: readonly TermPosting[] | undefined;
  #extraPlace = 0;

  constructor(
    open: (builder: ValueBlockBuilder) => BlockScan,
    { hidden, turn }: Passing,
    extra: Late<TermPosting>,
  ) {
    this.#builder = new ValueBlockBuilder(hidden.isEmpty ? undefined : hidden);
    this.#scan = open(this.#builder);
    this.#turn = turn;
    this.#makeExtra = extra;
  }

  async next(count: number): Promise<ValueBlock | undefined> {
    const builder = this.#builder;
    while ((await this.#scan(count * MERGE_WORK_PER_POSTING)) && builder.postingCount === 0)
      await this.#turn();
    return builder.finish() ?? this.#nextInMemory(count);
  }

  async #nextInMemory(count: number): Promise<ValueBlock | undefined> {
    this.#extra ??= await this.#makeExtra();
    const postings = this.#extra.slice(this.#extraPlace, this.#extraPlace + count);
    this.#extraPlace += postings.length;
    const builder = new ValueBlockBuilder();
    const numbers: ItemNumber[] = [];
    for (const [at, { term, number }] of postings.entries()) {
      numbers.push(number);
      if (postings[at + 1]?.term !== term) builder.add(termBytes(term), numbers.splice(0));
    }
    return builder.finish();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** Counts the postings in a range, without those of hidden items. */
export async function countOf(
  reader: IndexReader,
  range: { readonly from: TermText; readonly to: TermText },
  passing: Passing,
): Promise<number> {
  if (passing.hidden.isEmpty) return reader.count(range.from, range.to);
  const numbers = new StoredNumbers(reader.scan(range), passing);
  for (let count = 0; ; ) {
    const chunk = await numbers.next(POSTINGS_PER_TURN);
    count += chunk.length;
    if (chunk.length < POSTINGS_PER_TURN) return count;
    await passing.turn();
  }
}
