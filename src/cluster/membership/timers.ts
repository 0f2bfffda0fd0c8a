import type { Cancel, Runtime } from '../../runtime/index.ts';

/** Timers that end together. After `stop`, no task runs. */
export class Timers {
  readonly #runtime: Pick<Runtime, 'after'>;
  readonly #pending = new Set<Cancel>();
  #isStopped = false;

  constructor(runtime: Pick<Runtime, 'after'>) {
    this.#runtime = runtime;
  }

  after(delayMs: number, task: () => void): void {
    if (this.#isStopped) return;
    const cancel = this.#runtime.after(delayMs, () => {
      this.#pending.delete(cancel);
      task();
    });
    this.#pending.add(cancel);
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#pending) cancel();
  }
}
