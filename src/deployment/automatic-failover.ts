/**
 * Replaces an account's only write region when it is lost, where the account wants that. It never
 * moves anything back by itself.
 */

import { type Directory, servingRegions, writeRegions } from '../account/index.ts';
import type { RegionMetrics, RegionStatus } from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';
import type { Cancel, Runtime } from '../runtime/index.ts';

/** What is known of a region at one moment. */
export interface RegionHealth {
  readonly name: string;
  readonly isServing: boolean;
  /** Names of the regions that it hears. */
  readonly hears: readonly string[];
}

const LOOK_EVERY_MS = 1_000;
/** Whatever lasts no longer is no loss: a restart, a pause, a link that comes back. */
export const DETECTION_MS = 10_000;

/**
 * Whether the first of the regions is lost: it does not serve, or those others that hear each other hear
 * nothing of it. Of two regions that do not hear each other nobody can say which one is cut off. Pure.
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
   * Gives the region up, if it is still lost when its turn comes; rejects when it is not, or when nobody can
   * take its place now.
   */
  readonly replace: (region: string, isLost: () => Promise<boolean>) => Promise<void>;
  /** For the person who runs the server. */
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
    try {
      await replace(writer, async () => (await this.lostWriter()) === writer);
      const [successor] = directory.state.regions;
      logger.warn(`region ${writer} is lost and was taken offline: ${successor?.name} is the write region`);
    } catch {
      // If nobody can take its place yet, the next look finds it lost still.
    }
  }

  /** The write region, if it is lost and the account wants it replaced: both can change while one waits. */
  async lostWriter(): Promise<string | undefined> {
    const { state } = this.#options.directory;
    if (!state.automaticFailover || state.handover !== null) return undefined;
    // Roles belong to the account, so a shard of a multi-write account cannot name a write region.
    if (state.multipleWriteRegions && (writeRegions(state).length > 1 || state.shard !== undefined))
      return undefined;
    const sights = await this.#sights();
    return isWriterLost(sights) ? sights[0]?.name : undefined;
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
