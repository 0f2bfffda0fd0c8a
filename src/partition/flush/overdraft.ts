import type { UnfinishedCommit } from '../write/applied-position.ts';

/** One commit counts for at most this share of the flush backlog's limit. */
const COMMIT_SHARE_MAX = 1 / 2;

/**
 * The dirty bytes that backpressure ignores. One long commit can exceed the whole limit, and every writer of
 * the shard would then wait seconds for its flush. Only one commit has an overdraft at a time, so memory
 * stays bounded.
 */
export class Overdraft {
  #bytes = 0;
  #commit: UnfinishedCommit | undefined;
  #commitBytes = 0;
  #isFlushing = false;

  get bytes(): number {
    return this.#bytes;
  }

  /** Counts an item that a long commit has made dirty. */
  add(commit: UnfinishedCommit, bytes: number, dirtyBytesMax: number): void {
    if (commit !== this.#commit) {
      if (this.#bytes > 0) return;
      this.#commit = commit;
      this.#commitBytes = 0;
    }
    this.#commitBytes += bytes;
    this.#bytes = Math.max(0, this.#commitBytes - COMMIT_SHARE_MAX * dirtyBytesMax);
  }

  /** A batch has all of a commit's items, or none. */
  noteBatchTaken(): void {
    this.#isFlushing = this.#bytes > 0;
  }

  noteBatchEnded(): void {
    if (this.#isFlushing) this.#bytes = 0;
    this.#isFlushing = false;
  }
}
