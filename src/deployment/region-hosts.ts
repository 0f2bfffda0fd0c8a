import type { RegionStatus } from '../api/management/index.ts';

/** Controls the regions, wherever they run. */
export interface RegionHosts {
  /** Undefined for a region that is down or does not answer. */
  status(region: string): Promise<RegionStatus | undefined>;
  /** Deletes the files of an earlier region of that name. */
  clear(region: string): Promise<void>;
  /**
   * Starts the region unless it is running, and admits it once it has caught up. Resolves early if that takes
   * long.
   */
  join(region: string): Promise<void>;
  /** Resolves when the region has applied the account's current state, or can no longer act. */
  fence(region: string): Promise<void>;
  /** Stops the region and deletes its data. Its clients are told to switch to other regions. */
  dismiss(region: string): Promise<void>;
  /** True if no node of the region has ever opened a log, so that it has no write to lose. */
  isUnused?(region: string): boolean;
}
