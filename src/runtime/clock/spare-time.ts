import type { Loop } from './slice-queue.ts';

/** The normal length of a slice, and so the delay for a request that arrives just after one starts. */
const SLICE_MS = 0.2;
/** The longest slice, however urgent the background work is. */
const SLICE_MS_MAX = 2;
/** A turn of the event loop that took less than this counts as idle. */
const IDLE_TURN_MS = 0.04;
/** The minimum claim of every job, so that it finishes eventually however busy the loop is. */
const CLAIM_MIN = 0.05;
/** The claim of a job for which a caller is waiting: two thirds of a busy loop. */
export const CLAIM_AWAITED = 2;
/** A job that has run for this long goes to the back of the queue, so that it does not starve the others. */
const QUANTUM_MS = 64;

const AT_ONCE = Promise.resolve();

interface Waiter {
  readonly job: number;
  readonly claim: () => number;
  readonly goOn: (sliceMs: number) => void;
}

/**
 * Schedules background work in short slices, in the time that requests leave idle. On an event loop that is
 * never idle, a job gets the share that it claims. The oldest job is served first. Regions that receive the
 * same writes start the same work at the same moment, and this order keeps them from also finishing it, and
 * writing to the disk, at the same moment. See decision 123.
 */
export class SpareTime {
  readonly #runtime: Loop;
  /** The oldest job first. */
  readonly #waiting: Waiter[] = [];
  #jobs = 0;
  /** When the current turn of the event loop began to run other work. */
  #sinceMs = 0;
  /** The time that jobs have claimed and not yet received. */
  #owedMs = 0;

  constructor(runtime: Loop) {
    this.#runtime = runtime;
  }

  /**
   * Starts a job. It awaits the returned function after each small piece of work; the first call always
   * yields. `claim` returns how many milliseconds the job needs now for each millisecond of other work. The
   * jobs ahead of it in the queue get that time too.
   */
  begin(claim: () => number = () => 0): () => Promise<void> {
    let job = ++this.#jobs;
    let [beganMs, endMs, hadMs] = [0, 0, 0];
    return () => {
      const nowMs = this.#runtime.monotonicMs();
      // If the clock stands still, as a simulated one does, a slice is a single piece of work.
      if (beganMs < nowMs && nowMs < endMs) return AT_ONCE;
      if (hadMs >= QUANTUM_MS) [job, hadMs] = [++this.#jobs, 0];
      this.#sinceMs = nowMs;
      return new Promise((resolve) => {
        const goOn = (sliceMs: number) => {
          beganMs = this.#sinceMs;
          endMs = beganMs + sliceMs;
          hadMs += sliceMs;
          this.#runtime.slices?.discount(sliceMs);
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

  /** Runs once in each turn of the event loop while any job is waiting. */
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
