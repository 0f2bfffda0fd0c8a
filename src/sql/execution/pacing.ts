/**
 * The cost model of one page of a query: how many items to load at once, and what each step adds to the
 * page's `WorkBudget`.
 *
 * Costs are multiples of that of evaluating a *typical item*. Expressions report their work as *effort*, of
 * which `EFFORT_AT_ONCE` is about a millisecond. That also gives the request units of the page's computation.
 */

import { WORK_PER_TURN, WorkBudget } from '../../base/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { parameterSize } from '../binder/parameters.ts';
import { EFFORT_AT_ONCE } from '../eval/long-work.ts';
import type { Continuation } from './continuation.ts';
import type { ExecuteOptions } from './execute-options.ts';
import { KEPT_BYTES_MAX } from './item-reader.ts';

/** Items loaded at once: when all of them will be rows, and when they must still be filtered. */
const CHUNK_EXACT_MAX = 512;
const CHUNK_FILTERED_MAX = 128;
const CHUNK_FILTERED_FIRST = 32;
const CHUNK_FILTERED_MIN = 4;
/** The approximate limit on the bytes loaded at once. */
const CHUNK_BYTES_MAX = 4 * 1024 * 1024;
/** The work of evaluating a typical item. */
const ITEM_WORK = 2_048;
/** The items evaluated in one chunk, if each has the typical cost. */
const ITEMS_PER_CHUNK = 512;
const BYTES_LIKE_AN_ITEM = 4_096;
const EXPRESSIONS_LIKE_AN_ITEM = 400;
/** The cost of loading an item, without evaluating it, in typical items. */
const LOADED_WEIGHT = 0.25;
/** The cost of evaluating an item that was built from indexes and not parsed, in typical items. */
const UNREAD_WEIGHT = 0.25;
/** The work of producing a joined row, or of visiting an array element to find one. */
const ROW_WORK = 512;
/** The request units of visiting an array element, beside the effort of its filter. */
const CHARGE_PER_ELEMENT = 0.001;

/** A shared resolved promise for the frequent case in which there is nothing to wait for. */
export const DONE = Promise.resolve();

export class Pacing {
  /** An item's cost apart from its size, in typical items. Long queries and parameters raise it. */
  readonly itemWeight: number;
  retrievedCount = 0;
  retrievedBytes = 0;
  readonly #compiled: CompiledQuery;
  readonly #frame: Frame;
  readonly #options: ExecuteOptions;
  readonly #budget: WorkBudget;
  #computedElsewhere = 0;
  #reported = 0;
  #chunk: number;

  constructor(compiled: CompiledQuery, frame: Frame, start: Continuation, options: ExecuteOptions) {
    this.#compiled = compiled;
    this.#frame = frame;
    this.#options = options;
    this.#budget = new WorkBudget({ begin: () => () => options.pause?.() ?? DONE });
    const window = compiled.isGathering ? CHUNK_FILTERED_FIRST : 2 * (start.skip + start.take);
    this.#chunk = Math.max(CHUNK_FILTERED_MIN, Math.min(CHUNK_FILTERED_FIRST, window));
    let operandBytes = compiled.text.length;
    for (const parameter of options.parameters) operandBytes += parameterSize(parameter);
    this.itemWeight =
      1 +
      Math.floor(operandBytes / BYTES_LIKE_AN_ITEM) +
      Math.floor(compiled.expressionCount / EXPRESSIONS_LIKE_AN_ITEM);
  }

  /**
   * How many items to load next: fewer if the previous ones were large, or at first those of the source.
   * `missing` is the number of items that would fill the page, if that is known.
   */
  nextChunk(source: Pick<QuerySource, 'meanItemBytes'>, missing: number | undefined): number {
    const compiled = this.#compiled;
    const meanBytes =
      this.retrievedCount === 0 ? (source.meanItemBytes ?? 0) : this.retrievedBytes / this.retrievedCount;
    const bytesMax = compiled.callsFunctions ? KEPT_BYTES_MAX : CHUNK_BYTES_MAX;
    const affordable = Math.max(1, Math.floor(bytesMax / Math.max(1, meanBytes)));
    if (missing !== undefined) {
      const chunkMax = compiled.projection.isWholeItem
        ? CHUNK_EXACT_MAX
        : Math.ceil(CHUNK_EXACT_MAX / this.itemWeight);
      return Math.max(1, Math.min(chunkMax, missing, affordable));
    }
    const chunk = this.#chunk;
    this.#chunk = Math.min(this.chunkMax, chunk * 2);
    return Math.min(chunk, affordable, this.chunkMax);
  }

  /** The maximum size of a chunk in which every item must be evaluated. */
  get chunkMax(): number {
    // Starting a sandbox takes as long as evaluating hundreds of items.
    const most = this.#compiled.callsFunctions ? CHUNK_EXACT_MAX : CHUNK_FILTERED_MAX;
    return Math.min(most, Math.ceil(ITEMS_PER_CHUNK / this.itemWeight));
  }

  /** Counts the work of `count` typical items, and yields when a pause is due. */
  worked(count: number): Promise<void> {
    this.#budget.add(count * ITEM_WORK);
    if (!this.#budget.isDue) return DONE;
    this.reportWork();
    return this.#budget.turn();
  }

  /** The request units of the computation so far: about one for each millisecond. */
  get computed(): number {
    const { totalEffort, visited } = this.#frame.work;
    return totalEffort / EFFORT_AT_ONCE + visited * CHARGE_PER_ELEMENT + this.#computedElsewhere;
  }

  /** Counts request units of computation that is not effort: deferred steps, and other executions. */
  noteComputed(units: number): void {
    this.#computedElsewhere += units;
    this.reportWork();
  }

  reportWork(): void {
    const { computed } = this;
    if (computed > this.#reported) this.#options.onWork?.(computed - this.#reported);
    this.#reported = computed;
  }

  /** Counts the work of evaluating `count` items that were built from indexes, not loaded. */
  evaluated(count: number): Promise<void> {
    return this.worked(count * (this.itemWeight - 1 + UNREAD_WEIGHT));
  }

  /** Whether enough work has been done that the caller should `pause`. */
  get isPauseDue(): boolean {
    const { work } = this.#frame;
    if (work.effort > 0) this.#budget.add((work.takeEffort() / EFFORT_AT_ONCE) * WORK_PER_TURN);
    return this.#budget.isDue;
  }

  /** Counts the work of producing rows, in addition to that of their items. */
  noteRows(count = 1): void {
    this.#budget.add(count * this.itemWeight * ROW_WORK);
  }

  /** The array elements that a cursor may visit between two pauses. */
  get stepsMax(): number {
    return this.rowsMax;
  }

  /** Counts items that were loaded, also by another execution for this one. */
  noteRetrieved(count: number, bytes: number): void {
    this.retrievedCount += count;
    this.retrievedBytes += bytes;
  }

  /** Counts the work of loading `count` items, and yields when a pause is due. */
  loaded(count: number): Promise<void> {
    return this.worked(count * LOADED_WEIGHT);
  }

  /** Counts the work of evaluating one loaded item. */
  noteItem(bytes: number): void {
    this.#budget.add((this.itemWeight + bytes / BYTES_LIKE_AN_ITEM) * ITEM_WORK);
  }

  /** Offers to yield now. */
  pause(): Promise<void> {
    return this.worked(WORK_PER_TURN / ITEM_WORK);
  }

  /** The rows of one item that may be produced between two pauses. */
  get rowsMax(): number {
    return Math.ceil(WORK_PER_TURN / ROW_WORK / this.itemWeight);
  }
}
