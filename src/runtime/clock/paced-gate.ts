/**
 * Slows writers down while the work that makes room for them goes on. If they stopped when the room is used
 * up, they would all wait for the end of that work. So the room is admitted at a falling rate: half of it
 * after a given time, and never all.
 */
import type { Cancel, Runtime } from '../runtime.ts';

/** Waiting writers notice within this time that their delay has become shorter. */
const RECHECK_MS = 250;

/** When `share` of the room is admitted, in milliseconds from the beginning. Half is after `halfMs`. */
export function admissionMs(share: number, halfMs: number): number {
  return share >= 1 ? Number.POSITIVE_INFINITY : (halfMs * Math.max(0, share)) / (1 - share);
}

/** Writers pass in the order of their arrival. */
export class PacedGate {
  readonly #runtime: Pick<Runtime, 'after'>;
  readonly #delayMs: () => number;
  #waiting: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
  #cancel: Cancel | undefined;

  /** `delayMs` says how much longer the next writer has to wait. */
  constructor(runtime: Pick<Runtime, 'after'>, delayMs: () => number) {
    this.#runtime = runtime;
    this.#delayMs = delayMs;
  }

  get hasWaiters(): boolean {
    return this.#waiting !== undefined;
  }

  /** Resolves when a writer may pass; undefined when it may now. */
  wait(): Promise<void> | undefined {
    if (this.#waiting === undefined && this.#delayMs() > 0) {
      let end: () => void = () => undefined;
      const ended = new Promise<void>((resolve) => {
        end = resolve;
      });
      this.#waiting = { ended, end };
      this.#recheck();
    }
    return this.#waiting?.ended;
  }

  /** Lets every waiting writer pass. */
  release(): void {
    this.#cancel?.();
    this.#waiting?.end();
    this.#waiting = undefined;
  }

  #recheck(): void {
    const delayMs = Math.min(Math.ceil(this.#delayMs()), RECHECK_MS);
    if (delayMs <= 0) this.release();
    else this.#cancel = this.#runtime.after(delayMs, () => this.#recheck());
  }
}
