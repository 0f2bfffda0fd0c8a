/**
 * The server cannot read a backup, so it cannot itself run a restore that the console or the resource
 * provider orders. It adds the order, as a *job*, to the listing that it sends to
 * `orrery backup --continuous` for each pass. That process runs the restore, and reports the outcome.
 */
import type { RestoreJob } from '../../api/protocol/index.ts';
import { SerialQueue } from '../../base/index.ts';
import { type LiveRestore, patient, restoreIntoAccount } from './live-restore.ts';
import { callsThrough } from './restore-calls.ts';
import { nameOf } from './selection.ts';

interface Options extends Omit<LiveRestore, 'order' | 'onProgress'> {
  readonly onWarning: ((message: string) => void) | undefined;
}

/** Runs the restores that the server hands to a continuous backup, one at a time, beside its passes. */
export class OrderedRestores {
  readonly #options: Options;
  readonly #turns = new SerialQueue();
  /** The server repeats a job in every listing until it has the outcome. */
  readonly #taken = new Set<string>();

  constructor(options: Options) {
    this.#options = options;
  }

  take(jobs: readonly RestoreJob[]): void {
    for (const job of jobs.filter(({ id }) => !this.#taken.has(id))) {
      this.#taken.add(job.id);
      void this.#turns.take(() => this.#run(job));
    }
  }

  /** Resolves when the restores so far have ended. */
  settled(): Promise<void> {
    return this.#turns.take(async () => undefined);
  }

  async #run(order: RestoreJob): Promise<void> {
    const { runtime, ask, onWarning } = this.#options;
    const warn = ({ message }: Error) => {
      onWarning?.(`the restore of ${nameOf(order)}: ${message}`);
      return { error: message };
    };
    const once = callsThrough(runtime, ask, nameOf(order));
    // A lost report is not repeated: the next one replaces it.
    const onProgress: LiveRestore['onProgress'] = (progress) =>
      void once('progress', { id: order.id, progress }).catch(() => undefined);
    const outcome = await restoreIntoAccount({ ...this.#options, order, onProgress }).then(
      (result) => ({ result }),
      warn,
    );
    const call = patient(runtime, once);
    await call('report', { id: order.id, ...outcome }).catch(warn);
  }
}
