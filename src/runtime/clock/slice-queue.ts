/**
 * Decides which long task runs next, and for how long. See decision 123.
 *
 * Beside light work, at most one short slice runs in a turn of the event loop, however many tasks wait, and
 * none runs while other work is queued behind it. A request therefore waits for one slice at most.
 *
 * So that no task starves, each has a *time claim*: the time that it gets for each millisecond of other work.
 * Under sustained load, slices grow to meet the claims: a lagging region must apply more writes in a turn
 * than clients make.
 */
import { BackgroundJobs, Lanes, type Waiting } from './waiting-tasks.ts';

/** The part of a `Runtime` that schedulers use. */
export interface Loop {
  soon(task: () => void): void;
  monotonicMs(): number;
  /** The queue that all schedulers share. Without it, each has its own. */
  readonly slices?: SliceQueue | undefined;
}

/** The normal length of a slice, and so the delay for a request that arrives just after one starts. */
const SLICE_MS = 0.25;
/**
 * A turn of the loop costs up to a tenth of such a slice. So one class gets slices of `sliceMs` after `turns`
 * in a row in which other work took less than `otherMs` and the other class did not wait.
 */
const QUIET = { turns: 32, otherMs: 0.1, sliceMs: 0.75 };
/** Other work that takes less than this of a turn counts as none, so background jobs may run. */
const IDLE_MS = 0.04;
/**
 * Other work lengthens a class's slices only by what it takes beyond `lightMs` of a turn. Longer slices let
 * more requests gather, which lengthens them again, so the class with the higher claims has the lower limit.
 * Tasks that queue behind each other divide `lightMs`: a few busy clients would otherwise starve them all.
 */
const GROWTH = { foreground: { lightMs: 2, sliceMsMax: 8 }, background: { lightMs: 0.75, sliceMsMax: 1 } };
/** The weight of the latest turn in the mean time of other work. */
const WEIGHT = 1 / 8;
/** A turn counts for at most this many means, so that one garbage collection does not lengthen the slices. */
const OUTLIER_FACTOR = 4;

/** The time that one class of tasks is due. */
class Account {
  readonly waiting: Waiting;
  readonly #growth: typeof GROWTH.foreground;
  #claim = 0;
  /** Claimed and not yet received. */
  #owedMs = 0;
  /** What is left of the class's time in this turn. Beside light work it is less than a slice. */
  #leftMs = 0;

  constructor(waiting: Waiting, growth: typeof GROWTH.foreground) {
    this.waiting = waiting;
    this.#growth = growth;
  }

  get hasTimeLeft(): boolean {
    return this.waiting.count > 0 && this.#leftMs > SLICE_MS;
  }

  get isDue(): boolean {
    return this.hasTimeLeft || (this.waiting.count > 0 && this.#owedMs >= SLICE_MS);
  }

  get leftMs(): number {
    return this.#leftMs;
  }

  beginTurn(meanOtherMs: number): void {
    this.#claim = this.waiting.claim();
    const { lightMs, sliceMsMax } = this.#growth;
    this.#leftMs = Math.min(sliceMsMax, this.#claim * (meanOtherMs - lightMs / this.waiting.crowd()));
  }

  /** The limit keeps one long turn from being followed by many slices in a row. */
  earn(otherMs: number): void {
    this.#owedMs = Math.min(2 * SLICE_MS, this.#owedMs + this.#claim * otherMs);
  }

  spend(ms: number): void {
    this.#owedMs = Math.max(0, this.#owedMs - ms);
    this.#leftMs -= ms;
  }
}

export class SliceQueue {
  readonly lanes = new Lanes(() => this.#onWaiting());
  readonly jobs = new BackgroundJobs(() => this.#onWaiting());
  readonly #loop: Loop;
  readonly #hasQueuedWork: () => boolean;
  readonly #foreground = new Account(this.lanes, GROWTH.foreground);
  readonly #background = new Account(this.jobs, GROWTH.background);
  /** The account that had the last slice is second. */
  #order: readonly [Account, Account] = [this.#foreground, this.#background];
  #meanOtherMs = 0;
  #quietTurns = 0;
  /** When the open slice began, or else when other work took over. */
  #sinceMs = 0;
  /** When the open slice ends; undefined between slices. */
  #endMs: number | undefined;
  /** The calls of `#step` that this turn has left. Promises settle between two, so a slice ends there. */
  #steps = 0;
  #isFirstStep = false;

  /** `hasQueuedWork` tells whether tasks of `Runtime.soon` are waiting, other than those of this queue. */
  constructor(loop: Loop, hasQueuedWork = () => false) {
    this.#loop = loop;
    this.#hasQueuedWork = hasQueuedWork;
  }

  /** The clock of the slices. A region's own clock may be skewed. */
  nowMs(): number {
    return this.#loop.monotonicMs();
  }

  /** When the open slice ends. It covers all that the resumed task calls. Undefined between slices. */
  get endMs(): number | undefined {
    return this.#endMs;
  }

  #onWaiting(): void {
    if (this.#steps > 0) return;
    this.#sinceMs = this.nowMs();
    this.#plan();
  }

  #plan(): void {
    const count = this.lanes.count + this.jobs.count;
    if (count === 0) return;
    // Under load, a task that stops for I/O leaves the rest of the turn's time to the next.
    this.#steps = 1 + (this.#meanOtherMs > GROWTH.background.lightMs ? count : 1);
    this.#isFirstStep = true;
    for (let step = 0; step < this.#steps; step++) this.#loop.soon(this.#step);
  }

  readonly #step = (): void => {
    const nowMs = this.nowMs();
    const elapsedMs = nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    if (this.#endMs !== undefined) this.#close(elapsedMs);
    const next = this.#isFirstStep ? this.#beginTurn(elapsedMs) : this.#order.find((one) => one.hasTimeLeft);
    if (--this.#steps === 0) this.#plan();
    else if (next !== undefined) this.#open(next, nowMs);
  };

  /** Returns the account that gets the first slice of this turn, if any does. */
  #beginTurn(otherMs: number): Account | undefined {
    this.#isFirstStep = false;
    const mostMs = OUTLIER_FACTOR * Math.max(SLICE_MS, this.#meanOtherMs);
    this.#meanOtherMs += WEIGHT * (Math.min(mostMs, otherMs) - this.#meanOtherMs);
    const isShared = this.#hasQueuedWork() || (this.lanes.count > 0 && this.jobs.count > 0);
    this.#quietTurns = isShared || otherMs >= QUIET.otherMs ? 0 : this.#quietTurns + 1;
    for (const account of this.#order) {
      account.beginTurn(this.#meanOtherMs);
      account.earn(otherMs);
    }
    const due = this.#order.find((one) => one.isDue);
    if (due !== undefined || this.#hasQueuedWork()) return due;
    if (this.lanes.count > 0) return this.#foreground;
    return otherMs < IDLE_MS ? this.#background : undefined;
  }

  #open(account: Account, nowMs: number): void {
    const [first, second] = this.#order;
    if (account === first) this.#order = [second, first];
    const sliceMs = Math.max(account.leftMs, this.#quietTurns > QUIET.turns ? QUIET.sliceMs : SLICE_MS);
    this.#endMs = nowMs + sliceMs;
    account.waiting.resumeNext(sliceMs);
  }

  #close(ms: number): void {
    const [other, ran] = this.#order;
    this.#endMs = undefined;
    ran.spend(ms);
    other.earn(ms);
  }
}
