import type { Logger } from '../../base/index.ts';
import {
  type Cancel,
  type Program,
  type ProgramOptions,
  type Runtime,
  startProgram,
} from '../../runtime/index.ts';

/** Longer than a takeover, so that the effect of killing a process can be watched. */
const RESTART_MS = 10_000;
const STOP_TIMEOUT_MS = 30_000;

export interface SupervisedOptions extends ProgramOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly name: string;
  readonly restartMs?: number | undefined;
}

/** A program that is started again when it ends by itself. */
export class Supervised {
  readonly options: SupervisedOptions;
  #program: Program | undefined;
  #cancelRestart: Cancel | undefined;
  #isWanted = false;

  constructor(options: SupervisedOptions) {
    this.options = options;
  }

  get pid(): number | undefined {
    return this.#program?.pid;
  }

  /** Whether it should run and does not. */
  get hasFailed(): boolean {
    return this.#isWanted && this.#program === undefined;
  }

  start(): void {
    const { runtime, logger, name, logPath, restartMs = RESTART_MS } = this.options;
    this.#isWanted = true;
    if (this.#program !== undefined) return;
    this.#program = startProgram(this.options);
    void this.#program.exited.then(() => {
      this.#program = undefined;
      if (!this.#isWanted) return;
      logger.warn(`${name} has ended and restarts in ${restartMs / 1000} s; see ${logPath}`);
      this.#cancelRestart = runtime.after(restartMs, () => this.start());
    });
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const program = this.#program;
    this.#isWanted = false;
    this.#cancelRestart?.();
    program?.signal(signal);
    program?.signal('SIGCONT');
    const cancel = this.options.runtime.after(STOP_TIMEOUT_MS, () => program?.signal('SIGKILL'));
    await program?.exited;
    cancel();
  }
}
