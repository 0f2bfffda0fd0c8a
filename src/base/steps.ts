/**
 * Interruptible work: a generator that yields wherever the event loop may run other requests. A synchronous
 * caller runs it to its end, so one implementation serves both kinds of caller.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

/** Runs the work to its end synchronously. */
export function finish<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Runs the work, and awaits `turn` at each yield. Rejects with what the work throws. */
export async function finishInTurns<T>(steps: Steps<T>, turn: () => Promise<void>): Promise<T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await turn();
  }
}

/** Counts units of work, to tell a long loop when it should yield. */
export class StepCounter {
  /** All units counted so far. */
  total = 0;
  readonly #most: number;
  #count = 0;

  /** `most` is the number of units between two yields. */
  constructor(most: number) {
    this.#most = most;
  }

  add(count = 1): void {
    this.#count += count;
    this.total += count;
  }

  /** Whether it is time to yield. A true result resets the count. */
  isDue(): boolean {
    if (this.#count < this.#most) return false;
    this.#count = 0;
    return true;
  }
}
