import type { Logger } from '../../base/index.ts';
import { ViewsForgetfulError } from '../../partition/index.ts';
import { isDiskFull, type Runtime, sleep } from '../../runtime/index.ts';
import { isShortage, type Store, StoreDamagedError, StoreFailedError } from '../../store/index.ts';
import { SeedsReadyError } from './seeder.ts';

interface StoreRecoveryOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly region: string;
  readonly destroyStore: () => Promise<void>;
  readonly openStore: () => Promise<Store>;
}

/**
 * How to open a store. `reopen` keeps it and `rebuild` deletes it first. `retry` keeps it unless it has
 * failed twice within a minute.
 */
export type StoreRemedy = 'reopen' | 'retry' | 'rebuild';

const REPEATED_FAILURE_MS = 60_000;
const SHORT_ATTEMPTS = 8;
const SHORT_PAUSE_MS_MAX = 1000;

/** Decides whether a region's failed store is reopened or rebuilt from the log, and opens it accordingly. */
export class StoreRecovery {
  readonly #options: StoreRecoveryOptions;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #isRebuildDue = false;

  constructor(options: StoreRecoveryOptions) {
    this.#options = options;
  }

  /** Logs a running region's failure. It is `fatal` if the store is not the cause, as with a failed log. */
  diagnose(reason: unknown): StoreRemedy | 'await room' | 'fatal' {
    const { logger, region } = this.#options;
    if (reason instanceof StoreFailedError && isDiskFull(reason)) return 'await room';
    if (reason instanceof SeedsReadyError) return 'reopen';
    if (reason instanceof ViewsForgetfulError || reason instanceof StoreDamagedError) {
      // Every request and job that was using the store reports the same damage.
      if (!this.#isRebuildDue)
        logger.error(`region ${region}: ${reason.message}; rebuilding the store from the log`);
      this.#isRebuildDue = true;
      return 'rebuild';
    }
    logger.error(`region ${region} failed: ${stackOf(reason)}`);
    if (!(reason instanceof StoreFailedError)) return 'fatal';
    return isShortage(reason) ? 'reopen' : 'retry';
  }

  /** Gives `use` the store, and an empty one if the first is damaged. A failing `use` must close it. */
  async open<T>(remedy: StoreRemedy, use: (store: Store) => Promise<T>): Promise<T> {
    const { logger, region, destroyStore, openStore } = this.#options;
    if (this.#mustRebuild(remedy)) await destroyStore();
    this.#isRebuildDue = false;
    try {
      return await use(await openStore());
    } catch (error) {
      if (!(error instanceof StoreFailedError) || isShortage(error)) throw error;
      logger.warn(`region ${region}: the store is damaged (${error.message}); rebuilding it from the log`);
      await destroyStore();
      return use(await openStore());
    }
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

  #mustRebuild(remedy: StoreRemedy): boolean {
    if (remedy === 'reopen') return false;
    const previousMs = this.#failedAtMs;
    this.#failedAtMs = this.#options.runtime.monotonicMs();
    return remedy === 'rebuild' || this.#failedAtMs - previousMs < REPEATED_FAILURE_MS;
  }
}

/** An error as the log shows it. */
export function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
