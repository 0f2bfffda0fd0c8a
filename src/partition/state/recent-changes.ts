/**
 * The latest changes of a partition's visible items, by which a cache outside the engine stays current.
 * Unlike the log, they include what merges and unique keys do. Nothing is kept until a reader asks, or after
 * all readers have fallen too far behind.
 */
import { asBuffer } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';

const LENGTH_MAX = 1 << 20;

/** An item's JSON text before and after a change. Empty where the item did not exist. */
export type ItemChange = readonly [before: string, after: string];

const textOf = (put: StoredPut | undefined): string => (put ? asBuffer(put.body).toString() : '');

export class RecentChanges {
  /** The number of changes since the partition was opened. */
  count = 0;
  /** The last changes up to `count`. */
  #kept: ItemChange[] | undefined;
  #length = 0;
  #askedCount = 0;

  note(old: StoredPut | undefined, now: StoredPut | undefined): void {
    if (old === now) return;
    this.count++;
    const kept = this.#kept;
    if (kept === undefined) return;
    const [before, after] = [textOf(old), textOf(now)];
    // Garbage collection replaces versions by equal ones.
    if (before === after) {
      this.count--;
      return;
    }
    kept.push([before, after]);
    this.#length += before.length + after.length;
    while (this.#length > LENGTH_MAX)
      for (const text of kept.shift() as ItemChange) this.#length -= text.length;
    if (kept.length >= this.count - this.#askedCount) return;
    this.#kept = undefined;
    this.#length = 0;
  }

  /** The changes after the first `count`, oldest first. Empty unless all of them are still kept. */
  after(count: number): ItemChange[] {
    this.#kept ??= [];
    this.#askedCount = this.count;
    const start = this.#kept.length - (this.count - count);
    return start < 0 ? [] : this.#kept.slice(start);
  }
}
