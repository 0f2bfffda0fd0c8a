import type { ItemNumber, NumberCursor } from '../../scan/index.ts';

/** Two ways to list the same stored items, in ascending order of their numbers. */
export interface FullScanWays {
  /** Lists the numbers from the index, and leaves the documents to a later `load`. */
  readonly listed: NumberCursor;
  /** Whether that `load` will find most of the documents in the cache. */
  areCached(numbers: readonly ItemNumber[]): boolean;
  /** Reads the documents above a number through a cursor of the store. */
  readAfter(number: ItemNumber): NumberCursor;
}

/**
 * Lists all stored items for a caller that loads them. A cached document is much cheaper than one from the
 * store, so the scan opens a store cursor only at the first batch with many misses, and uses it from then on.
 */
export class FullScan implements NumberCursor {
  readonly #ways: FullScanWays;
  #reading: NumberCursor | undefined;

  constructor(ways: FullScanWays) {
    this.#ways = ways;
  }

  async next(count: number): Promise<ItemNumber[]> {
    if (this.#reading === undefined) {
      const numbers = await this.#ways.listed.next(count);
      const [first] = numbers;
      if (first === undefined || this.#ways.areCached(numbers)) return numbers;
      // The store may still hold the deleted items that the index has passed.
      this.#reading = this.#ways.readAfter(first - 1);
    }
    return this.#reading.next(count);
  }

  async close(): Promise<void> {
    await this.#ways.listed.close();
    await this.#reading?.close();
  }
}
