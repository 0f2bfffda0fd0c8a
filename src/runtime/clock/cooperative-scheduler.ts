import { type Loop, type Resume, SliceQueue } from './slice-queue.ts';

/** How long a task runs before it first yields to the event loop. Most requests end within it. */
const FIRST_SLICE_MS = 0.5;
/** A task also yields after this many checks, whatever the clock says. */
const ASKED_MAX = 16;

const AT_ONCE = Promise.resolve();

/**
 * Time-slices long tasks, so that the process's other work keeps running. A task checks in after each small
 * piece of work, a fraction of a millisecond, and usually continues at once. The tasks that have yielded wait
 * in a `SliceQueue`, so many long tasks delay other work no more than one does.
 */
export class CooperativeScheduler {
  readonly #runtime: Loop;
  readonly #slices: SliceQueue;
  /** The tasks that have yielded, in the order in which they resume. */
  readonly #waiting: Resume[] = [];

  constructor(runtime: Loop) {
    this.#runtime = runtime;
    this.#slices = runtime.slices ?? new SliceQueue(runtime);
  }

  /**
   * Starts a task. It awaits the returned function after each piece, which yields if its slice is used up.
   */
  begin(): () => Promise<void> {
    const runtime = this.#runtime;
    let endMs = runtime.monotonicMs() + FIRST_SLICE_MS;
    let asked = 0;
    return () => {
      if (++asked < ASKED_MAX && runtime.monotonicMs() < endMs) return AT_ONCE;
      return new Promise((resolve) => {
        const resume = (sliceMs: number) => {
          endMs = runtime.monotonicMs() + sliceMs;
          asked = 0;
          resolve();
        };
        this.#slices.wait(this.#waiting, resume);
      });
    };
  }
}
