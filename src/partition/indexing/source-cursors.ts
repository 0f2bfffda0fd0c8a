/**
 * The cursors of a partition's query source: the stored postings without those of hidden items, merged with
 * the postings of the overlays.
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
import type { BlockScan, TermParts } from './index-reader.ts';
import { keyOfTerm } from './index-runs.ts';

/** Postings read between two chances to yield: a fraction of a millisecond. */
const POSTINGS_PER_TURN = 1_024;
/** Finding the next term in all runs costs as much as this many postings. */
const POSTINGS_PER_TERM = 8;

/** `RunMerger` counts a value as several postings; without this factor, distinct values make tiny blocks. */
const MERGE_WORK_PER_POSTING = 4;

/** The item numbers whose stored version a query must skip, because it is outdated or expired. */
export interface HiddenNumbers {
  readonly isEmpty: boolean;
  has(number: ItemNumber): boolean;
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

export const NO_VALUES: Cursor<never> = { next: () => Promise.resolve([]), close: () => Promise.resolve() };

/** A cursor, with the values that have been read from it but not consumed. */
class Lookahead<T> {
  readonly cursor: Cursor<T>;
  values: T[] = [];
  place = 0;
  isExhausted = false;

  constructor(cursor: Cursor<T>) {
    this.cursor = cursor;
  }

  get needsFill(): boolean {
    return this.place === this.values.length && !this.isExhausted;
  }

  fill(values: T[], wanted: number): void {
    this.values = values;
    this.place = 0;
    this.isExhausted = values.length < wanted;
  }
}

/** Merges the sorted values of the store with those of an overlay, which often has none. */
export class MergedCursor<T> implements Cursor<T> {
  readonly #stored: Lookahead<T>;
  readonly #added: Lookahead<T>;
  readonly #compare: (a: T, b: T) => number;

  constructor(stored: Cursor<T>, added: Cursor<T>, compare: (a: T, b: T) => number) {
    this.#stored = new Lookahead(stored);
    this.#added = new Lookahead(added);
    this.#compare = compare;
  }

  async next(count: number): Promise<T[]> {
    const [stored, added] = [this.#stored, this.#added];
    const merged: T[] = [];
    while (merged.length < count) {
      if (added.needsFill) added.fill(await added.cursor.next(count), count);
      const extra = added.values[added.place];
      if (stored.needsFill) {
        if (extra === undefined && merged.length === 0) return await stored.cursor.next(count);
        stored.fill(await stored.cursor.next(count), count);
      }
      const value = stored.values[stored.place];
      if (value !== undefined && (extra === undefined || this.#compare(value, extra) < 0)) {
        merged.push(value);
        stored.place++;
      } else if (extra !== undefined) {
        merged.push(extra);
        added.place++;
      } else break;
    }
    return merged;
  }

  /** The cursor of an overlay holds nothing that must be closed. */
  close(): Promise<void> {
    return this.#stored.cursor.close();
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
  readonly #scan: TermParts;
  readonly #hidden: HiddenNumbers;
  readonly #turn: () => Promise<void>;
  #part: TermPart | undefined;
  #place = 0;

  constructor(scan: TermParts, { hidden, turn }: Passing) {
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

/** Sorted numbers that are gathered at the first read. */
export class GatheredNumbers implements Cursor<ItemNumber> {
  readonly #gather: () => Promise<Float64Array>;
  #numbers: Float64Array | undefined;
  #place = 0;

  constructor(gather: () => Promise<Float64Array>) {
    this.#gather = gather;
  }

  async next(count: number): Promise<ItemNumber[]> {
    this.#numbers ??= await this.#gather();
    const page = Array.from(this.#numbers.subarray(this.#place, this.#place + count));
    this.#place += page.length;
    return page;
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/** The items of a range of partition keys above a number. The index orders them by partition key first. */
export interface KeyedScan {
  readonly range: EpkRange;
  readonly after: ItemNumber;
}

/** The numbers of the stored items in the scan, ascending. */
export async function storedKeyed(
  scans: readonly TermParts[],
  { range, after }: KeyedScan,
  { hidden, turn }: Passing,
): Promise<Float64Array> {
  const found: ItemNumber[] = [];
  let first: TermText | undefined;
  let isSorted = true;
  let sinceTurn = 0;
  for (const scan of scans) {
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
        await turn();
      }
      if (!inRange(keyOfTerm(part.term), range)) continue;
      first ??= part.term;
      isSorted &&= part.term === first;
      for (const number of part.numbers) if (number > after && !hidden.has(number)) found.push(number);
    }
  }
  const numbers = new Float64Array(found);
  return isSorted ? numbers : sortNumbersInTurns(numbers, turn);
}

/** The same for the postings of the overlays. */
export async function unstoredKeyed(
  postings: Cursor<TermPosting>,
  { range, after }: KeyedScan,
  { turn }: Passing,
): Promise<Float64Array> {
  const found: ItemNumber[] = [];
  for (const { term, number } of await postings.next(Number.POSITIVE_INFINITY))
    if (number > after && inRange(keyOfTerm(term), range)) found.push(number);
  return sortNumbersInTurns(new Float64Array(found), turn);
}

function inRange(epk: string, range: EpkRange): boolean {
  return epk >= range.min && epk < range.max;
}

export function comparePostings(a: TermPosting, b: TermPosting): number {
  if (a.term === b.term) return a.number - b.number;
  return a.term < b.term ? -1 : 1;
}

/** The item numbers of the stored postings, in posting order, without those of hidden items. */
export class StoredNumbers implements Cursor<ItemNumber> {
  readonly #scan: TermParts;
  readonly #hidden: HiddenNumbers;
  readonly #turn: () => Promise<void>;
  #part: readonly number[] = [];
  #place = 0;

  constructor(scan: TermParts, { hidden, turn }: Passing) {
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

/** Yields values with their item numbers: first those of the store, then those of the overlays. */
export class StoredValues implements ValueCursor {
  readonly #builder: ValueBlockBuilder;
  readonly #scan: BlockScan;
  readonly #turn: () => Promise<void>;
  readonly #added: Cursor<TermPosting>;

  constructor(
    open: (builder: ValueBlockBuilder) => BlockScan,
    { hidden, turn }: Passing,
    added: Cursor<TermPosting>,
  ) {
    this.#builder = new ValueBlockBuilder(hidden.isEmpty ? undefined : hidden);
    this.#scan = open(this.#builder);
    this.#turn = turn;
    this.#added = added;
  }

  async next(count: number): Promise<ValueBlock | undefined> {
    const builder = this.#builder;
    while ((await this.#scan(count * MERGE_WORK_PER_POSTING)) && builder.postingCount === 0)
      await this.#turn();
    return builder.finish() ?? this.#nextInMemory(count);
  }

  async #nextInMemory(count: number): Promise<ValueBlock | undefined> {
    const postings = await this.#added.next(count);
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

/** Counts the values that a cursor has left. */
export async function countOf<T>(cursor: Cursor<T>, turn: Passing['turn']): Promise<number> {
  for (let count = 0; ; await turn()) {
    const chunk = await cursor.next(POSTINGS_PER_TURN);
    count += chunk.length;
    if (chunk.length < POSTINGS_PER_TURN) return count;
  }
}

export function compareNumbers(a: number, b: number): number {
  return a - b;
}
