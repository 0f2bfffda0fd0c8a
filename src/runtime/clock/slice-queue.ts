/**
 * Decides which long task runs next, and for how long. See decision 123.
 *
 * Beside light work, one short slice runs in each turn of the event loop, however many tasks wait. A request
 * therefore waits for one slice at most. Under sustained load, slices grow with the time that requests take
 * of a turn, so that long tasks keep their share: a lagging region must apply more writes in a turn than
 * clients make.
 */

/** The part of a `Runtime` that schedulers use. */
export interface Loop {
  soon(task: () => void): void;
  monotonicMs(): number;
  /** The queue that all schedulers share. Without it, each has its own. */
  readonly slices?: SliceQueue | undefined;
}

const SLICE_MS_MIN = 0.3;
const SLICE_MS_MAX = 8;
/** Other work that takes less than this of a turn is light. */
const LIGHT_MS = 2;
/**
 * The slices' time for each further millisecond of other work. On a busy machine that time includes the wait
 * for a core, which grows with the slices, so a share of 1 would make them ever longer.
 */
const SHARE = 0.5;
/** The weight of the latest turn in the mean time of other work. */
const WEIGHT = 1 / 8;
/** A turn counts for at most this many means, so that one garbage collection does not lengthen the slices. */
const OUTLIER_FACTOR = 4;

/** Resumes a task, which should yield again after `sliceMs`. */
export type Resume = (sliceMs: number) => void;

export class SliceQueue {
  readonly #runtime: Loop;
  /** A *lane* holds the waiting tasks of one scheduler. Lanes take turns, so many scans starve no replica. */
  readonly #lanes: Resume[][] = [];
  /** The mean time of other work in a turn. */
  #otherMs = 0;
  /** When other work last took over. */
  #sinceMs = 0;
  #isSliceOpen = false;
  /** When this turn's first slice began; undefined before it. */
  #beganMs: number | undefined;
  /** The calls of `#step` that this turn has left. Promises settle between two, so a slice ends there. */
  #steps = 0;

  constructor(runtime: Loop) {
    this.#runtime = runtime;
  }

  /** Adds a task that yields to its scheduler's lane. */
  wait(lane: Resume[], resume: Resume): void {
    if (this.#isSliceOpen || this.#lanes.length === 0) this.#sinceMs = this.#runtime.monotonicMs();
    this.#isSliceOpen = false;
    if (lane.push(resume) === 1) this.#lanes.push(lane);
    this.#plan();
  }

  /** Notes background work outside the queue, which must not lengthen the slices as requests do. */
  discount(ms: number): void {
    this.#sinceMs += ms;
  }

  get #budgetMs(): number {
    return SHARE * (this.#otherMs - LIGHT_MS);
  }

  #plan(): void {
    if (this.#steps > 0 || this.#lanes.length === 0) return;
    this.#beganMs = undefined;
    // The lane of the running task may be missing yet.
    this.#steps = this.#budgetMs > SLICE_MS_MIN ? this.#lanes.length + 1 : 1;
    for (let step = 0; step < this.#steps; step++) this.#runtime.soon(this.#step);
  }

  readonly #step = (): void => {
    const nowMs = this.#runtime.monotonicMs();
    const isFirst = this.#beganMs === undefined;
    if (isFirst) {
      const mostMs = OUTLIER_FACTOR * Math.max(SLICE_MS_MIN, this.#otherMs);
      this.#otherMs += WEIGHT * (Math.min(mostMs, Math.max(0, nowMs - this.#sinceMs)) - this.#otherMs);
    }
    this.#beganMs ??= nowMs;
    const leftMs = this.#budgetMs - (nowMs - this.#beganMs);
    const lane = isFirst || leftMs > SLICE_MS_MIN ? this.#lanes.shift() : undefined;
    if (lane !== undefined) {
      this.#sinceMs = nowMs;
      this.#isSliceOpen = true;
      lane.shift()?.(Math.min(SLICE_MS_MAX, Math.max(SLICE_MS_MIN, leftMs)));
      if (lane.length > 0) this.#lanes.push(lane);
    }
    this.#steps--;
    this.#plan();
  };
}
