/**
 * One page of a *scan*: the filtered read by which the APIs other than SQL fetch items. The code that finds
 * candidate items passes each to `offer`. The page filters them, and counts the work for the request's
 * charge. Its `pace` says when to yield to the event loop, and when the page's time is up.
 */
import { FieldExtractor, type Json, memoryCap, type Sieve } from '../../base/index.ts';
import type { Filter } from '../../resource/index.ts';
import {
  type ColumnTable,
  filterPaths,
  filterPredicate,
  PostingMeter,
  type QuerySource,
  sieveOf,
} from '../../scan/index.ts';
import type { ColumnRequest, ScanRequest } from '../model-operations.ts';
import { scanCharge } from '../requests/charge.ts';
import type { Pace } from '../requests/pace.ts';
import { compileRegex } from './filter-regex.ts';

const ITEM_COUNT_DEFAULT = 100;
const BATCH_SIZE_MAX = 128;
/** A page that has examined fewer items is not worth a sieve of its filter. */
const SIFTED_AFTER = 16;
const NO_FILTER: Filter = { kind: 'and', terms: [] };

/** Collects the rows of one page of a scan, within its limits of count, size and time. */
export class ScanPage {
  readonly rows: Buffer[] = [];
  readonly filter: Filter;
  readonly meter: PostingMeter;
  readonly pace: Pace;
  readonly isCountOnly: boolean;
  readonly columns: ColumnRequest | undefined;
  /**
   * Set if the indexes alone could supply the requested `columns`: their values for each candidate item.
   * `rows` then holds only the items that the caller needs whole.
   */
  table: ColumnTable | undefined;
  /** An extra item that the request names by `headId`. It is read from the same snapshot as the rows. */
  head: Buffer | undefined;
  unsweptCount: number | undefined;
  count = 0;
  examinedCount = 0;
  examinedBytes = 0;
  /** The part of `charge` that other shards pay from their own budgets, for their work on this page. */
  chargedElsewhere = 0;
  #bytes = 0;
  readonly #countMax: number;
  /** The items that it reads beyond its room, to learn whether a next page exists. */
  readonly #lookAhead: 0 | 1;
  /** The compiled filter, built for the first item that no index has proved to match. */
  #test: { readonly fields: FieldExtractor; readonly matches: (item: Json) => boolean } | undefined;
  /** The current batch of `fill`, until the filter tests its first entry. */
  #batch: readonly unknown[] | undefined;
  readonly #wanted: Filter | undefined;
  #sieves: Map<Filter, Sieve | undefined> | undefined;

  constructor(
    {
      filter = NO_FILTER,
      countOnly = false,
      itemCountMax = -1,
      columns,
      skipsLookAhead,
      wanted,
    }: ScanRequest,
    pace: Pace,
  ) {
    this.filter = filter;
    this.#wanted = wanted;
    this.columns = columns;
    this.pace = pace;
    this.meter = new PostingMeter(pace);
    this.isCountOnly = countOnly;
    this.#lookAhead = skipsLookAhead ? 0 : 1;
    const fallback = countOnly ? Number.POSITIVE_INFINITY : ITEM_COUNT_DEFAULT;
    this.#countMax = itemCountMax >= 1 ? Math.floor(itemCountMax) : fallback;
  }

  get charge(): number {
    return scanCharge(this.examinedCount, this.examinedBytes, this.meter.postings);
  }

  /** How many more items the page takes. */
  get room(): number {
    return this.#bytes >= memoryCap('page') ? 0 : this.#countMax - this.count;
  }

  /** Grows as the filter rejects items. */
  get batchSize(): number {
    return Math.min(
      BATCH_SIZE_MAX,
      this.room + this.#lookAhead + Math.max(0, this.examinedCount - this.count),
    );
  }

  /** `batchSize`, but no more items of `source` than are likely to fill a page's bytes. */
  loadSize({ meanItemBytes = 0 }: Pick<QuerySource, 'meanItemBytes'>): number {
    return Math.min(this.batchSize, Math.ceil(memoryCap('page') / Math.max(1, meanItemBytes)) + 1);
  }

  /** The most that an empty page takes; undefined if the scan has a filter, or only counts. */
  get limits(): { readonly countMax: number; readonly bytesMax: number } | undefined {
    if (this.filter !== NO_FILTER || this.isCountOnly) return undefined;
    return { countMax: this.#countMax, bytesMax: memoryCap('page') };
  }

  /** Sets `head`. That item is charged, but takes none of the page's room. */
  setHead(text: Buffer): void {
    this.head = text;
    this.examinedCount++;
    this.examinedBytes += text.length;
  }

  /** Adds the item if it matches. `isMatch`: an index has already shown that it does. */
  offer(text: Buffer, isMatch = false): void {
    this.examinedCount++;
    this.examinedBytes += text.length;
    if (isMatch || this.filter === NO_FILTER || this.#matches(text)) this.add(text);
  }

  /** The sieve for items that `offer` would get with this `isMatch`; undefined if there is none. */
  sieveFor(isMatch: boolean): Sieve | undefined {
    const isRow = isMatch || this.filter === NO_FILTER;
    const filter = isRow ? this.#wanted : this.filter;
    if (filter === undefined || (!isRow && this.examinedCount < SIFTED_AFTER)) return undefined;
    this.#sieves ??= new Map();
    if (!this.#sieves.has(filter)) this.#sieves.set(filter, sieveOf(filter));
    return this.#sieves.get(filter);
  }

  /** Counts an item that the sieve has rejected, as `offer` would count it. */
  passOver(bytes: number, isMatch: boolean): void {
    this.examinedCount++;
    this.examinedBytes += bytes;
    if (!isMatch && this.filter !== NO_FILTER) return;
    this.count++;
    if (!this.isCountOnly) this.#bytes += bytes;
  }

  #matches(text: Buffer): boolean {
    const { filter } = this;
    this.#test ??= {
      fields: new FieldExtractor(filterPaths(filter)),
      matches: filterPredicate(filter, compileRegex),
    };
    const { fields, matches } = this.#test;
    if (this.#batch !== undefined) fields.expect(textsOf(this.#batch));
    this.#batch = undefined;
    return matches(fields.read(text));
  }

  /** Adds a row as it is: the filter does not test it, and it does not count as examined. */
  add(text: Buffer): void {
    this.count++;
    if (this.isCountOnly) return;
    this.rows.push(text);
    this.#bytes += text.length;
  }

  /** Passes entries to `take` until the page ends. Returns the last one taken; undefined if none is left. */
  async fill<T>(batches: AsyncIterable<readonly T[]>, take: (entry: T) => void): Promise<T | undefined> {
    let last: T | undefined;
    for await (const batch of batches) {
      if (last !== undefined && this.pace.isOverdue()) return last;
      this.#batch = batch;
      for (const entry of batch) {
        if (this.room === 0) return last;
        take(entry);
        last = entry;
      }
      if (this.room + this.#lookAhead === 0) return last;
      await this.pace.turn();
    }
    return undefined;
  }
}

/** The texts of the entries that are loaded items. */
function textsOf(entries: readonly unknown[]): Buffer[] {
  const texts: Buffer[] = [];
  for (const { text } of entries as readonly { readonly text?: Buffer }[])
    if (text !== undefined) texts.push(text);
  return texts;
}
