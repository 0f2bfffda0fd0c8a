/** The two classes of tasks that wait in a `SliceQueue`, each with its own order and claim. */

/**
 * The claim of the tasks for which a caller or another region waits. On a busy machine, other work includes
 * the wait for a core, which grows with the slices, so a claim of 1 would make them ever longer.
 */
const CLAIM_FOREGROUND = 0.5;
/** The least claim of a background job, so that it ends however busy the loop is. */
const CLAIM_MIN = 0.05;
/** The claim of a background job for which a caller is waiting: two thirds of a busy loop. */
export const CLAIM_AWAITED = 2;
/** A job that has run for this long goes to the back of the queue, so that it does not starve the others. */
const QUANTUM_MS = 64;

export interface Waiting {
  /** How many lanes or jobs wait. */
  readonly count: number;
  /** How many tasks share the slices that one alone would get. */
  crowd(): number;
  /** The milliseconds that the class needs now for each millisecond of other work; 0 if nothing waits. */
  claim(): number;
  resumeNext(sliceMs: number): void;
}

/** The waiting tasks of one scheduler, in the order in which they resume. */
export type Lane = (() => void)[];

/** Foreground tasks. Lanes take turns, so many scans starve no replica. */
export class Lanes implements Waiting {
  readonly #lanes: Lane[] = [];
  readonly #onWaiting: () => void;

  constructor(onWaiting: () => void) {
    this.#onWaiting = onWaiting;
  }

  get count(): number {
    return this.#lanes.length;
  }

  wait(lane: Lane): Promise<void> {
    return new Promise((resume) => {
      if (lane.push(resume) === 1) this.#lanes.push(lane);
      this.#onWaiting();
    });
  }

  crowd(): number {
    return this.#lanes.reduce((most, { length }) => Math.max(most, length), 1);
  }

  claim(): number {
    return this.count === 0 ? 0 : CLAIM_FOREGROUND;
  }

  resumeNext(): void {
    const lane = this.#lanes.shift() ?? [];
    lane.shift()?.();
    if (lane.length > 0) this.#lanes.push(lane);
  }
}

export interface Job {
  readonly claim: () => number;
  /** Lower numbers run first. */
  rank: number;
  /** The time of its slices since it got its rank. */
  hadMs: number;
}

/**
 * Background jobs, the oldest first. Regions that receive the same writes start the same work at the same
 * moment, and this order keeps them from also finishing it, and writing to the disk, at the same moment.
 */
export class BackgroundJobs implements Waiting {
  readonly #waiting: { readonly job: Job; readonly resume: () => void }[] = [];
  readonly #onWaiting: () => void;
  #ranks = 0;

  constructor(onWaiting: () => void) {
    this.#onWaiting = onWaiting;
  }

  get count(): number {
    return this.#waiting.length;
  }

  begin(claim: () => number): Job {
    return { claim, rank: ++this.#ranks, hadMs: 0 };
  }

  wait(job: Job): Promise<void> {
    if (job.hadMs >= QUANTUM_MS) [job.rank, job.hadMs] = [++this.#ranks, 0];
    return new Promise((resume) => {
      const place = this.#waiting.findLastIndex((other) => other.job.rank <= job.rank) + 1;
      this.#waiting.splice(place, 0, { job, resume });
      this.#onWaiting();
    });
  }

  /** The first job runs until it ends, and the claims grow with the backlog. */
  crowd(): number {
    return 1;
  }

  /** The highest claim counts, also for the jobs ahead of its own. */
  claim(): number {
    return this.#waiting.reduce((most, { job }) => Math.max(most, CLAIM_MIN, job.claim()), 0);
  }

  resumeNext(sliceMs: number): void {
    const next = this.#waiting.shift();
    if (next === undefined) return;
    next.job.hadMs += sliceMs;
    next.resume();
  }
}
