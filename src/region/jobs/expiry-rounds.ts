import { type Directory, sealingMove, servingRegions, takesWrites } from '../../account/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

/** So much longer than its time an item may live. Each round asks the store once for each partition. */
const PAUSE_MS = 200;

export interface ExpiryRoundsOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Directory;
  readonly region: string;
  readonly host: Pick<PartitionHost, 'endDue'>;
  /** Whether the region has all that was answered. */
  readonly isAdmitted: () => boolean;
  /** See PeerClocks. */
  readonly isClockConfirmed: () => boolean;
  readonly onFailed: (reason: unknown) => void;
}

/** At Strong items end by entries alone (decision 053). The write region makes them, as their times come. */
export class ExpiryRounds {
  readonly #options: ExpiryRoundsOptions;
  /** Of the round that is next or under way; undefined at other levels. */
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(options: ExpiryRoundsOptions) {
    this.#options = options;
  }

  /** To be called when the region is open, and when the level has changed. */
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
    if (this.#mayEnd()) await this.#options.host.endDue(() => this.#mayEnd());
    this.#cancel = undefined;
    this.look();
  }

  get #isWanted(): boolean {
    return !this.#isStopped && this.#options.directory.state.consistency.level === 'Strong';
  }

  #mayEnd(): boolean {
    const { directory, region, isAdmitted, isClockConfirmed } = this.#options;
    if (!this.#isWanted || !isAdmitted() || !takesWrites(directory.state, region)) return false;
    if (sealingMove(directory.state) !== undefined) return false;
    // One that is left alone has no other clock to wait for, and its items would live for ever.
    return isClockConfirmed() || servingRegions(directory.state).length === 1;
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
