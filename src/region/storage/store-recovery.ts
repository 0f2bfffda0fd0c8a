import type { Logger } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { clearViews, ViewsForgetfulError } from '../../partition/index.ts';
import { damageMessage, isDiskFull, type Runtime, sleep } from '../../runtime/index.ts';
import { DamagedRangeError, isShortage, type Store, StoreFailedError } from '../../store/index.ts';
import { SeedsReadyError } from './seeder.ts';

interface StoreRecoveryOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly region: string;
  readonly setStoreAside: () => Promise<string[]>;
  readonly openStore: () => Promise<Store>;
}

/**
 * How to open a store. `reopen` keeps it. `retry` keeps it unless it has failed twice within a minute, and
 * then sets it aside. `rebuild` names a partition to clear, whose checkpoint and log were just verified.
 */
export type StoreRemedy = 'reopen' | 'retry' | { readonly rebuild: PartitionNumber };

/** The next step after a store was set aside. */
export const REBUILDING = 'Rebuilding the store from the checkpoints and the log';

const REPEATED_FAILURE_MS = 60_000;
const SHORT_ATTEMPTS = 8;
const SHORT_PAUSE_MS_MAX = 1000;

/** Decides whether a region's failed store is reopened or rebuilt from the log, and opens it accordingly. */
export class StoreRecovery {
  readonly #options: StoreRecoveryOptions;
  #failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: StoreRecoveryOptions) {
    this.#options = options;
  }

  /** Logs a running region's failure. It is `fatal` if the store is not the cause, as with a failed log. */
  diagnose(reason: unknown): StoreRemedy | 'await room' | 'fatal' {
    const { logger, region } = this.#options;
    if (reason instanceof StoreFailedError && isDiskFull(reason)) return 'await room';
    if (reason instanceof SeedsReadyError) return 'reopen';
    if (reason instanceof ViewsForgetfulError) {
      logger.error(`region ${region}: ${reason.message}; rebuilding that partition from the log`);
      return { rebuild: reason.partition };
    }
    logger.error(`region ${region} failed: ${stackOf(reason)}`);
    if (reason instanceof DamagedRangeError) return 'retry';
    if (!(reason instanceof StoreFailedError)) return 'fatal';
    return isShortage(reason) ? 'reopen' : 'retry';
  }

  /** Gives `use` the store, and an empty one if the first fails. A failing `use` must close it. */
  async open<T>(remedy: StoreRemedy, use: (store: Store) => Promise<T>): Promise<T> {
    const { openStore } = this.#options;
    if (remedy === 'retry' && this.#hasFailedTwice()) await this.#setAside('it has failed twice');
    try {
      const store = await openStore();
      if (typeof remedy === 'object')
        await clearViews(store, remedy.rebuild).catch(async (error: unknown) => {
          await store.close();
          throw error;
        });
      return await use(store);
    } catch (error) {
      if (!(error instanceof StoreFailedError) || isShortage(error)) throw error;
      await this.#setAside(error.message);
      return use(await openStore());
    }
  }

  async #setAside(reason: string): Promise<void> {
    const { logger, region, setStoreAside } = this.#options;
    const finding = `region ${region}: the store cannot be used: ${reason}`;
    logger.warn(damageMessage(finding, await setStoreAside(), REBUILDING));
  }

  /**
   * Retries an opening that runs out of space. Stores that open together compete for the disk reserve, and
   * each that succeeds frees the space that it took.
   */
  async whileShort(open: () => Promise<void>): Promise<void> {
    const { runtime } = this.#options;
    for (let attempt = 1; ; attempt++) {
      try {
        return await open();
      } catch (error) {
        if (!isDiskFull(error) || attempt === SHORT_ATTEMPTS) throw error;
        await sleep(runtime, SHORT_PAUSE_MS_MAX * runtime.random());
      }
    }
  }

  #hasFailedTwice(): boolean {
    const previousMs = this.#failedAtMs;
    this.#failedAtMs = this.#options.runtime.monotonicMs();
    return this.#failedAtMs - previousMs < REPEATED_FAILURE_MS;
  }
}

/** An error as the log shows it. */
export function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
