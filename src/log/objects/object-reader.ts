import { WeightedCache } from '../../base/index.ts';
import { getRange, type ObjectStore } from './object-store.ts';

const WINDOW_BYTES = 2 << 20;
const CACHE_BYTES = 48 << 20;
const ENTRY_BYTES = 256;

/** Reads immutable objects through a cache. It reads ahead, because `readBlock` asks for 8 bytes first. */
export class ObjectReader {
  readonly #store: ObjectStore;
  readonly #cache = new WeightedCache<string, Promise<unknown>>(CACHE_BYTES);

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  /** At least one byte from `offset` on, and at most `length`. @throws ObjectStoreError */
  async read(key: string, sizeBytes: number, offset: number, length: number): Promise<Buffer> {
    const start = offset - (offset % WINDOW_BYTES);
    const window = this.#window(key, sizeBytes, start);
    if (start + WINDOW_BYTES < sizeBytes) void this.#window(key, sizeBytes, start + WINDOW_BYTES);
    return (await window).subarray(offset - start, offset - start + length);
  }

  /** Calls `load` unless its result is cached or on its way. A failure is not cached. */
  cached<T>(name: string, weightBytes: number, load: () => Promise<T>): Promise<T> {
    const known = this.#cache.get(name);
    if (known !== undefined) return known as Promise<T>;
    const loading = load();
    this.#cache.set(name, loading, weightBytes + ENTRY_BYTES);
    loading.catch(() => this.#cache.delete(name));
    return loading;
  }

  #window(key: string, sizeBytes: number, start: number): Promise<Buffer> {
    const stop = Math.min(start + WINDOW_BYTES, sizeBytes);
    return this.cached(`${key} ${start} ${stop}`, stop - start, () =>
      getRange(this.#store, key, { start, stop }),
    );
  }
}
