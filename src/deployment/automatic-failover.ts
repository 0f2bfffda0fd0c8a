/**
 * Detects the loss of an account's only write region, or of a home, and replaces it if automatic or
 * per-partition failover is on. It never fails back by itself.
 */

import {
  type Directory,
  failsOverByRange,
  regionsWithHomes,
  servingRegions,
  writeRegions,
} from '../account/index.ts';
import type { RegionMetrics, RegionStatus } from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';
import type { Cancel, Runtime } from '../runtime/index.ts';

/** What is known of a region at one moment. */
export interface RegionHealth {
  readonly name: string;
  readonly isServing: boolean;
  /** The regions that it has a replication connection to. */
  readonly hears: readonly string[];
}

const LOOK_EVERY_MS = 1_000;
/** A shorter outage is not a loss: it may be a restart, a pause or a brief network fault. */
export const DETECTION_MS = 10_000;

/**
 * Whether the first region is lost: it does not serve, or other regions reach each other and none reaches it.
 * With only two regions that cannot reach each other, it is impossible to say which one is cut off.
 */
export function isWriterLost([writer, ...others]: readonly RegionHealth[]): boolean {
  if (writer === undefined || !others.some(({ isServing }) => isServing)) return false;
  if (!writer.isServing) return true;
  const hear = (one: RegionHealth, other: RegionHealth) =>
    one.hears.includes(other.name) || other.hears.includes(one.name);
  const well = others.filter(({ isServing }) => isServing);
  const together = well.filter((one) => well.some((other) => other !== one && hear(one, other)));
  return together.length > 0 && !others.some((other) => hear(writer, other));
}

export interface AutomaticFailoverOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state'>;
  readonly status: (region: string) => Promise<RegionStatus | undefined>;
  readonly metrics: (region: string) => Promise<RegionMetrics | undefined>;
  /**
   * Takes the region offline, if it is still lost once earlier changes have finished. Rejects if it is not,
   * or if no region can replace it now.
   */
  readonly replace: (region: string, isLost: () => Promise<boolean>) => Promise<void>;
  readonly logger: Logger;
}

export class AutomaticFailover {
  readonly #options: AutomaticFailoverOptions;
  #lost: { readonly name: string; readonly sinceMs: number } | undefined;
  #cancel: Cancel = () => undefined;
  #isStopped = false;

  constructor(options: AutomaticFailoverOptions) {
    this.#options = options;
  }

  start(): void {
    this.#cancel = this.#options.runtime.after(LOOK_EVERY_MS, () => {
      void this.#look().finally(() => {
        if (!this.#isStopped) this.start();
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  async #look(): Promise<void> {
    const { runtime, directory, replace, logger } = this.#options;
    const writer = await this.lostWriter();
    if (writer === undefined) {
      this.#lost = undefined;
      return;
    }
    const nowMs = runtime.monotonicMs();
    if (this.#lost?.name !== writer) this.#lost = { name: writer, sinceMs: nowMs };
    if (nowMs - this.#lost.sinceMs < DETECTION_MS || this.#isStopped) return;
    const duty = writeRegions(directory.state).length > 1 ? 'has its homes' : 'is the write region';
    try {
      await replace(writer, async () => (await this.lostWriter()) === writer);
      const [successor] = directory.state.regions;
      logger.warn(`region ${writer} is lost and was taken offline: ${successor?.name} ${duty}`);
    } catch {
      // If no region can replace it yet, the next check tries again.
    }
  }

  /**
   * A lost region that some writes cannot do without, if automatic failover is on. Check again after a
   * wait: both can change.
   */
  async lostWriter(): Promise<string | undefined> {
    const { state } = this.#options.directory;
    if (!(state.automaticFailover || failsOverByRange(state)) || state.handover !== null) return undefined;
    const hasOneWriter = writeRegions(state).length <= 1;
    // Roles belong to the account, so a shard of a multi-write account cannot name a write region.
    if (hasOneWriter && state.multipleWriteRegions && state.shard !== undefined) return undefined;
    const needed = hasOneWriter ? new Set([state.regions[0]?.name]) : regionsWithHomes(state);
    if (needed.size === 0) return undefined;
    const sights = await this.#sights();
    const isLost = (one: RegionHealth) => isWriterLost([one, ...sights.filter((other) => other !== one)]);
    return sights.find((one) => needed.has(one.name) && isLost(one))?.name;
  }

  #sights(): Promise<RegionHealth[]> {
    const { directory, status, metrics } = this.#options;
    return Promise.all(
      servingRegions(directory.state).map(async ({ name }): Promise<RegionHealth> => {
        const [told, counted] = await Promise.all([status(name), metrics(name)]);
        const heard = counted?.peers.filter(({ isConnected }) => isConnected) ?? [];
        return { name, isServing: told?.isServing === true, hears: heard.map(({ region }) => region) };
      }),
    );
  }
}
