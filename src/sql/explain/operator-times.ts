/**
 * Adds up the time and the rows of each operator, for a query's explanation.
 *
 * An expression may be evaluated more than once for one row. It is aborted when it *defers* expensive work,
 * and is *replayed* after that work is done in steps. A query with user-defined functions also has a dry run
 * that only collects their calls. Rows must count once all the same, and deferred work is charged to the
 * operator that deferred it.
 */
import type { Steps } from '../../base/index.ts';

/** The operators that turn items into rows, ordered from the page down to the items. */
export const OPERATORS = [
  'offset and limit',
  'project',
  'distinct',
  'group',
  'join',
  'sort',
  'filter',
  'parse',
  'user-defined functions',
  'turns of others',
] as const;

export type OperatorName = (typeof OPERATORS)[number];

/** A part of a page's work, to which time is charged. */
export interface Timed {
  ms: number;
}

/** Charges time to the parts of a page; see `QueryTrace`. */
interface Stopwatch {
  during<T>(part: Timed, work: () => T): T;
  waiting<T>(part: Timed, work: () => Promise<T>): Promise<T>;
}

/** What an operator did for a page. */
export interface OperatorTime extends Timed {
  readonly operator: OperatorName;
  /** Its output rows. For user-defined functions, the calls; for time yielded to other requests, always 0. */
  rows: number;
  /** Its own time in milliseconds, without nested operators and reads. */
  ms: number;
}

/** Records the time and the rows of each operator, for a trace. */
export class OperatorTimes {
  readonly #trace: Stopwatch;
  readonly #times = new Map<OperatorName, OperatorTime>();
  readonly #lastItems = new Map<OperatorName, object>();
  /** The operator in which the last evaluation was deferred. */
  #leftIn: OperatorTime | undefined;
  /** Set during the dry run that collects user-defined function calls, whose rows must not count twice. */
  #isAsking = false;

  constructor(trace: Stopwatch) {
    this.#trace = trace;
  }

  /** The operators that ran, ordered from the page down to the items. */
  get all(): readonly OperatorTime[] {
    return OPERATORS.flatMap((name) => this.#times.get(name) ?? []);
  }

  #of(operator: OperatorName): OperatorTime {
    let time = this.#times.get(operator);
    if (time === undefined) {
      time = { operator, rows: 0, ms: 0 };
      this.#times.set(operator, time);
    }
    return time;
  }

  /** Counts an operator's output rows. */
  count(operator: OperatorName, rows = 1): void {
    if (!this.#isAsking || operator === 'user-defined functions') this.#of(operator).rows += rows;
  }

  /** Counts an item as an operator's output, only once even if its evaluation is replayed. */
  countItem(operator: OperatorName, item: object): void {
    if (this.#isAsking || this.#lastItems.get(operator) === item) return;
    this.#lastItems.set(operator, item);
    this.count(operator);
  }

  during<T>(operator: OperatorName, work: () => T): T {
    if (this.#isAsking) return work();
    const time = this.#of(operator);
    this.#leftIn = undefined;
    try {
      return this.#trace.during(time, work);
    } catch (error) {
      // The innermost operator catches the exception first.
      this.#leftIn ??= time;
      throw error;
    }
  }

  waiting<T>(operator: OperatorName, work: () => Promise<T>): Promise<T> {
    return this.#trace.waiting(this.#of(operator), work);
  }

  /** Runs deferred steps, and charges each to the operator that deferred last. */
  *settling<T>(steps: Steps<T>): Steps<T> {
    for (;;) {
      const next = () => steps.next();
      const { done, value } = this.#leftIn === undefined ? next() : this.#trace.during(this.#leftIn, next);
      if (done === true) return value;
      yield;
    }
  }

  /** Runs the dry run that collects calls, and charges all of it to user-defined functions. */
  async asking<T>(work: () => Promise<T>): Promise<T> {
    this.#isAsking = true;
    try {
      return await this.waiting('user-defined functions', work);
    } finally {
      this.#isAsking = false;
    }
  }
}
