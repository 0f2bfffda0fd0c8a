/**
 * Turns the current item into rows of the page: projects each row, drops duplicates for DISTINCT, and offers
 * it to the page.
 *
 * An item with joins has many rows, so this can pause between them, and a page can end among them. The
 * continuation then records how many were returned (`partials`), and the next page skips those.
 *
 * A step whose expression is too expensive to run at once is *deferred*. The outcome is then `busy`: the
 * caller runs `settleDeferred`, which does the work with yields and repeats the step, and then calls `goOn`.
 */
import { assert } from '../../base/index.ts';
import type { ItemNumber, SourceItem } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { DistinctRows } from '../eval/grouping.ts';
import { LATER } from '../eval/long-work.ts';
import { RowCursor } from '../eval/row-levels.ts';
import { rowText } from '../eval/row-text.ts';
import type { Continuation } from './continuation.ts';
import type { Pacing } from './pacing.ts';
import type { PageRows } from './page-rows.ts';

/**
 * What became of an item: it gave rows (`kept`) or none (`dropped`), its rows did not all fit the page
 * (`refused`), or it is not finished yet (`busy`).
 */
export type Outcome = 'kept' | 'dropped' | 'refused' | 'busy';
/** An outcome, or progress within an item: its cursor has begun, or one of its rows was taken. */
type Step = Outcome | 'begun' | 'taken';

interface ItemRowsOptions {
  readonly compiled: CompiledQuery;
  readonly frame: Frame;
  readonly page: PageRows;
  readonly pacing: Pacing;
  readonly distinct: DistinctRows | undefined;
}

export class ItemRows {
  /** Set while earlier pages' items are read again: DISTINCT records their rows but does not return them. */
  isReplaying = false;
  readonly distinct: DistinctRows | undefined;
  /** For each partly consumed item, the number of its rows returned so far. */
  readonly partials: Map<ItemNumber, number>;
  readonly #compiled: CompiledQuery;
  readonly #frame: Frame;
  readonly #page: PageRows;
  readonly #pacing: Pacing;
  readonly #cursor: RowCursor | undefined;
  /** For each item in which an earlier page ended, the number of its rows already returned. */
  readonly #resumed: ReadonlyMap<ItemNumber, number>;
  #item: { readonly number: ItemNumber; readonly text: Buffer | undefined } | undefined;
  #hits = 0;
  /** See `PageMatches`. */
  returned = 0;
  returnedBytes = 0;
  first: SourceItem | undefined;
  last: SourceItem | undefined;
  #rowsOfItem = 0;
  /** Whether the cursor is at a row that has not been added to the page yet. */
  #hasRow = false;
  /** The step whose evaluation was deferred, and its outcome once it is settled. */
  #deferred: (() => Step) | undefined;
  #settledOutcome: Step | undefined;

  constructor({ compiled, frame, page, pacing, distinct }: ItemRowsOptions, start: Continuation) {
    const { levels } = compiled.reader;
    this.#compiled = compiled;
    this.#frame = frame;
    this.#page = page;
    this.#pacing = pacing;
    this.distinct = distinct;
    this.#cursor = levels.length > 0 ? new RowCursor(levels, true) : undefined;
    this.#resumed = new Map((start.partials ?? []).map(({ number, rows }) => [number, rows]));
    this.partials = new Map(this.#resumed);
  }

  /** Whether an item can have several rows. */
  get hasCursor(): boolean {
    return this.#cursor !== undefined;
  }

  get hasDeferred(): boolean {
    return this.#deferred !== undefined;
  }

  /** Whether the page must know the rows of earlier pages, to drop duplicates. */
  get isDistinct(): boolean {
    return this.distinct !== undefined;
  }

  /** The number of distinct rows so far, including those of earlier pages. */
  get distinctCount(): number {
    return this.distinct?.size ?? 0;
  }

  /** The number of items that satisfied the condition. */
  get hits(): number {
    return this.#hits;
  }

  /** Counts items that satisfied the condition and gave no rows here, such as those of an aggregate. */
  noteHits(count: number): void {
    this.#hits += count;
  }

  /** `settle` does the deferred work, and repeats the step. */
  async settleDeferred(settle: (step: () => Step) => Promise<Step>): Promise<void> {
    const step = this.#deferred;
    this.#deferred = undefined;
    if (step !== undefined) this.#settledOutcome = await settle(step);
  }

  /** Runs an item's first step, which drops it or ends with an `add` method, and gives its rows. */
  offer(first: () => Outcome | 'begun'): Outcome {
    const step = this.#attempt(first);
    return step === 'begun' ? this.#giveRows() : step;
  }

  /** Adds the loaded item that is in the frame. */
  addItem(item: SourceItem): Outcome | 'begun' {
    const { number, text } = item;
    const isSkipped = this.#page.skip > 0 && !this.hasCursor;
    const outcome = this.hasCursor ? this.#begin(number, text) : this.#addOnlyRow(text);
    if (outcome === 'refused' || isSkipped) return outcome;
    this.first ??= item;
    this.last = item;
    // Which items without a joined row come here depends on the strategy.
    if (this.hasCursor) return outcome;
    this.returned++;
    this.returnedBytes += text.length;
    return outcome;
  }

  /** Adds the frame's item, which was built from indexes and has one row. */
  addColumns(): Outcome {
    return this.#page.isClosed ? 'refused' : this.#addOnlyRow(undefined);
  }

  /** Adds the rows of a query that reads no items. */
  addNothing(): Outcome | 'begun' {
    this.#frame.work.beginRow();
    if (this.hasCursor) return this.#begin(0, undefined);
    return this.#give(undefined) === 'refused' ? 'refused' : 'kept';
  }

  #addOnlyRow(itemText: Buffer | undefined): Outcome {
    if (this.#give(itemText) === 'refused') return 'refused';
    this.#hits++;
    return 'kept';
  }

  /** Attempts a step of the current item. Returns `busy` if it was deferred to the next `pause`. */
  #attempt<S extends Step>(step: () => S): S | 'busy' {
    const outcome = this.#frame.work.attempt(step);
    if (outcome !== LATER) return outcome as S;
    this.#deferred = step;
    return 'busy';
  }

  /** Starts the cursor on an item; `#giveRows` then produces its rows. */
  #begin(number: ItemNumber, text: Buffer | undefined): 'begun' {
    this.#cursor?.begin(this.#frame);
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
    const rowsMax = this.#pacing.rowsMax;
    for (let row = 0; row < rowsMax; row++) {
      const outcome = this.#attempt(this.#giveNext);
      if (outcome !== 'taken' || this.#pacing.isPauseDue) return outcome === 'taken' ? 'busy' : outcome;
    }
    return 'busy';
  }

  /** Adds the next row of the current item. Safe to replay after a deferred evaluation. */
  readonly #giveNext = (): Outcome | 'taken' => {
    const item = this.#item;
    const cursor = this.#cursor;
    assert(item !== undefined && cursor !== undefined, 'only an item with a cursor is resumed');
    const frame = this.#frame;
    if (!this.#hasRow) {
      const found = cursor.next(frame, this.#pacing.stepsMax);
      if (found === 'busy') return 'busy';
      if (found === 'end') {
        this.partials.delete(item.number);
        if (this.#rowsOfItem > 0) this.#hits++;
        return this.#rowsOfItem > 0 ? 'kept' : 'dropped';
      }
      this.#hasRow = true;
    }
    frame.work.beginRow();
    const isSeen = this.#rowsOfItem < this.rowsBefore(item.number);
    if (!isSeen && this.#page.isClosed) return this.#refuse(item.number);
    if (this.#give(item.text, isSeen) === 'refused') return this.#refuse(item.number);
    this.#rowsOfItem++;
    this.#hasRow = false;
    return 'taken';
  };

  #refuse(number: ItemNumber): 'refused' {
    this.partials.delete(number);
    if (this.#rowsOfItem > 0) this.partials.set(number, this.#rowsOfItem);
    return 'refused';
  }

  /** How many of an item's rows earlier pages returned, if one of them ended inside the item. */
  rowsBefore(number: ItemNumber): number {
    return this.#resumed.get(number) ?? 0;
  }

  /** Adds the frame's row to the page, if it has a value. Changes no state until evaluation is complete. */
  #give(itemText: Buffer | undefined, isSeen = false): 'taken' | 'refused' {
    const { projection, drawsLots, block } = this.#compiled;
    const distinct = this.distinct;
    let identity: string | undefined;
    let drawn: string | undefined;
    if (distinct !== undefined) {
      const value = projection.value(this.#frame);
      identity = value === undefined ? undefined : distinct.unseen(value, this.#frame);
      if (identity === undefined) return 'taken';
      // With a volatile function, a second evaluation would differ from the row that was compared.
      if (drawsLots) drawn = rowText(value, block.site, this.#frame);
    }
    const isGiven = !this.isReplaying && !isSeen;
    const row = isGiven ? (drawn ?? projection.project(this.#frame, itemText)) : undefined;
    // Do not record a refused row: the next page inherits the set, and must still see this row as new.
    if (row !== undefined && !this.#page.offer(row)) return 'refused';
    if (identity !== undefined) distinct?.note(identity);
    return 'taken';
  }
}
