import type { Runtime } from '../runtime.ts';

/** The length of a time slice: how long a task runs before it yields to the event loop. */
const TURN_MS = 2;
/** Later slices are as long as the other work between them, down to this, so light work hardly waits. */
const TURN_MS_MIN = 0.3;
/** A task also yields after this many checks, whatever the clock says. */
const ASKED_MAX = 16;

const AT_ONCE = Promise.resolve();

/**
 * Time-slices long tasks, so that the process's other work keeps running. A task checks in after each small
 * piece of work, a fraction of a millisecond, and usually continues at once. Of the tasks that have yielded,
 * only one resumes in each turn of the event loop, so many long tasks delay other work no more than one does.
 */
export class CooperativeScheduler {
  readonly #runtime: Pick<Runtime, 'soon' | 'monotonicMs'>;
  /** The tasks that have yielded, in the order in which they resume. */
  readonly #waiting: (() => void)[] = [];
  /** When a task last yielded. */
  #yieldedMs = 0;

  constructor(runtime: Pick<Runtime, 'soon' | 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /**
   * Starts a task. It awaits the returned function after each piece, which yields if its slice is used up.
   */
  begin(): () => Promise<void> {
    const runtime = this.#runtime;
    let startMs = runtime.monotonicMs();
    let asked = 0;
    let sliceMs = TURN_MS;
    return () => {
      const nowMs = runtime.monotonicMs();
      if (++asked < ASKED_MAX && nowMs - startMs < sliceMs) return AT_ONCE;
      this.#yieldedMs = nowMs;
      return new Promise((resolve) => {
        this.#wait(() => {
          startMs = runtime.monotonicMs();
          sliceMs = Math.min(TURN_MS, Math.max(TURN_MS_MIN, startMs - this.#yieldedMs));
          asked = 0;
          resolve();
        });
      });
    };
  }

  #wait(goOn: () => void): void {
    if (this.#waiting.push(goOn) === 1) this.#runtime.soon(() => this.#next());
  }

  #next(): void {
    this.#waiting.shift()?.();
    if (this.#waiting.length > 0) this.#runtime.soon(() => this.#next());
  }
}
