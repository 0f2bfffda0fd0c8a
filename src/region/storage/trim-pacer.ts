import { admissionMs, PacedGate, type Runtime } from '../../runtime/index.ts';

/** After pacing for this long, writers have been admitted half of the quota's second half. */
const PACE_MS = 10_000;

export interface TrimPacerOptions {
  readonly runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  /** Called once the log has grown by a quarter of the quota since the last pass began. */
  readonly onDue: () => void;
  /**
   * True while writers must not be paced: a pass may depend on their writes, or on slow work such as seeding.
   */
  readonly isExempt: () => boolean;
  /** The size of the shard's items. */
  readonly itemBytes: () => number;
}

/**
 * Slows writers when they outrun checkpoints (decision 142).
 *
 * A *storage pass* is one cycle of checkpoints, trims and compaction, and the log may grow by a quota from
 * the end of one pass to the end of the next. The first half of the quota is admitted without delay. The
 * second half is admitted at a falling rate, so that a long pass slows writers without stopping them. Every
 * pass renews the quota, even if it freed nothing, so writers never wait for a region or backup that holds
 * the log. Growth of the items themselves is live data, and does not count.
 */
export class TrimPacer {
  readonly #options: TrimPacerOptions;
  #quotaBytes: number;
  #usedBytes = 0;
  /** The size of the items up to which their growth is accounted for. Unknown before the first pass. */
  #itemBytes: number | undefined;
  #bytesUntilDue: number;
  #pacedSinceMs: number | undefined;
  readonly #gate: PacedGate;

  constructor(options: TrimPacerOptions, quotaBytes: number) {
    this.#options = options;
    this.#gate = new PacedGate(options.runtime, () => this.#delayMs());
    this.#quotaBytes = quotaBytes;
    this.#bytesUntilDue = quotaBytes / 4;
  }

  get isDue(): boolean {
    return this.#bytesUntilDue <= 0;
  }

  readonly noteAppend = (bytes: number): void => {
    const wasDue = this.isDue;
    this.#usedBytes += bytes;
    this.#bytesUntilDue -= bytes;
    if (!wasDue && this.isDue) this.#options.onDue();
  };

  beginPass(quotaBytes: number): void {
    this.#quotaBytes = quotaBytes;
    this.#bytesUntilDue = quotaBytes / 4;
    this.#itemBytes ??= this.#options.itemBytes();
  }

  /** Renews the quota, and lets every waiting writer go on. */
  endPass(): void {
    this.#usedBytes = 0;
    this.#itemBytes = this.#options.itemBytes();
    this.#pacedSinceMs = undefined;
    this.#gate.release();
  }

  /** Resolves when the log may take another write; undefined when it may now. */
  readonly backpressure = (): Promise<void> | undefined =>
    2 * this.#usedBytes <= this.#quotaBytes ? undefined : this.#gate.wait();

  #delayMs(): number {
    const { runtime, isExempt } = this.#options;
    if (isExempt()) return 0;
    this.#deductGrowth();
    const share = (2 * this.#usedBytes) / this.#quotaBytes - 1;
    if (share <= 0) return 0;
    this.#pacedSinceMs ??= runtime.monotonicMs();
    return this.#pacedSinceMs + admissionMs(share, PACE_MS) - runtime.monotonicMs();
  }

  #deductGrowth(): void {
    const itemBytes = this.#options.itemBytes();
    if (this.#itemBytes === undefined || itemBytes <= this.#itemBytes) return;
    // A split or a move adds items without log, which must not build up credit.
    this.#usedBytes = Math.max(0, this.#usedBytes - (itemBytes - this.#itemBytes));
    this.#itemBytes = itemBytes;
  }
}
