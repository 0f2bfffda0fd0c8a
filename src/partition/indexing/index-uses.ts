/** Counts the snapshots that have read each index of a partition since it was opened. */

/** Queries can name any number of paths. Those beyond this many are counted together, under ''. */
const PATHS_MAX = 2048;

export class IndexUses {
  /** By the index's path id, in Latin-1. */
  readonly counts = new Map<string, number>();

  add(pathId: string): void {
    const key = this.counts.size < PATHS_MAX || this.counts.has(pathId) ? pathId : '';
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }
}
