import { BloomFilter } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Store, StoreFailedError } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { boundKey, keyText, kindEnd } from '../codec/store-key.ts';

const MISSES_MIN = 16;
/** Reading so many keys in a row costs about what one look in vain does. */
const KEYS_PER_MISS = 4;
const KEYS_MIN = 1_024;
/** Bounds the memory of a filter. */
const KEYS_MAX = 4_000_000;
/** A filter of so many times the items that there are consists of what was deleted. */
const STALE_FACTOR = 4;
const KEYS_AT_ONCE = 256;

export interface StoredKeysOptions {
  readonly store: Store;
  readonly number: PartitionNumber;
  /** About how many keys the store has of the partition. */
  readonly count: () => number;
}

/**
 * Which items the store surely lacks. Each create asks for one that is not there, in every region, and the
 * store has to look at all its levels to say so. Once that has cost as much as reading all keys would, they
 * are read into a filter, in the background. Partitions that are only read, or hardly written, have none.
 */
export class StoredKeys {
  readonly #options: StoredKeysOptions;
  #filter: BloomFilter | undefined;
  /** Whether the filter has all keys. */
  #isComplete = false;
  #misses = 0;
  #isClosed = false;

  constructor(options: StoredKeysOptions) {
    this.#options = options;
  }

  /** False when only the store can tell. */
  lacks(key: ItemKey): boolean {
    return this.#isComplete && this.#filter?.mayHave(key) === false;
  }

  /** The store has got the item. To be told before anybody asks `lacks` of it. */
  add(key: ItemKey): void {
    const filter = this.#filter;
    if (filter === undefined) return;
    filter.add(key);
    if (filter.size > Math.min(KEYS_MAX, KEYS_MIN + STALE_FACTOR * this.#options.count())) this.#forget();
  }

  /** The store was asked for an item that it does not have. */
  noteMiss(): void {
    if (this.#filter !== undefined || this.#isClosed) return;
    const count = this.#options.count();
    if (++this.#misses < MISSES_MIN + count / KEYS_PER_MISS || count > KEYS_MAX / 2) return;
    this.#filter = new BloomFilter(KEYS_MIN + count);
    this.#fill(this.#filter).catch((error: unknown) => {
      // Whoever reads or writes next finds that out too; the filter stays incomplete.
      if (!(error instanceof StoreFailedError)) throw error;
    });
  }

  /** Lets go of the store. */
  close(): void {
    this.#isClosed = true;
    this.#forget();
  }

  #forget(): void {
    this.#filter = undefined;
    this.#isComplete = false;
    this.#misses = 0;
  }

  /** What comes into the store after this snapshot comes by `add`. */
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
