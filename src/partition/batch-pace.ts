import type { Runtime } from '../runtime/index.ts';

/**
 * Spreads the pieces of a batch over some time: at full speed it would take half of the event loop while it
 * lasts, and requests would wait for it. Whoever waits for its end makes it hurry.
 */
export class BatchPace {
  readonly #runtime: Pick<Runtime, 'after' | 'soon' | 'monotonicMs'>;
  readonly #beganMs: number;
  readonly #pieceMs: number;
  #done = 0;
  #isHurried = false;
  #endRest: (() => void) | undefined;

  /** For a batch that begins now and may take `spreadMs` for its `pieces`, one or more. */
  constructor(
    runtime: Pick<Runtime, 'after' | 'soon' | 'monotonicMs'>,
    { spreadMs, pieces }: { readonly spreadMs: number; readonly pieces: number },
  ) {
    this.#runtime = runtime;
    this.#beganMs = runtime.monotonicMs();
    this.#pieceMs = spreadMs / pieces;
  }

  /** Notes so many more pieces. Resolves when it is time to go on; others have had their turn by then. */
  worked(pieces: number): Promise<void> {
    this.#done += pieces;
    const restMs = this.#beganMs + this.#done * this.#pieceMs - this.#runtime.monotonicMs();
    return new Promise((resolve) => {
      if (this.#isHurried || restMs < REST_MS_MIN) {
        this.#runtime.soon(resolve);
        return;
      }
      const cancel = this.#runtime.after(restMs, () => {
        this.#endRest = undefined;
        resolve();
      });
      this.#endRest = () => {
        cancel();
        resolve();
      };
    });
  }

  /** No more rests, and the present one ends. */
  hurry(): void {
    this.#isHurried = true;
    this.#endRest?.();
    this.#endRest = undefined;
  }
}

/** Timers know no shorter ones. */
const REST_MS_MIN = 1;
