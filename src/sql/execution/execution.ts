/**
 * What every strategy needs to fill a page of a query: loading, testing and projecting items, and yielding to
 * the event loop in time.
 *
 * A strategy decides which items come in which order. It calls `load` for a chunk of item numbers and `offer`
 * for each item, and ends with `continuationAt` and `finish`. With each item it says what the indexes have
 * proved: `isExact` that it satisfies WHERE, and `isConfined` that it lies in the request's key range.
 *
 * Expressions cannot yield. An expensive one aborts (`LATER`), its work is done in steps (*settled*), and the
 * evaluation runs again.
 */

import { finishInTurns, type JsonObject, type Steps } from '../../base/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import {
  type Access,
  type ItemNumber,
  PostingMeter,
  type QuerySource,
  type SourceItem,
} from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import { DistinctRows } from '../eval/grouping.ts';
import { LATER } from '../eval/long-work.ts';
import { Carried, type CarryOver } from './carry-over.ts';
import { type Continuation, encodeContinuation, type PartialItem } from './continuation.ts';
import type { ExecuteOptions, QueryPage } from './execute-options.ts';
import { ItemReader } from './item-reader.ts';
import { ItemRows, type Outcome } from './item-rows.ts';
import { NeededCalls } from './needed-calls.ts';
import { DONE, Pacing } from './pacing.ts';
import { PageRows } from './page-rows.ts';
import { QueryMemory } from './query-memory.ts';

/** A step of deferred work takes a fraction of a millisecond. */
const CHARGE_PER_STEP = 0.25;

/** A full page searches this many chunks for one more row, and then assumes that there is one. */
const CHUNKS_AHEAD_MAX = 4;

/** The state of one page's execution, which all strategies share. */
export class Execution {
  readonly compiled: CompiledQuery;
  readonly frame: Frame;
  /** The source being read. An aggregate over several partitions switches to each in turn. */
  source: QuerySource;
  readonly epkRange: EpkRange | undefined;
  readonly page: PageRows;
  readonly memory: QueryMemory;
  readonly meter: PostingMeter;
  readonly reader: ItemReader;
  readonly pacing: Pacing;
  readonly rows: ItemRows;
  /** Undefined for a query that calls no user-defined functions. */
  readonly neededCalls: NeededCalls | undefined;
  readonly options: ExecuteOptions;
  readonly carried: Carried;
  /** The plan, before composite indexes. */
  access: Access | undefined;
  readonly #offset: number;
  #chunksAhead = 0;

  constructor(
    compiled: CompiledQuery,
    frame: Frame,
    start: Continuation,
    options: ExecuteOptions,
    page = new PageRows(start, options),
  ) {
    this.compiled = compiled;
    this.frame = frame;
    this.source = options.source;
    this.epkRange = options.epkRange;
    this.page = page;
    this.#offset = page.skip;
    this.options = options;
    this.pacing = new Pacing(compiled, frame, start, options);
    const { block, isGathering } = compiled;
    this.carried = new Carried({ compiled, options });
    const carried = this.carried.state;
    this.memory = carried?.memory.resume() ?? new QueryMemory({ isShared: true });
    frame.work.memory = this.memory;
    this.meter = new PostingMeter({
      turn: () => this.pause(),
      ...(options.isLate === undefined ? {} : { isLate: options.isLate }),
      memory: this.memory,
      weight: this.pacing.itemWeight,
      trace: options.trace,
    });
    this.reader = new ItemReader(compiled);
    this.neededCalls = compiled.callsFunctions ? new NeededCalls(this) : undefined;
    const isDistinct = block.isDistinct && !isGathering;
    const distinct = isDistinct
      ? (carried?.distinct ?? new DistinctRows(this.memory, block.site))
      : undefined;
    this.rows = new ItemRows({ compiled, frame, page, pacing: this.pacing, distinct }, start);
  }

  /**
   * Whether to end the page early; poll it after each chunk. Never true during a replay of earlier pages,
   * because every page must make progress.
   */
  get isOverdue(): boolean {
    if (this.rows.isReplaying) return false;
    if (this.page.hasAllRows && ++this.#chunksAhead > CHUNKS_AHEAD_MAX) return true;
    return this.options.isOverdue?.() === true;
  }

  /** About how many more matching items the page needs; unbounded under DISTINCT. */
  get wanted(): number {
    return this.rows.isDistinct ? Number.POSITIVE_INFINITY : this.page.missing;
  }

  /** How many items to load next. `isExact`: the indexes have proved that each of them matches. */
  nextChunk(isExact: boolean): number {
    const isOneRowEach = isExact && !this.rows.hasCursor && !this.rows.isDistinct;
    return this.pacing.nextChunk(this.source, isOneRowEach ? this.page.missing : undefined);
  }

  async load(numbers: readonly number[]): Promise<(SourceItem | undefined)[]> {
    const items = await this.source.load(numbers);
    this.reader.expect(items);
    let bytes = 0;
    for (const item of items) bytes += item?.text.length ?? 0;
    this.pacing.noteRetrieved(items.length, bytes);
    await this.pacing.loaded(numbers.length);
    await this.neededCalls?.makeForItems(items);
    return items;
  }

  /**
   * Runs `evaluate`, and returns a promise if it deferred work. It may be replayed, so its side effects must
   * be idempotent.
   */
  evaluate<T>(evaluate: () => T): T | Promise<T> {
    const { work } = this.frame;
    const result = work.attempt(evaluate);
    return result === LATER ? this.inTurns(work.settle(evaluate)) : (result as T);
  }

  /** Completes an evaluation whose attempt returned `LATER`. */
  settle<T>(evaluate: () => T): Promise<T> {
    return this.inTurns(this.frame.work.settle(evaluate));
  }

  /** Runs steps to their end. Between them it yields, or makes the queued user-defined function calls. */
  inTurns<T>(steps: Steps<T>): Promise<T> {
    const { functions } = this.frame;
    return finishInTurns(steps, () => {
      if (functions.isAsked) return functions.makeCalls();
      this.pacing.noteComputed(CHARGE_PER_STEP);
      return this.options.pause?.() ?? DONE;
    });
  }

  /** Settles the deferred step if there is one; otherwise offers to yield. */
  pause(): Promise<void> {
    return this.rows.hasDeferred
      ? this.rows.settleDeferred((step) => this.settle(step))
      : this.pacing.pause();
  }

  /**
   * Loads the item into the frame, and returns whether it is in the key range and satisfies the condition.
   * The item is not parsed if an index has proved the condition and `isParsed` is false.
   */
  admit(item: SourceItem, known: { isExact: boolean; isConfined: boolean; isParsed: boolean }): boolean {
    if (!known.isConfined && !this.isInRange(item)) return false;
    const predicate = known.isExact ? undefined : this.compiled.predicate;
    this.pacing.noteItem(item.text.length);
    return this.reader.admit(item, this.frame, predicate, known.isParsed);
  }

  /**
   * Adds the item's rows to the page. Returns `kept`, or `dropped` if it has none. `refused` means that not
   * all of them fit, so the item is not consumed. After `busy`, the caller must `pause` and then call `goOn`.
   */
  offer(item: SourceItem | undefined, known: { isExact: boolean; isConfined: boolean }): Outcome {
    const { projection } = this.compiled;
    if (this.page.isClosed) return 'refused';
    if (item === undefined) return 'dropped';
    const { isExact, isConfined } = known;
    const isParsed = !projection.isWholeItem || this.rows.hasCursor || this.rows.isDistinct;
    return this.rows.offer(() =>
      this.admit(item, { isExact, isConfined, isParsed }) ? this.rows.addItem(item) : 'dropped',
    );
  }

  /** Puts an item built from indexes into the frame, and returns whether it satisfies the condition. */
  holds(item: JsonObject, { isExact }: { isExact: boolean }): boolean {
    const { predicate } = this.compiled;
    this.frame.slots[ITEM_SLOT] = item;
    this.frame.work.beginRow();
    return isExact || predicate === undefined || predicate(this.frame);
  }

  /** Counts rows that satisfy the condition because an evaluated row had the same values. */
  noteReused(count: number, _known: { isExact: boolean }): void {
    this.rows.noteHits(count);
  }

  /** Like `offer`, for an item built from indexes, which has one row. */
  offerColumns(item: JsonObject, known: { isExact: boolean }): Outcome {
    return this.rows.offer(() => (this.holds(item, known) ? this.rows.addColumns() : 'dropped'));
  }

  /** Like `offer`, for a query that reads no items and whose condition holds. */
  offerNothing(): Outcome {
    return this.rows.offer(() => this.rows.addNothing());
  }

  /** Resumes the item that was offered last, after a pause. */
  goOn(): Outcome {
    return this.rows.goOn();
  }

  isInRange(item: SourceItem): boolean {
    if (this.epkRange === undefined) return true;
    const { epk } = item;
    return epk >= this.epkRange.min && epk < this.epkRange.max;
  }

  /** The token for the next page, when everything up to `position` was consumed. */
  continuationAt(
    position: { readonly after: ItemNumber; readonly order?: Continuation['order'] | undefined },
    partials: readonly PartialItem[] = [...this.rows.partials].map(([number, rows]) => ({ number, rows })),
    rest: Omit<CarryOver, 'memory' | 'distinct'> = {},
  ): string {
    const { skip, take } = this.page;
    const { after, order } = position;
    // Release the last row's memory, which must not be carried over.
    this.frame.work.beginRow();
    const token = encodeContinuation({
      after,
      skip,
      take,
      partials,
      ...(order === undefined ? {} : { order }),
    });
    this.carried.keep(token, { memory: this.memory, distinct: this.rows.distinct, ...rest });
    return token;
  }

  finish(continuation: string | undefined): QueryPage {
    this.pacing.reportWork();
    const { access, page } = this;
    const { returned, returnedBytes, first, last, hasCursor, hits } = this.rows;
    const count = hasCursor ? hits : returned + this.#offset - page.skip;
    return {
      rows: this.page.rows,
      bytes: this.page.bytes,
      continuation,
      retrievedCount: this.pacing.retrievedCount,
      retrievedBytes: this.pacing.retrievedBytes,
      indexHits: this.rows.hits,
      postings: this.meter.postings,
      matches: access && { access, count, returned, returnedBytes, first, last, isLimited: page.take <= 0 },
    };
  }
}
