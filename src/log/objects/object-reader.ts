import { memoryCap, WeightedCache } from '../../base/index.ts';
import { type ByteRange, getRange, type ObjectStore } from './object-store.ts';

/**
 * The sizes of ranged reads, largest first. Stores keep an object in parts of about 8 MiB, and SeaweedFS
 * decompresses a whole part for any range of it.
 */
const WINDOW_BYTES = [8 << 20, 4 << 20, 2 << 20, 1 << 20] as const;
const LEAST_BYTES = WINDOW_BYTES[3];
/** The windows that one reader occupies: its current one, the next, and the end of its previous object. */
const WINDOWS_PER_READER = 3;
/** An object counts as abandoned after this many reads of other objects. */
const ABANDONED_READS = 256;
const ENTRY_BYTES = 256;

interface Window extends ByteRange {
  readonly bytes: Promise<Buffer>;
}

/** Reads immutable objects through a cache. It reads ahead, in smaller windows for more readers. */
export class ObjectReader {
  readonly #store: ObjectStore;
  readonly #cache = new WeightedCache<string, Promise<unknown>>(memoryCap('objectCache'));
  /** The objects that are partly read, each with the number of its last read. Oldest first. */
  readonly #unfinished = new Map<string, number>();
  #reads = 0;

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  /** At least one byte from `offset` on, and at most `length`. @throws ObjectStoreError */
  async read(key: string, sizeBytes: number, offset: number, length: number): Promise<Buffer> {
    this.#noteRead(key, offset + length >= sizeBytes);
    const { start, stop, bytes } = this.#window(key, sizeBytes, offset);
    if (2 * (offset + length) >= start + stop) {
      // Evict the previous window now, so that it cannot push out one that another reader still needs.
      if (start > 0) for (const size of WINDOW_BYTES) this.#cache.delete(nameOf(key, start - size, start));
      if (stop < sizeBytes) this.#window(key, sizeBytes, stop);
    }
    return (await bytes).subarray(offset - start, offset - start + length);
  }

  /** Calls `load` unless its result is cached or pending. A failure is not cached. */
  cached<T>(name: string, weightBytes: number, load: () => Promise<T>): Promise<T> {
    const known = this.#cache.get(name);
    if (known !== undefined) return known as Promise<T>;
    const loading = load();
    this.#cache.set(name, loading, weightBytes + ENTRY_BYTES);
    loading.catch(() => this.#cache.delete(name));
    return loading;
  }

  #noteRead(key: string, isLast: boolean): void {
    this.#unfinished.delete(key);
    this.#reads += 1;
    if (!isLast) this.#unfinished.set(key, this.#reads);
    for (const [other, read] of this.#unfinished) {
      if (this.#reads - read < ABANDONED_READS) break;
      this.#unfinished.delete(other);
    }
  }

  /** The cached window that has `offset`, or a new one. A window begins at a multiple of its size. */
  #window(key: string, sizeBytes: number, offset: number): Window {
    const rangeOf = (size: number): [start: number, stop: number] => {
      const start = offset - (offset % size);
      return [start, Math.min(start + size, sizeBytes)];
    };
    const share = memoryCap('objectCache') / WINDOWS_PER_READER / this.#unfinished.size;
    const size =
      WINDOW_BYTES.find((one) => this.#cache.get(nameOf(key, ...rangeOf(one))) !== undefined) ??
      WINDOW_BYTES.find((one) => one <= share && offset % one < LEAST_BYTES);
    const [start, stop] = rangeOf(size ?? LEAST_BYTES);
    const load = () => getRange(this.#store, key, { start, stop });
    return { start, stop, bytes: this.cached(nameOf(key, start, stop), stop - start, load) };
  }
}

function nameOf(key: string, start: number, stop: number): string {
  return `${key} ${start} ${stop}`;
}
