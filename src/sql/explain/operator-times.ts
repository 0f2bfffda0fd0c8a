import type { Steps } from '../../base/index.ts';
import type { QueryTrace, Timed } from './query-trace.ts';

/** What makes rows of items, from the page down to the items. */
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

/** What an operator did for a page. */
export interface OperatorTime extends Timed {
  readonly operator: OperatorName;
  /** Rows that came out of it; of functions, calls; none of the turns of others. */
  rows: number;
  /** Without the time of the operators below it and of reading, in milliseconds. */
  ms: number;
}

/** Takes note of the time and the rows of each operator, for a trace. */
export class OperatorTimes {
  readonly #trace: QueryTrace;
  readonly #times = new Map<OperatorName, OperatorTime>();
  readonly #lastItems = new Map<OperatorName, object>();
  /** Where the last evaluation was put off. */
  #leftIn: OperatorTime | undefined;
  /** Whether functions are being asked for: rows are gone through that will be gone through once more. */
  #isAsking = false;

  constructor(trace: QueryTrace) {
    this.#trace = trace;
  }

  /** Those that had something to do, from the page down to the items. */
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

  /** Notes rows that came out of an operator. */
  count(operator: OperatorName, rows = 1): void {
    if (!this.#isAsking || operator === 'user-defined functions') this.#of(operator).rows += rows;
  }

  /** Notes an item that came out of an operator; an evaluation that was put off comes to the same again. */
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
      // The innermost comes first.
      this.#leftIn ??= time;
      throw error;
    }
  }

  waiting<T>(operator: OperatorName, work: () => Promise<T>): Promise<T> {
    return this.#trace.waiting(this.#of(operator), work);
  }

  /** Goes on with what was put off, each step for the operator that did so last. */
  *settling<T>(steps: Steps<T>): Steps<T> {
    for (;;) {
      const next = () => steps.next();
      const { done, value } = this.#leftIn === undefined ? next() : this.#trace.during(this.#leftIn, next);
      if (done === true) return value;
      yield;
    }
  }

  /** Goes through rows to find out which functions they need. */
  async asking<T>(work: () => Promise<T>): Promise<T> {
    this.#isAsking = true;
    try {
      return await this.waiting('user-defined functions', work);
    } finally {
      this.#isAsking = false;
    }
  }
}
