/**
 * The items that queries must see otherwise than the store has them (decision 002). All queries of a
 * partition share the overlay of its dirty items, and those of a transaction also that of its staged writes.
 *
 * An overlay is a list of item versions that only grows, so a snapshot of it is a length. A write only marks
 * its key, and the next snapshot appends the newest version of each marked key. When the list has become
 * outdated or mostly garbage, the next snapshot begins a new *generation*. Open snapshots keep their own.
 */
import { assert } from '../../base/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { ItemNumber } from '../../scan/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { RangeStarts } from '../indexing/range-starts.ts';
import { MemoryPostings } from './memory-postings.ts';
import { type ItemVersion, UnstoredItem } from './unstored-item.ts';

/** Versions entered between two chances to yield: about a tenth of a millisecond. */
const VERSIONS_PER_TURN = 192;
/** The memory that a version takes besides its body, mostly for its terms. */
const VERSION_OVERHEAD_BYTES = 1_024;
/** A generation ends when its replaced versions take this much more memory than its current ones. */
const GARBAGE_BYTES_MIN = 256 << 10;

/** The first `length` versions of a generation. Read it only after `generation.enter(length)` is true. */
export interface OverlaySnapshot {
  readonly generation: Generation;
  readonly length: number;
}

export class Overlay {
  readonly #newest: ReadonlyMap<ItemKey, ItemVersion>;
  #generation: Generation | undefined;
  /** The keys that were written since the last snapshot. */
  #marked = new Set<ItemKey>();

  /** The owner of `newest` calls `mark` for each key that it sets. It may delete only unmarked keys. */
  constructor(newest: ReadonlyMap<ItemKey, ItemVersion>) {
    this.#newest = newest;
  }

  mark(key: ItemKey): void {
    if (this.#generation !== undefined) this.#marked.add(key);
  }

  /** Ends the generation. Until then it shows deleted keys in their last state, and hides their numbers. */
  reset(): void {
    this.#generation = undefined;
    if (this.#marked.size > 0) this.#marked = new Set();
  }

  /** The newest versions, which must stay readable from now on. Later writes do not change the result. */
  snapshot(indexer: Indexer): OverlaySnapshot {
    if (this.#generation?.indexer !== indexer || this.#generation.isMostlyGarbage) {
      this.reset();
      this.#generation = new Generation(indexer, [...this.#newest.values()]);
    }
    const generation = this.#generation;
    if (this.#marked.size > 0) {
      for (const key of this.#marked) {
        const version = this.#newest.get(key);
        assert(version !== undefined, 'a marked key stays until the overlay is reset');
        generation.versions.push(version);
      }
      this.#marked = new Set();
    }
    return { generation, length: generation.versions.length };
  }
}

export class Generation {
  readonly indexer: Indexer;
  readonly versions: ItemVersion[];
  /** One for each version that has been entered; undefined if that version is not visible. */
  readonly items: (UnstoredItem | undefined)[] = [];
  /** For each of them, the item that it has replaced. */
  readonly #replaced: (UnstoredItem | undefined)[] = [];
  readonly postings = new MemoryPostings(this.items, this.#replaced);
  readonly starts = new RangeStarts();
  readonly #byKey = new Map<ItemKey, UnstoredItem | undefined>();
  readonly #byNumber = new Map<ItemNumber, UnstoredItem>();
  /** For each outdated number, the position of the first version that hides it. */
  readonly #hiddenAt = new Map<ItemNumber, number>();
  #firstHiddenAt: number | undefined;
  #currentBytes = 0;
  #replacedBytes = 0;

  constructor(indexer: Indexer, versions: ItemVersion[]) {
    this.indexer = indexer;
    this.versions = versions;
  }

  get isMostlyGarbage(): boolean {
    return this.#replacedBytes > this.#currentBytes + GARBAGE_BYTES_MIN;
  }

  /** Does one turn's share of the work that a snapshot of this length needs. True if none is left. */
  enter(length: number): boolean {
    const end = Math.min(length, this.items.length + VERSIONS_PER_TURN);
    while (this.items.length < end) this.#enterNext();
    return this.items.length >= length;
  }

  #enterNext(): void {
    const position = this.items.length;
    const version = this.versions[position] as ItemVersion;
    for (const number of version.outdatedNumbers) {
      if (number === undefined || this.#hiddenAt.has(number)) continue;
      this.#hiddenAt.set(number, position);
      this.#firstHiddenAt ??= position;
    }
    const replaced = this.#byKey.get(version.key);
    this.#replaced.push(replaced);
    if (replaced !== undefined) {
      replaced.died = position;
      this.#currentBytes -= replaced.bytes + VERSION_OVERHEAD_BYTES;
      this.#replacedBytes += replaced.bytes + VERSION_OVERHEAD_BYTES;
    }
    const { visible } = version.view();
    const item = visible && new UnstoredItem(version, visible, this.indexer, position);
    this.items.push(item);
    this.#byKey.set(version.key, item);
    if (item === undefined) return;
    item.earlier = this.#byNumber.get(item.number);
    this.#byNumber.set(item.number, item);
    this.#currentBytes += item.bytes + VERSION_OVERHEAD_BYTES;
  }

  /** The item with this number in a snapshot of this length. */
  find(number: ItemNumber, length: number): UnstoredItem | undefined {
    let item = this.#byNumber.get(number);
    while (item !== undefined && item.born >= length) item = item.earlier;
    return item?.isCurrentAt(length) ? item : undefined;
  }

  /** Whether a snapshot of this length hides the number. If so, all longer ones do too. */
  hides(number: ItemNumber, length: number): boolean {
    return (this.#hiddenAt.get(number) ?? length) < length;
  }

  hidesAny(length: number): boolean {
    return (this.#firstHiddenAt ?? length) < length;
  }
}
