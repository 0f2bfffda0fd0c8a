import type { SourceItem } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { LATER } from '../eval/long-work.ts';
import { type Level, RowCursor } from '../eval/row-levels.ts';
import { PENDING_CALL } from '../eval/user-functions.ts';
import type { Execution } from './execution.ts';

/** Nothing is known of an item before it is looked at. */
const UNKNOWN = { isExact: false, isConfined: false, isParsed: true };

/**
 * Where chance decides which calls are needed, each round may need others. What is missing when the rows are
 * given is called for then: see `LongWork`.
 */
const ROUNDS_BY_CHANCE_MAX = 2;

type Found = 'row' | 'end' | 'busy';

/**
 * Finds which calls of user-defined functions the rows of a query need, and has them made for many rows at
 * once: goes through the rows as if they were given, and again through those that lacked a value. A call may
 * need the value of another: there can be several rounds.
 */
export class NeededCalls {
  readonly #execution: Execution;
  readonly #cursor: RowCursor;
  /** The present row lacks a value. */
  #isWaiting = false;
  /** Where it stands when an evaluation was put off: the item's sources have values, a row was found. */
  #isBegun = false;
  #hasRow = false;

  constructor(execution: Execution) {
    this.#execution = execution;
    const { levels } = execution.compiled.reader;
    this.#cursor = new RowCursor(
      levels.map((level) => this.#patient(level)),
      true,
    );
  }

  /** Makes the calls for all rows of these items. */
  async makeForItems(items: readonly (SourceItem | undefined)[]): Promise<void> {
    // They will be looked at again when their rows are given.
    this.#execution.reader.keepNext();
    const present = items.filter((item) => item !== undefined);
    await this.#makeFor(present, (item) => this.#nextRow(() => this.#execution.admit(item, UNKNOWN)));
  }

  /** The same for the one row of a query that reads no items. */
  async makeForNothing(): Promise<void> {
    const { predicate } = this.#execution.compiled;
    const holds = (frame: Frame) => predicate === undefined || predicate(frame);
    await this.#makeFor([undefined], () => this.#nextRow(holds));
  }

  /** The same for groups; `show` makes one of them what expressions see. */
  async makeForGroups<T>(groups: readonly T[], show: (group: T) => void): Promise<void> {
    const { projection } = this.#execution.compiled;
    await this.#makeFor(groups, (group) => {
      show(group);
      this.#ask((frame) => projection.value(frame));
      return 'end';
    });
  }

  /** `next` looks at a row more of what it is given; it is called again when it was put off. */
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
        for (let found: Found = 'row'; found !== 'end'; ) {
          const attempted = work.attempt(step);
          found = attempted === LATER ? await this.#execution.settle(step) : (attempted as Found);
          if (this.#execution.isPauseDue) await this.#execution.pause();
        }
        if (this.#isWaiting) waiting.push(one);
      }
      if (waiting.length > 0) await functions.makeCalls();
      left = waiting;
    }
  }

  /** Evaluates all that the next row of the present item needs, as far as it is known. */
  #nextRow(admit: (frame: Frame) => boolean): Found {
    const { compiled, frame, stepsMax } = this.#execution;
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
    this.#execution.noteRows();
    return 'row';
  }

  /** Passes by what has no value yet, for the rows behind it may need calls too. */
  #patient({ slot, values, filter, effort }: Level): Level {
    return {
      slot,
      effort,
      values: () => this.#ask(values) ?? [],
      filter: filter && (() => this.#ask(filter) === true),
    };
  }

  /** Undefined when a call has to be made first. */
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
