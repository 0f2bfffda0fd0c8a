import type { AppliedPosition, UnfinishedCommit } from '../state/applied-position.ts';

/** One commit counts for at most this share of the flush backlog's limit. That bounds their number too. */
const COMMIT_SHARE_MAX = 1 / 3;
/** This much is flushed quickly, and always counts. So writers still wait under a small limit. */
const COUNTED_BYTES_MIN = 8 << 20;

type Applying = Pick<AppliedPosition, 'lsn' | 'longCommit'>;

/**
 * The dirty bytes that backpressure ignores. One commit of many items can exceed the whole limit, and every
 * writer of the shard would then wait seconds for its flush.
 */
export class Overdraft {
  #waitingBytes = 0;
  #flushingBytes = 0;
  /** The bytes of each long commit so far. Their steps interleave. */
  readonly #longCommits = new WeakMap<UnfinishedCommit, number>();
  /** The last entry that was applied in one step, and its bytes. */
  #applied: Applying | undefined;
  #lsn = 0;
  #entryBytes = 0;

  get bytes(): number {
    return this.#waitingBytes + this.#flushingBytes;
  }

  /** Counts an item that the partition's present commit has made dirty. */
  add(applied: Applying, bytes: number, dirtyBytesMax: () => number): void {
    const commitBytes = this.#addToCommit(applied, bytes);
    if (commitBytes > COUNTED_BYTES_MIN && commitBytes > COMMIT_SHARE_MAX * dirtyBytesMax())
      this.#waitingBytes += bytes;
  }

  /** Returns the commit's bytes before this item. */
  #addToCommit(applied: Applying, bytes: number): number {
    const { longCommit, lsn } = applied;
    if (longCommit !== undefined) {
      const before = this.#longCommits.get(longCommit) ?? 0;
      this.#longCommits.set(longCommit, before + bytes);
      return before;
    }
    const before = applied === this.#applied && lsn === this.#lsn ? this.#entryBytes : 0;
    this.#applied = applied;
    this.#lsn = lsn;
    this.#entryBytes = before + bytes;
    return before;
  }

  noteBatchTaken(): void {
    this.#flushingBytes = this.#waitingBytes;
    this.#waitingBytes = 0;
    // Garbage collection makes items dirty without a new LSN.
    this.#entryBytes = 0;
  }

  noteBatchEnded(): void {
    this.#flushingBytes = 0;
  }
}
