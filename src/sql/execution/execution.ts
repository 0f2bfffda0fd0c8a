/** What every strategy needs to fill a page: loading, testing and projecting items, and yielding in time. */

import { assert, finishInTurns, type JsonObject, type Steps } from '../../base/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { type ItemNumber, PostingMeter, type QuerySource, type SourceItem } from '../../scan/index.ts';
import { type Frame, ITEM_SLOT } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { isSortedInMemory, type SortedRest } from '../binder/order-key.ts';
import { parameterSize } from '../binder/parameters.ts';
import { DistinctRows, type GatheredRows } from '../eval/grouping.ts';
import { EFFORT_AT_ONCE, LATER } from '../eval/long-work.ts';
import { RowCursor } from '../eval/row-levels.ts';
import { rowText } from '../eval/row-text.ts';
import { type CarryOver, keepCarryOver, takeCarryOver } from './carry-over.ts';
import { type Continuation, encodeContinuation, type PartialItem } from './continuation.ts';
import type { ExecuteOptions, QueryPage } from './execute-options.ts';
import { ItemReader, KEPT_BYTES_MAX } from './item-reader.ts';
import { NeededCalls } from './needed-calls.ts';
import { PageRows } from './page-rows.ts';
import { QueryMemory } from './query-memory.ts';

/** Request units: the published minimum of a query, and prices of the service's order of magnitude. */
const CHARGE_BASE = 2.3;
const CHARGE_PER_ITEM = 0.02;
const CHARGE_PER_KB = 0.02;
const CHARGE_PER_POSTING = 0.0005;

/** Items loaded at once: when all of them will be rows, and when they must still be filtered. */
const CHUNK_EXACT_MAX = 512;
const CHUNK_FILTERED_MAX = 128;
const CHUNK_FILTERED_FIRST = 32;
const CHUNK_FILTERED_MIN = 4;
/** A full page searches this many chunks for one more row, and then assumes that there is one. */
const CHUNKS_AHEAD_MAX = 4;
/** The approximate limit on the bytes loaded at once. */
const CHUNK_BYTES_MAX = 4 * 1024 * 1024;
/** The work between two pauses, in items of typical size: a fraction of a millisecond. */
const ITEMS_PER_PAUSE = 32;
/** The items evaluated in one chunk, if each has the typical cost. */
const ITEMS_PER_CHUNK = 512;
const BYTES_LIKE_AN_ITEM = 4_096;
const EXPRESSIONS_LIKE_AN_ITEM = 400;
/** The cost of loading an item, without evaluating it, in typical items. */
const LOADED_WEIGHT = 0.25;
/** The cost of evaluating an item that was built from indexes and not parsed, in typical items. */
const UNREAD_WEIGHT = 0.25;
/** The work between two pauses in joined rows, and in the array elements visited to find them. */
const ROWS_PER_PAUSE = 128;
const STEPS_PER_PAUSE = 1_024;

/** A shared resolved promise for the frequent case in which there is nothing to wait for. */
const DONE = Promise.resolve();

export type Outcome = 'kept' | 'dropped' | 'refused' | 'busy';
/** An outcome, or progress within an item: its cursor has begun, or one of its rows was taken. */
type Step = Outcome | 'begun' | 'taken';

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
  /** Undefined for a query that calls no user-defined functions. */
  readonly neededCalls: NeededCalls | undefined;
  /** The number of items that satisfied the condition. */
  hits = 0;
  /** Set while earlier pages' items are read again: DISTINCT records their rows but does not return them. */
  isReplaying = false;
  /** For each item in which an earlier page ended, the number of its rows already returned. */
  readonly #resumed: ReadonlyMap<ItemNumber, number>;
  /** The rows of a blocking query, carried over from the previous page. */
  readonly gathered: GatheredRows | undefined;
  /** Items that the previous page sorted but did not return. */
  readonly sorted: SortedRest | undefined;
  /** Whether DISTINCT lacks a carry-over, and so must read the items of earlier pages again. */
  readonly hasToReplay: boolean;
  readonly options: ExecuteOptions;
  readonly #cursor: RowCursor | undefined;
  readonly #distinct: DistinctRows | undefined;
  readonly #carried: CarryOver | undefined;
  #item: { readonly number: ItemNumber; readonly text: Buffer | undefined } | undefined;
  #rowsOfItem = 0;
  /** Whether the cursor is at a row that has not been added to the page yet. */
  #hasRow = false;
  /** The step whose evaluation was deferred, and its outcome once `pause` has settled it. */
  #postponed: (() => Step) | undefined;
  #settledOutcome: Step | undefined;
  /** For each partly consumed item, the number of its rows returned so far. */
  readonly #partials: Map<ItemNumber, number>;
  #retrievedCount = 0;
  #retrievedBytes = 0;
  #sincePause = 0;
  #chunk: number;
  #chunksAhead = 0;
  /** An item's cost apart from its size, in typical items. Long queries and parameters raise it. */
  readonly #itemWeight: number;

  constructor(compiled: CompiledQuery, frame: Frame, start: Continuation, options: ExecuteOptions) {
    this.compiled = compiled;
    this.frame = frame;
    this.source = options.source;
    this.epkRange = options.epkRange;
    this.page = new PageRows(start, options);
    const window = compiled.isGathering ? CHUNK_FILTERED_FIRST : 2 * (start.skip + start.take);
    this.#chunk = Math.max(CHUNK_FILTERED_MIN, Math.min(CHUNK_FILTERED_FIRST, window));
    this.#resumed = new Map((start.partials ?? []).map(({ number, rows }) => [number, rows]));
    this.#partials = new Map(this.#resumed);
    this.options = options;
    let operandBytes = compiled.text.length;
    for (const parameter of options.parameters) operandBytes += parameterSize(parameter);
    this.#itemWeight =
      1 +
      Math.floor(operandBytes / BYTES_LIKE_AN_ITEM) +
      Math.floor(compiled.expressionCount / EXPRESSIONS_LIKE_AN_ITEM);
    const { reader, block, isGathering } = compiled;
    this.#cursor = reader.levels.length > 0 ? new RowCursor(reader.levels, true) : undefined;
    const carried = this.#carriesOver ? takeCarryOver(this) : undefined;
    this.#carried = carried;
    this.memory = carried?.memory.resume() ?? new QueryMemory({ isShared: true });
    frame.work.memory = this.memory;
    this.meter = new PostingMeter({
      turn: () => this.pause(),
      ...(options.isLate === undefined ? {} : { isLate: options.isLate }),
      memory: this.memory,
      weight: this.#itemWeight,
      trace: options.trace,
    });
    this.gathered = carried?.gathered;
    this.sorted = carried?.sorted;
    this.reader = new ItemReader(compiled);
    this.neededCalls = compiled.callsFunctions ? new NeededCalls(this) : undefined;
    const isDistinct = block.isDistinct && !isGathering;
    this.#distinct = isDistinct
      ? (carried?.distinct ?? new DistinctRows(this.memory, block.site))
      : undefined;
    this.hasToReplay = isDistinct && carried === undefined;
  }

  /**
   * Whether to end the page early; poll it after each chunk. Never true during a replay of earlier pages,
   * because every page must make progress.
   */
  get isOverdue(): boolean {
    if (this.isReplaying) return false;
    if (this.page.hasAllRows && ++this.#chunksAhead > CHUNKS_AHEAD_MAX) return true;
    return this.options.isOverdue?.() === true;
  }

  /** Whether the page must know the rows of earlier pages, to drop duplicates. */
  get isDistinct(): boolean {
    return this.#distinct !== undefined;
  }

  /** About how many more matching items the page needs; unbounded under DISTINCT. */
  get wanted(): number {
    return this.isDistinct ? Number.POSITIVE_INFINITY : this.page.missing;
  }

  /** The number of distinct rows so far, including those of earlier pages. */
  get distinctCount(): number {
    return this.#distinct?.size ?? 0;
  }

  /** How many items to load next: fewer if the previous ones were large. */
  nextChunk(isExact: boolean): number {
    const meanBytes = this.#retrievedBytes / Math.max(1, this.#retrievedCount);
    const bytesMax = this.neededCalls === undefined ? CHUNK_BYTES_MAX : KEPT_BYTES_MAX;
    const affordable = Math.max(1, Math.floor(bytesMax / Math.max(1, meanBytes)));
    const isCounted = isExact && this.#cursor === undefined && !this.isDistinct;
    if (isCounted) {
      const chunkMax = this.compiled.projection.isWholeItem
        ? CHUNK_EXACT_MAX
        : Math.ceil(CHUNK_EXACT_MAX / this.#itemWeight);
      return Math.max(1, Math.min(chunkMax, this.page.missing, affordable));
    }
    const chunk = this.#chunk;
    this.#chunk = Math.min(this.chunkMax, chunk * 2);
    return Math.min(chunk, affordable, this.chunkMax);
  }

  /** The maximum size of a chunk in which every item must be evaluated. */
  get chunkMax(): number {
    // Starting a sandbox takes as long as evaluating hundreds of items.
    const most = this.neededCalls === undefined ? CHUNK_FILTERED_MAX : CHUNK_EXACT_MAX;
    return Math.min(most, Math.ceil(ITEMS_PER_CHUNK / this.#itemWeight));
  }

  async load(numbers: readonly number[]): Promise<(SourceItem | undefined)[]> {
    const items = await this.source.load(numbers);
    this.reader.expect(items);
    this.#retrievedCount += items.length;
    let bytes = 0;
    for (const item of items) bytes += item?.text.length ?? 0;
    this.#retrievedBytes += bytes;
    await this.worked(numbers.length * LOADED_WEIGHT);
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
    return finishInTurns(steps, () =>
      functions.isAsked ? functions.makeCalls() : (this.options.pause?.() ?? DONE),
    );
  }

  /** Counts the work of `count` typical items, and yields when a pause is due. */
  worked(count: number): Promise<void> {
    this.#sincePause += count;
    if (this.#sincePause < ITEMS_PER_PAUSE) return DONE;
    this.#sincePause = 0;
    return this.options.pause?.() ?? DONE;
  }

  /** Counts the work of evaluating `count` items that were built from indexes, not loaded. */
  evaluated(count: number): Promise<void> {
    return this.worked(count * (this.#itemWeight - 1 + UNREAD_WEIGHT));
  }

  /** Settles the deferred step if there is one; otherwise offers to yield. */
  pause(): Promise<void> {
    return this.#postponed === undefined ? this.worked(ITEMS_PER_PAUSE) : this.#settlePostponed();
  }

  async #settlePostponed(): Promise<void> {
    const step = this.#postponed;
    this.#postponed = undefined;
    if (step !== undefined) this.#settledOutcome = await this.inTurns(this.frame.work.settle(step));
  }

  /** Attempts a step of the current item. Returns `busy` if it was deferred to the next `pause`. */
  #do<S extends Step>(step: () => S): S | 'busy' {
    const outcome = this.frame.work.attempt(step);
    if (outcome !== LATER) return outcome as S;
    this.#postponed = step;
    return 'busy';
  }

  /** Whether enough work has been done that the caller should `pause`. */
  get isPauseDue(): boolean {
    const { work } = this.frame;
    if (work.effort > 0) {
      this.#sincePause += (work.effort / EFFORT_AT_ONCE) * ITEMS_PER_PAUSE;
      work.effort = 0;
    }
    return this.#sincePause >= ITEMS_PER_PAUSE;
  }

  /** Counts the work of producing rows, in addition to that of their items. */
  noteRows(count = 1): void {
    this.#sincePause += (count * this.#itemWeight * ITEMS_PER_PAUSE) / ROWS_PER_PAUSE;
  }

  /** The array elements that a cursor may visit between two pauses. */
  get stepsMax(): number {
    return Math.ceil(STEPS_PER_PAUSE / this.#itemWeight);
  }

  /**
   * Loads the item into the frame, and returns whether it is in the key range and satisfies the condition.
   * The item is not parsed if an index has proved the condition and `isParsed` is false.
   */
  admit(item: SourceItem, known: { isExact: boolean; isConfined: boolean; isParsed: boolean }): boolean {
    if (!known.isConfined && !this.isInRange(item)) return false;
    const predicate = known.isExact ? undefined : this.compiled.predicate;
    this.#sincePause += this.#itemWeight + item.text.length / BYTES_LIKE_AN_ITEM;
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
    const isParsed = !projection.isWholeItem || this.#cursor !== undefined || this.isDistinct;
    const step = this.#do(() => {
      if (!this.admit(item, { isExact, isConfined, isParsed })) return 'dropped';
      if (this.#cursor !== undefined) return this.#begin(item.number, item.text);
      if (this.#give(item.text) === 'refused') return 'refused';
      this.hits++;
      return 'kept';
    });
    return step === 'begun' ? this.#giveRows() : step;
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
    this.hits += count;
  }

  /** Like `offer`, for an item built from indexes, which has one row. */
  offerColumns(item: JsonObject, known: { isExact: boolean }): Outcome {
    return this.#do(() => {
      if (!this.holds(item, known)) return 'dropped';
      if (this.page.isClosed || this.#give(undefined) === 'refused') return 'refused';
      this.hits++;
      return 'kept';
    });
  }

  /** Like `offer`, for a query that reads no items and whose condition holds. */
  offerNothing(): Outcome {
    const step = this.#do(() => {
      this.frame.work.beginRow();
      if (this.#cursor !== undefined) return this.#begin(0, undefined);
      return this.#give(undefined) === 'refused' ? 'refused' : 'kept';
    });
    return step === 'begun' ? this.#giveRows() : step;
  }

  /** Starts the cursor on an item; `#giveRows` then produces its rows. */
  #begin(number: ItemNumber, text: Buffer | undefined): 'begun' {
    this.#cursor?.begin(this.frame);
    this.#item = { number, text };
    this.#rowsOfItem = 0;
    this.#hasRow = false;
    return 'begun';
  }

  /** Resumes the item that was offered last, after a pause. */
  goOn(): Outcome {
    const settled = this.#settledOutcome;
    this.#settledOutcome = undefined;
    if (settled !== undefined && settled !== 'begun' && settled !== 'taken') return settled;
    return this.#giveRows();
  }

  /** Adds rows of the current item until a pause is due. */
  #giveRows(): Outcome {
    const rowsMax = Math.ceil(ROWS_PER_PAUSE / this.#itemWeight);
    for (let row = 0; row < rowsMax; row++) {
      const outcome = this.#do(this.#giveNext);
      if (outcome !== 'taken' || this.isPauseDue) return outcome === 'taken' ? 'busy' : outcome;
    }
    return 'busy';
  }

  /** Adds the next row of the current item. Safe to replay after a deferred evaluation. */
  readonly #giveNext = (): Outcome | 'taken' => {
    const item = this.#item;
    const cursor = this.#cursor;
    assert(item !== undefined && cursor !== undefined, 'only an item with several rows is gone on with');
    const { frame } = this;
    if (!this.#hasRow) {
      const found = cursor.next(frame, this.stepsMax);
      if (found === 'busy') return 'busy';
      if (found === 'end') {
        this.#partials.delete(item.number);
        if (this.#rowsOfItem > 0) this.hits++;
        return this.#rowsOfItem > 0 ? 'kept' : 'dropped';
      }
      this.#hasRow = true;
    }
    frame.work.beginRow();
    const isSeen = this.#rowsOfItem < this.rowsBefore(item.number);
    if (!isSeen && this.page.isClosed) return this.#refuse(item.number);
    if (this.#give(item.text, isSeen) === 'refused') return this.#refuse(item.number);
    this.#rowsOfItem++;
    this.#hasRow = false;
    return 'taken';
  };

  #refuse(number: ItemNumber): 'refused' {
    this.#partials.delete(number);
    if (this.#rowsOfItem > 0) this.#partials.set(number, this.#rowsOfItem);
    return 'refused';
  }

  /** How many of an item's rows earlier pages returned, if one of them ended inside the item. */
  rowsBefore(number: ItemNumber): number {
    return this.#resumed.get(number) ?? 0;
  }

  /** Adds the frame's row to the page, if it has a value. Changes no state until evaluation is complete. */
  #give(itemText: Buffer | undefined, isSeen = false): 'taken' | 'refused' {
    const { projection, drawsLots, block } = this.compiled;
    const distinct = this.#distinct;
    let identity: string | undefined;
    let drawn: string | undefined;
    if (distinct !== undefined) {
      const value = projection.value(this.frame);
      identity = value === undefined ? undefined : distinct.unseen(value, this.frame);
      if (identity === undefined) return 'taken';
      // With a volatile function, a second evaluation would differ from the row that was compared.
      if (drawsLots) drawn = rowText(value, block.site, this.frame);
    }
    const isGiven = !this.isReplaying && !isSeen;
    const row = isGiven ? (drawn ?? projection.project(this.frame, itemText)) : undefined;
    // Do not record a refused row: the next page inherits the set, and must still see this row as new.
    if (row !== undefined && !this.page.offer(row)) return 'refused';
    if (identity !== undefined) distinct?.note(identity);
    return 'taken';
  }

  isInRange(item: SourceItem): boolean {
    if (this.epkRange === undefined) return true;
    const { epk } = item;
    return epk >= this.epkRange.min && epk < this.epkRange.max;
  }

  /** The token for the next page, when everything up to `position` was consumed. */
  continuationAt(
    position: { readonly after: ItemNumber; readonly order?: Continuation['order'] | undefined },
    partials: readonly PartialItem[] = [...this.#partials].map(([number, rows]) => ({ number, rows })),
    rest: Omit<CarryOver, 'memory' | 'distinct'> = {},
  ): string {
    const { skip, take } = this.page;
    const { after, order } = position;
    // Release the last row's memory, which must not be carried over.
    this.frame.work.beginRow();
    const token = encodeContinuation({
      ...{ after, skip, take, partials },
      ...(order === undefined ? {} : { order }),
    });
    if (this.#carriesOver || rest.candidates !== undefined)
      keepCarryOver(this, token, { memory: this.memory, distinct: this.#distinct, ...rest });
    return token;
  }

  /** Whether the next page would have to read earlier items again without a carry-over. */
  get #carriesOver(): boolean {
    const { block, isGathering, order } = this.compiled;
    return block.isDistinct || isGathering || isSortedInMemory(order);
  }

  /** The candidates that the previous page gathered, if they were carried over. */
  takeCandidates(): CarryOver['candidates'] {
    return (this.#carriesOver ? this.#carried : takeCarryOver(this))?.candidates;
  }

  /** Counts the items that another execution loaded for this one. */
  noteRetrieved(count: number, bytes: number): void {
    this.#retrievedCount += count;
    this.#retrievedBytes += bytes;
  }

  finish(continuation: string | undefined): QueryPage {
    const kilobytes = this.#retrievedBytes / 1024;
    return {
      rows: this.page.rows,
      bytes: this.page.bytes,
      continuation,
      retrievedCount: this.#retrievedCount,
      retrievedBytes: this.#retrievedBytes,
      indexHits: this.hits,
      charge:
        CHARGE_BASE +
        CHARGE_PER_ITEM * this.#retrievedCount +
        CHARGE_PER_KB * kilobytes +
        CHARGE_PER_POSTING * this.meter.postings,
    };
  }
}
