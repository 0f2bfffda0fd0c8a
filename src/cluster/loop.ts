import type { Runtime } from '../runtime/index.ts';

/** Runs a step again and again, with a pause in between. */
export class Loop {
  readonly #done: Promise<void>;
  #endPause: (() => void) | undefined;
  #isWoken = false;
  #isStopped = false;

  /** `report` gets each step's failure, or undefined after a success. */
  constructor(
    runtime: Runtime,
    pauseMs: number | (() => number),
    step: () => Promise<unknown>,
    report: (error: unknown) => void,
  ) {
    const pause = (ms: number) =>
      new Promise<void>((resolve) => {
        const cancel = runtime.after(this.#isWoken ? 0 : ms, resolve);
        this.#endPause = () => {
          cancel();
          resolve();
        };
      });
    const run = async () => {
      await pause(0);
      while (!this.#isStopped) {
        this.#isWoken = false;
        const error = await step().then(
          () => undefined,
          (reason: unknown) => reason,
        );
        if (!this.#isStopped) report(error);
        await pause(typeof pauseMs === 'number' ? pauseMs : pauseMs());
      }
    };
    this.#done = run();
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Skips the current or the next pause. */
  wake(): void {
    this.#isWoken = true;
    this.#endPause?.();
  }

  /** Resolves when the current step has ended. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.wake();
    return this.#done;
  }
}
