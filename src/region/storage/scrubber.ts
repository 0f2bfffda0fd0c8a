/**
 * Reads every file of a shard at its start and then daily: the log, the checkpoints and the store. Each is
 * repaired from the others, which works only if damage is found before a second copy has it too.
 */
import type { FileLog, LogDamagedError } from '../../log/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

/** The pause between the end of one round and the beginning of the next. */
const EVERY_MS = 24 * 60 * 60 * 1000;
/** 4 MiB a second, so that other I/O is hardly affected. The log paces itself at the same rate. */
const BYTES_PER_MS = 4096;

/** Verifies its files once, and starts the repair of damaged ones. It ends when `pace` gives false. */
interface Scrubbed {
  scrub(pace: (bytes: number) => Promise<boolean>): Promise<void>;
}

export interface ScrubberOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  /** Undefined where another node scrubs it. So are the checkpoints. */
  readonly log?: Pick<FileLog, 'scrub'>;
  /** Called for each damaged segment, in every round. */
  readonly onLogDamage?: (damage: LogDamagedError) => void;
  readonly checkpoints?: Scrubbed | undefined;
  readonly store: Scrubbed | undefined;
  /** Gets an error that says nothing about the files, such as an outage of the place that holds them. */
  readonly onError: (error: unknown) => void;
}

export class Scrubber {
  readonly #options: ScrubberOptions;
  #damagedSegments = 0;
  #isStopped = false;
  #endPause: Cancel = () => undefined;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    void this.#run();
  }

  /** In how many segments of the log the last round found damage. */
  get damagedSegments(): number {
    return this.#damagedSegments;
  }

  /** Call it before the log or the store closes. */
  stop(): void {
    this.#isStopped = true;
    this.#endPause();
  }

  async #run(): Promise<void> {
    const { checkpoints, store, onError } = this.#options;
    const pace = (bytes: number) => this.#pause(bytes / BYTES_PER_MS);
    const parts = [() => this.#scrubLog(), () => checkpoints?.scrub(pace), () => store?.scrub(pace)];
    do {
      for (const part of parts)
        if (!this.#isStopped) await part()?.catch((error: unknown) => this.#isStopped || onError(error));
    } while (await this.#pause(EVERY_MS));
  }

  async #scrubLog(): Promise<void> {
    const { log, onLogDamage } = this.#options;
    const damages = (await log?.scrub()) ?? [];
    if (this.#isStopped) return;
    this.#damagedSegments = damages.length;
    for (const damage of damages) onLogDamage?.(damage);
  }

  /** False once the scrubber is stopped. */
  async #pause(ms: number): Promise<boolean> {
    if (this.#isStopped) return false;
    await new Promise<void>((resolve) => {
      const cancel = this.#options.runtime.after(ms, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
    return !this.#isStopped;
  }
}
