import type { Runtime } from '../runtime/index.ts';

/**
 * Adds up how long consecutive runs have waited for threads, so that a script is not blamed for that time.
 */
export class ThreadWaits {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  #pastMs = 0;
  #sinceMs: number | undefined;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /**
   * Includes the wait in progress: a procedure may time out while its user-defined function is still waiting.
   */
  get ms(): number {
    return this.#pastMs + (this.#sinceMs === undefined ? 0 : this.#runtime.monotonicMs() - this.#sinceMs);
  }

  count<T>(waiting: Promise<T>): Promise<T> {
    this.#sinceMs ??= this.#runtime.monotonicMs();
    return waiting.finally(() => {
      this.#pastMs = this.ms;
      this.#sinceMs = undefined;
    });
  }
}
