import type { Runtime } from '../runtime/index.ts';

/** How long runs that follow each other have waited for threads: time that is not their own doing. */
export class ThreadWaits {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  #pastMs = 0;
  #sinceMs: number | undefined;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** With the wait that is under way: a procedure may be ended while its function still waits. */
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
