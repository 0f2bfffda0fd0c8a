/**
 * Runs the user-defined functions of many rows in one call of the sandbox, because starting it is slow.
 *
 * Expressions are synchronous, and the sandbox is not. A call without a cached result is queued, and throws
 * `PENDING_CALL`. So before rows are produced, a dry run evaluates them only to queue their calls. The calls
 * are made, and the dry run is repeated for the rows that lacked a result: `udf.f(udf.g(c.a))` takes two
 * rounds.
 */
import type { SourceItem } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { LATER } from '../eval/long-work.ts';
import { type Level, RowCursor } from '../eval/row-levels.ts';
import { PENDING_CALL } from '../eval/user-functions.ts';
import type { ItemReader } from './item-reader.ts';
import type { Pacing } from './pacing.ts';

/** Assumes nothing about an item, so `admit` tests both its key range and the condition. */
const UNKNOWN = { isExact: false, isConfined: false, isParsed: true };

/**
 * With a volatile function each round may need other calls, so the rounds are limited. Calls that are still
 * missing are made when their row is produced: see `LongWork`.
 */
const ROUNDS_BY_CHANCE_MAX = 2;

type Found = 'row' | 'end' | 'busy';

/** The parts of an `Execution` that a dry run uses. */
interface Host {
  readonly compiled: CompiledQuery;
  readonly frame: Frame;
  readonly reader: Pick<ItemReader, 'keepNext'>;
  readonly pacing: Pacing;
  admit(item: SourceItem, known: typeof UNKNOWN): boolean;
  settle<T>(evaluate: () => T): Promise<T>;
  pause(): Promise<void>;
}

export class NeededCalls {
  readonly #execution: Host;
  readonly #cursor: RowCursor;
  /** Whether the current item or group lacks the result of a call. */
  #isWaiting = false;
  /** Where to resume after a deferred evaluation: whether the cursor has begun, and has found a row. */
  #isBegun = false;
  #hasRow = false;

  constructor(execution: Host) {
    this.#execution = execution;
    const { levels } = execution.compiled.reader;
    this.#cursor = new RowCursor(
      levels.map((level) => this.#patient(level)),
      true,
    );
  }

  /** Makes the calls for all rows of these items. */
  async makeForItems(items: readonly (SourceItem | undefined)[]): Promise<void> {
    // The items will be read again when their rows are produced.
    this.#execution.reader.keepNext();
    const present = items.filter((item) => item !== undefined);
    await this.#makeFor(present, (item) => this.#nextRow(() => this.#execution.admit(item, UNKNOWN)));
  }

  /** Makes the calls for a query that reads no items. */
  async makeForNothing(): Promise<void> {
    const { predicate } = this.#execution.compiled;
    const holds = (frame: Frame) => predicate === undefined || predicate(frame);
    await this.#makeFor([undefined], () => this.#nextRow(holds));
  }

  /** Makes the calls for groups. `show` loads a group into the frame. */
  async makeForGroups<T>(groups: readonly T[], show: (group: T) => void): Promise<void> {
    const { projection } = this.#execution.compiled;
    await this.#makeFor(groups, (group) => {
      show(group);
      this.#ask((frame) => projection.value(frame));
      return 'end';
    });
  }

  /** `next` evaluates the next row of an element of `all`. It is replayed if it defers work. */
  async #makeFor<T>(all: readonly T[], next: (one: T) => Found): Promise<void> {
    const { compiled, frame } = this.#execution;
    const { functions, work } = frame;
    let roundsLeft = compiled.drawsLots ? ROUNDS_BY_CHANCE_MAX : Number.POSITIVE_INFINITY;
    for (let left = all; left.length > 0 && roundsLeft > 0; roundsLeft--) {
      const waiting: T[] = [];
      for (const one of left) {
        this.#isWaiting = false;
        this.#isBegun = false;
        this.#hasRow = false;
        work.beginRow();
        const step = () => next(one);
        for (let found: Found = 'row'; found !== 'end';) {
          const attempted = work.attempt(step);
          found = attempted === LATER ? await this.#execution.settle(step) : (attempted as Found);
          if (this.#execution.pacing.isPauseDue) await this.#execution.pause();
        }
        if (this.#isWaiting) waiting.push(one);
      }
      if (waiting.length > 0) await functions.makeCalls();
      left = waiting;
    }
  }

  /** Evaluates every expression of the current item's next row, as far as the known results allow. */
  #nextRow(admit: (frame: Frame) => boolean): Found {
    const { compiled, frame } = this.#execution;
    const { stepsMax } = this.#execution.pacing;
    const { grouping, levels } = compiled.reader;
    if (!this.#isBegun) {
      if (this.#ask(admit) !== true) return 'end';
      this.#isBegun = this.#cursor.begin(frame);
    }
    if (!this.#hasRow) {
      const found = this.#cursor.next(frame, stepsMax);
      if (found !== 'row') return found;
      this.#hasRow = true;
      frame.work.beginRow();
    }
    if (grouping === undefined) this.#ask((row) => compiled.projection.value(row));
    for (const { evaluate } of grouping?.keys ?? []) this.#ask(evaluate);
    for (const { operand } of grouping?.aggregates ?? []) this.#ask(operand);
    this.#hasRow = false;
    if (levels.length === 0) return 'end';
    this.#execution.pacing.noteRows();
    return 'row';
  }

  /** Makes a level skip values that wait for a call, so that the calls of later rows are collected too. */
  #patient({ slot, values, filter, effort }: Level): Level {
    return {
      slot,
      effort,
      values: () => this.#ask(values) ?? [],
      filter: filter && (() => this.#ask(filter) === true),
    };
  }

  /** Evaluates; returns undefined if a call has to be made first. */
  #ask<T>(evaluate: (frame: Frame) => T): T | undefined {
    try {
      return evaluate(this.#execution.frame);
    } catch (error) {
      if (error !== PENDING_CALL) throw error;
      this.#isWaiting = true;
      return undefined;
    }
  }
}
