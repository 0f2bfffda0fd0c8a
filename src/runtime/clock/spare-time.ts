import type { Runtime } from '../runtime.ts';

/** What a request that comes just too late has to wait. */
const SLICE_MS = 0.2;
/** However pressing work is, requests get their turn after so long. */
const SLICE_MS_MAX = 2;
/** A turn of the event loop that took less had nothing to do. */
const IDLE_TURN_MS = 0.04;
/** What every job may claim: it ends some time, however busy the loop is. */
const CLAIM_MIN = 0.05;
/** What a job claims when somebody waits for it: two thirds of a busy loop. */
export const CLAIM_AWAITED = 2;
/** A job that has worked for so long counts as a new one: a long one does not starve the others. */
const QUANTUM_MS = 64;

const AT_ONCE = Promise.resolve();

interface Waiter {
  readonly job: number;
  readonly claim: () => number;
  readonly goOn: (sliceMs: number) => void;
}

/**
 * Gives work that no client waits for the time that requests leave of an event loop, in short slices, and of
 * a loop that is never idle as much as the work claims. The job that began first is served first: regions
 * that get the same writes have the same work at the same moment, and so they do not also end it, and turn to
 * the disk, at the same moment. See decision 123.
 */
export class SpareTime {
  readonly #runtime: Pick<Runtime, 'soon' | 'monotonicMs'>;
  /** The oldest job first. */
  readonly #waiting: Waiter[] = [];
  #jobs = 0;
  /** Since when the loop has belonged to others. */
  #sinceMs = 0;
  /** Claimed and not yet given. */
  #owedMs = 0;

  constructor(runtime: Pick<Runtime, 'soon' | 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /**
   * For a job that begins now: what it asks after each small piece resolves when it is time to go on, the
   * first time in a later event. `claim`: how many milliseconds it needs now for each that others work;
   * also the jobs that it waits behind get them.
   */
  begin(claim: () => number = () => 0): () => Promise<void> {
    let job = ++this.#jobs;
    let [beganMs, endMs, hadMs] = [0, 0, 0];
    return () => {
      const nowMs = this.#runtime.monotonicMs();
      // By a clock that stands still, as a simulated one does, a slice is one piece.
      if (beganMs < nowMs && nowMs < endMs) return AT_ONCE;
      if (hadMs >= QUANTUM_MS) [job, hadMs] = [++this.#jobs, 0];
      this.#sinceMs = nowMs;
      return new Promise((resolve) => {
        const goOn = (sliceMs: number) => {
          beganMs = this.#sinceMs;
          endMs = beganMs + sliceMs;
          hadMs += sliceMs;
          resolve();
        };
        this.#wait({ job, claim, goOn });
      });
    };
  }

  #wait(waiter: Waiter): void {
    const waiting = this.#waiting;
    waiting.splice(waiting.findLastIndex(({ job }) => job < waiter.job) + 1, 0, waiter);
    if (waiting.length === 1) this.#runtime.soon(this.#look);
  }

  /** Once in each turn of the loop, while somebody waits. */
  readonly #look = (): void => {
    const nowMs = this.#runtime.monotonicMs();
    const turnMs = nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    this.#owedMs += turnMs * this.#waiting.reduce((most, { claim }) => Math.max(most, claim()), CLAIM_MIN);
    if (turnMs < IDLE_TURN_MS || this.#owedMs >= SLICE_MS) {
      this.#waiting.shift()?.goOn(Math.min(SLICE_MS_MAX, Math.max(SLICE_MS, this.#owedMs)));
      this.#owedMs = 0;
    }
    if (this.#waiting.length > 0) this.#runtime.soon(this.#look);
  };
}
