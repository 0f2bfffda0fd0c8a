import { type ClockSkew, joinSkews, type OnClockAhead } from '../../causality/index.ts';
import { BlobDamagedError, type BlobStore, BlobWriter, readSoleBlock } from '../../log/index.ts';

const NAME = 'clock-skews';
/** A span ends this long after its last reading, so that a lasting skew rarely needs a write. */
const SLACK_MS = 5000;

/**
 * The time spans in which this region saw clock skew. Backups copy them, so that a restore into one can warn.
 */
export class SkewHistory {
  readonly #blobs: BlobStore;
  #all: readonly ClockSkew[] = [];
  #saved = this.#all;

  constructor(blobs: BlobStore) {
    this.#blobs = blobs;
  }

  get all(): readonly ClockSkew[] {
    return this.#all;
  }

  /** A damaged history is dropped: it must not keep the region down. */
  async load(): Promise<void> {
    if ((await this.#blobs.size(NAME)) === 0) return;
    try {
      this.#all = JSON.parse((await readSoleBlock(this.#blobs, NAME)).toString());
      this.#saved = this.#all;
    } catch (error) {
      if (!(error instanceof BlobDamagedError)) throw error;
    }
  }

  readonly note: OnClockAhead = ({ nowMs, aheadMs }) => {
    const last = this.#all.at(-1);
    const fasterMs = nowMs + aheadMs;
    if (last && last.fromMs <= nowMs && fasterMs <= last.untilMs && aheadMs <= last.differenceMs) return;
    const skew = { fromMs: nowMs, untilMs: fasterMs + SLACK_MS, differenceMs: aheadMs };
    this.#all = joinSkews([...this.#all, skew]);
  };

  /** Writes the history if it has changed. One call at a time. */
  async save(): Promise<void> {
    const all = this.#all;
    if (all === this.#saved) return;
    const writer = new BlobWriter(this.#blobs, `${NAME}.new`);
    await writer.appendBlock(Buffer.from(JSON.stringify(all)));
    await writer.sync();
    await this.#blobs.rename(`${NAME}.new`, NAME);
    this.#saved = all;
  }
}
