import { DatabaseError } from '../../errors/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

/** Something under way that has to end in time. */
export interface Deadline {
  /** It ended: false when it was too late for that. */
  end(): boolean;
}

class Pending implements Deadline {
  readonly atMs: number;
  readonly onLate: () => void;
  readonly #owner: Deadlines;
  before: Pending | undefined;
  after: Pending | undefined;
  isOver = false;

  constructor(owner: Deadlines, atMs: number, onLate: () => void) {
    this.#owner = owner;
    this.atMs = atMs;
    this.onLate = onLate;
  }

  end(): boolean {
    if (this.isOver) return false;
    this.#owner.remove(this);
    return true;
  }
}

/**
 * Deadlines of one length: as they end in the order in which they began, one timer watches over all of
 * them, and beginning and ending one costs a few assignments. One may also be begun as of an earlier
 * moment; then its place among the others is looked for.
 */
export class Deadlines {
  readonly #runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  readonly #lengthMs: number;
  #first: Pending | undefined;
  #last: Pending | undefined;
  #cancelTimer: Cancel | undefined;
  /** When the timer rings; of no meaning without one. */
  #timerAtMs = 0;

  constructor(runtime: Pick<Runtime, 'after' | 'monotonicMs'>, lengthMs: number) {
    this.#runtime = runtime;
    this.#lengthMs = lengthMs;
  }

  get lengthMs(): number {
    return this.#lengthMs;
  }

  /**
   * Calls `onLate` unless the deadline's `end` was called in time, which counts from `startMs` on the
   * monotonic clock.
   */
  begin(startMs: number, onLate: () => void): Deadline {
    const pending = new Pending(this, startMs + this.#lengthMs, onLate);
    let before = this.#last;
    while (before !== undefined && before.atMs > pending.atMs) before = before.before;
    const after = before === undefined ? this.#first : before.after;
    pending.before = before;
    pending.after = after;
    if (before === undefined) this.#first = pending;
    else before.after = pending;
    if (after === undefined) this.#last = pending;
    else after.before = pending;
    if (this.#cancelTimer === undefined || pending.atMs < this.#timerAtMs) this.#ringAt(pending.atMs);
    return pending;
  }

  #ringAt(atMs: number): void {
    this.#cancelTimer?.();
    this.#timerAtMs = atMs;
    const delayMs = Math.max(0, atMs - this.#runtime.monotonicMs());
    this.#cancelTimer = this.#runtime.after(delayMs, () => this.#expire());
  }

  /** @internal */
  remove(pending: Pending): void {
    pending.isOver = true;
    const { before, after } = pending;
    if (before === undefined) this.#first = after;
    else before.after = after;
    if (after === undefined) this.#last = before;
    else after.before = before;
    // One that is over and has grown old would otherwise keep all that came after it from being collected
    // young: each holds the next.
    pending.before = undefined;
    pending.after = undefined;
  }

  #expire(): void {
    this.#cancelTimer = undefined;
    const nowMs = this.#runtime.monotonicMs();
    for (let first = this.#first; first !== undefined && first.atMs <= nowMs; first = this.#first) {
      this.remove(first);
      first.onLate();
    }
    if (this.#first !== undefined) this.#ringAt(this.#first.atMs);
  }

  /** Nobody is told anything more. */
  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#first = undefined;
    this.#last = undefined;
  }
}

/** What an operation is answered that would have begun when the time of its request was over. */
export function tooLateToBegin(ms: number): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The operation did not begin within the ${ms} ms that its request had; it had no effect.`,
  );
}

/** The error of a read whose time is over. */
export function readTooLate(ms: number): DatabaseError {
  return new DatabaseError('RequestTimeout', `The read did not end within ${ms} ms; it changed nothing.`);
}

/** The error of any other operation whose time is over. */
export function tooLate(ms: number): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The operation did not end within ${ms} ms; whether a write took effect is unknown.`,
  );
}
