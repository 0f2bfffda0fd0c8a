import { DatabaseError } from '../../errors/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

const POSTPONED_POLL_MS = 100;

/** The deadline of one running operation. */
export interface Deadline {
  /** Cancels the deadline when the operation ends. Returns false if it has already expired. */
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
 * Many deadlines of the same length, on one timer. They expire in the order in which they began, so a linked
 * list keeps them sorted, and adding or removing one costs a few assignments. Only a deadline that starts in
 * the past needs a search for its position.
 */
export class Deadlines {
  readonly #runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  readonly #lengthMs: number;
  readonly #extraMs: () => number;
  #first: Pending | undefined;
  #last: Pending | undefined;
  #cancelTimer: Cancel | undefined;
  /** When the timer fires; meaningless while there is no timer. */
  #timerAtMs = 0;

  /** `extraMs` postpones all deadlines for as long as it returns more than 0. */
  constructor(runtime: Pick<Runtime, 'after' | 'monotonicMs'>, lengthMs: number, extraMs = () => 0) {
    this.#extraMs = extraMs;
    this.#runtime = runtime;
    this.#lengthMs = lengthMs;
  }

  get lengthMs(): number {
    return this.#lengthMs + this.#extraMs();
  }

  /** Calls `onLate` unless `end` is called within `lengthMs` of `startMs`, on the monotonic clock. */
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
    // Unlink it. A dead node in the old generation would keep all its successors alive through minor
    // collections.
    pending.before = undefined;
    pending.after = undefined;
  }

  #expire(): void {
    this.#cancelTimer = undefined;
    const nowMs = this.#runtime.monotonicMs();
    const dueMs = nowMs - this.#extraMs();
    for (let first = this.#first; first !== undefined && first.atMs <= dueMs; first = this.#first) {
      this.remove(first);
      first.onLate();
    }
    if (this.#first === undefined) return;
    this.#ringAt(this.#first.atMs > nowMs ? this.#first.atMs : nowMs + POSTPONED_POLL_MS);
  }

  /** Drops all deadlines without calling their `onLate`. */
  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#first = undefined;
    this.#last = undefined;
  }
}

/** The error of an operation whose request had timed out before it began. */
export function tooLateToBegin(ms: number): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The operation did not begin within the ${ms} ms that its request had; it had no effect.`,
  );
}

/** The error of a read that has timed out. */
export function readTooLate(ms: number): DatabaseError {
  return new DatabaseError('RequestTimeout', `The read did not end within ${ms} ms; it changed nothing.`);
}

/** The error of any other operation that has timed out. */
export function tooLate(ms: number): DatabaseError {
  return new DatabaseError(
    'RequestTimeout',
    `The operation did not end within ${ms} ms; whether a write took effect is unknown.`,
  );
}
