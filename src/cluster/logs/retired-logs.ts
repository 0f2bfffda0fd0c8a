import type { AccountState } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import { type EraseOptions, eraseRetired } from './erase-origin.ts';

const RETRY_MS = 10_000;

/** Erases the logs of retired shards in the background, so that a database that is down delays no shard. */
export class RetiredLogs {
  readonly #options: EraseOptions;
  readonly #report: (error: unknown) => void;
  #erasedCount = 0;
  #dueMs = Number.NEGATIVE_INFINITY;
  #erasing: Promise<void> | undefined;

  constructor(options: EraseOptions, report: (error: unknown) => void) {
    this.#options = options;
    this.#report = report;
  }

  /** Call it only while the node has none of the account's retired shards open. */
  sweep(account: AccountState, origin: Origin): void {
    const { runtime } = this.#options.shared;
    const count = account.retiredShards?.length ?? 0;
    if (count === this.#erasedCount || this.#erasing !== undefined) return;
    if (runtime.monotonicMs() < this.#dueMs) return;
    const erase = async (): Promise<void> => {
      await eraseRetired(this.#options, account, origin);
      this.#erasedCount = count;
    };
    this.#erasing = erase()
      .catch((error: unknown) => {
        this.#dueMs = runtime.monotonicMs() + RETRY_MS;
        if (!this.#options.isStopped()) this.#report(error);
      })
      .finally(() => {
        this.#erasing = undefined;
      });
  }

  /** Resolves when no log is being erased. */
  async settled(): Promise<void> {
    await this.#erasing;
  }
}
