/**
 * Finds the moment at which closing a connection is least likely to meet a request in transit. Neither CQL
 * nor Gremlin can ask a client to leave, and their drivers repeat no write.
 *
 * That moment is just after a response: a client that has not sent its next request at once is pausing, and
 * has the whole pause to connect again. For a client that never pauses, no moment is safe. It should then
 * lose only requests that have not begun.
 */
import type { Cancel, Runtime } from '../../runtime/index.ts';

export interface QuietCloseOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly isIdle: () => boolean;
  /** `isQuiet` is false for a client that never pauses. */
  readonly close: (isQuiet: boolean) => void;
}

/** A client that chains its requests sends the next within this time. */
const QUIET_MS = 10;
/** How long to wait for a response that a pause follows. */
const PATIENCE_MS = 1_000;
/** After that, how long to wait for any moment at which no request runs. */
const IDLE_WAIT_MS = 250;
/** A server gives its released connections this long to end. */
export const RELEASE_MS = PATIENCE_MS + 500;

export class QuietClose {
  /** The client's requests follow too closely. The connection becomes idle only if it takes no more. */
  isUrgent = false;
  readonly #options: QuietCloseOptions;
  #cancelPatience: Cancel;
  #cancelCheck: Cancel | undefined;
  #isOverdue = false;

  constructor(options: QuietCloseOptions) {
    this.#options = options;
    this.#cancelPatience = options.runtime.after(PATIENCE_MS, () => {
      this.#isOverdue = true;
      this.#cancelPatience = options.runtime.after(IDLE_WAIT_MS, () => {
        this.isUrgent = true;
      });
      this.#check(QUIET_MS);
    });
  }

  noteInput(): void {
    this.#cancelCheck?.();
  }

  noteOutput(): void {
    this.#check(this.#isOverdue ? 0 : QUIET_MS);
  }

  cancel(): void {
    this.#cancelPatience();
    this.#cancelCheck?.();
  }

  #check(quietMs: number): void {
    const { runtime, isIdle, close } = this.#options;
    this.#cancelCheck?.();
    this.#cancelCheck = runtime.after(quietMs, () => {
      if (isIdle()) close(quietMs > 0);
    });
  }
}
