import { BloomFilter } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { DamagedRangeError, type Store, StoreFailedError } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { boundKey, keyText, kindEnd } from '../codec/store-key.ts';

const MISSES_MIN = 16;
/** Scanning this many keys costs about as much as one lookup that misses. */
const KEYS_PER_MISS = 4;
const KEYS_MIN = 1_024;
/** Bounds the memory of a filter. */
const KEYS_MAX = 4_000_000;
/** A filter with this many times more keys than there are items mostly holds deleted keys, and is dropped. */
const STALE_FACTOR = 4;
const KEYS_AT_ONCE = 256;
/** A create looks up its key three times, and a batch has up to 100 creates. */
const RECENT_MISSES = 512;

export interface StoredKeysOptions {
  readonly store: Store;
  readonly number: PartitionNumber;
  /** The approximate number of the partition's item keys in the store. */
  readonly count: () => number;
}

/**
 * A Bloom filter of a partition's stored item keys. In every region, each create looks up a key that does not
 * exist, and the store must search all its runs to say so. Once such misses have cost as much as a scan of
 * all keys would, the filter is built in the background. A partition with few misses has no filter.
 */
export class StoredKeys {
  readonly #options: StoredKeysOptions;
  #filter: BloomFilter | undefined;
  /** Whether the filter has all keys. */
  #isComplete = false;
  #misses = 0;
  /** Serves a partition that is too large for a filter. */
  readonly #recentMisses = new Set<ItemKey>();
  #isClosed = false;

  constructor(options: StoredKeysOptions) {
    this.#options = options;
  }

  /** True if the store certainly lacks the item; false if only the store can tell. */
  lacks(key: ItemKey): boolean {
    return this.#isComplete
      ? this.#filter?.mayHave(key) === false
      : this.#recentMisses.size > 0 && this.#recentMisses.has(key);
  }

  /** Records that the store now has the item. Call it before `lacks` is asked about that key. */
  add(key: ItemKey): void {
    this.#recentMisses.delete(key);
    const filter = this.#filter;
    if (filter === undefined) return;
    filter.add(key);
    if (filter.size > Math.min(KEYS_MAX, KEYS_MIN + STALE_FACTOR * this.#options.count())) this.#forget();
  }

  /** Counts a store lookup that found nothing. */
  noteMiss(key: ItemKey): void {
    if (this.#filter !== undefined || this.#isClosed) return;
    const count = this.#options.count();
    if (count > KEYS_MAX / 2) {
      if (this.#recentMisses.size >= RECENT_MISSES) this.#recentMisses.clear();
      this.#recentMisses.add(key);
      return;
    }
    if (++this.#misses < MISSES_MIN + count / KEYS_PER_MISS) return;
    this.#filter = new BloomFilter(KEYS_MIN + count);
    this.#fill(this.#filter).catch((error: unknown) => {
      // The next read or write meets the store's failure too. The filter stays incomplete.
      if (!(error instanceof StoreFailedError || error instanceof DamagedRangeError)) throw error;
    });
  }

  /** Stops any scan of the store, and drops the filter. */
  close(): void {
    this.#isClosed = true;
    this.#forget();
  }

  #forget(): void {
    this.#filter = undefined;
    this.#isComplete = false;
    this.#misses = 0;
  }

  /** Scans the keys of a snapshot. Keys that are stored after the snapshot arrive through `add`. */
  async #fill(filter: BloomFilter): Promise<void> {
    const { store, number } = this.#options;
    const snapshot = store.snapshot();
    const cursor = snapshot.scan({ from: boundKey(number, 'k'), to: kindEnd(number, 'k') });
    try {
      while (!this.#isComplete) {
        const pairs = await cursor.next(KEYS_AT_ONCE);
        if (this.#filter !== filter) return;
        for (const [key] of pairs) filter.add(keyText(key));
        this.#isComplete = pairs.length < KEYS_AT_ONCE;
      }
    } finally {
      await cursor.close();
      await snapshot.close();
    }
  }
}
