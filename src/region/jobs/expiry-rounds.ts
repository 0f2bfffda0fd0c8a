import { type Directory, sealingMove, servingRegions, takesWrites } from '../../account/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

/**
 * The pause between rounds, by which an item may outlive its TTL. A round reads the store once per partition.
 */
const PAUSE_MS = 200;

export interface ExpiryRoundsOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Directory;
  readonly region: string;
  readonly host: Pick<PartitionHost, 'endDue'>;
  /** Whether the region has every acknowledged write. */
  readonly isAdmitted: () => boolean;
  /** See PeerClocks. */
  readonly isClockConfirmed: () => boolean;
  readonly onFailed: (reason: unknown) => void;
}

/**
 * At Strong, an item expires only by a log entry (decision 053). The write region appends those periodically.
 */
export class ExpiryRounds {
  readonly #options: ExpiryRoundsOptions;
  /** Set while a round is scheduled or running; undefined at other consistency levels. */
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(options: ExpiryRoundsOptions) {
    this.#options = options;
  }

  /**
   * Schedules a round if one is needed. Call it when the region opens, and when the consistency level
   * changes.
   */
  look(): void {
    if (this.#cancel !== undefined || !this.#isWanted) return;
    const { runtime, onFailed } = this.#options;
    this.#cancel = runtime.after(PAUSE_MS, () => {
      this.#round().catch((error: unknown) => {
        if (!this.#isStopped) onFailed(error);
      });
    });
  }

  async #round(): Promise<void> {
    try {
      if (this.#mayEnd()) await this.#options.host.endDue(() => this.#mayEnd());
    } finally {
      this.#cancel = undefined;
      this.look();
    }
  }

  get #isWanted(): boolean {
    return !this.#isStopped && this.#options.directory.state.consistency.level === 'Strong';
  }

  #mayEnd(): boolean {
    const { directory, region, isAdmitted, isClockConfirmed } = this.#options;
    if (!this.#isWanted || !isAdmitted() || !takesWrites(directory.state, region)) return false;
    if (sealingMove(directory.state) !== undefined) return false;
    // The only serving region has no peer to confirm its clock, so its items would otherwise never expire.
    return isClockConfirmed() || servingRegions(directory.state).length === 1;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
