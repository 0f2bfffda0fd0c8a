const BUCKET_SLOTS = 8;
/** A 4-byte hash and an 8-byte value. */
const SLOT_BYTES = 12;
const BUCKETS_MAX = 1 << 24;

/** A hash whose bucket lies `distance` buckets after that of `hash`. */
export function neighbourOf(hash: number, distance: number): number {
  return (hash + 2 * distance) | 0;
}

/**
 * A fixed-size map from signed 32-bit hashes to positive numbers, outside the JavaScript heap. A full bucket
 * forgets its oldest entry, and keys with the same hash share an entry, so callers verify what they find.
 */
export class HintTable {
  readonly #buckets: number;
  readonly #hashes: Int32Array;
  /** Newest first within each bucket; 0 marks a free slot. */
  readonly #values: Float64Array;

  constructor(bytes: number) {
    this.#buckets = Math.min(BUCKETS_MAX, Math.ceil(bytes / SLOT_BYTES / BUCKET_SLOTS));
    this.#hashes = new Int32Array(this.#buckets * BUCKET_SLOTS);
    this.#values = new Float64Array(this.#hashes.length);
  }

  get(hash: number): number | undefined {
    const slot = this.#find(hash);
    return slot < 0 ? undefined : this.#values[slot];
  }

  set(hash: number, value: number): void {
    this.delete(hash);
    const first = this.#firstSlot(hash);
    let slot = first;
    while (slot < first + BUCKET_SLOTS - 1 && this.#values[slot] !== 0) slot++;
    for (; slot > first; slot--) {
      this.#hashes[slot] = this.#hashes[slot - 1] as number;
      this.#values[slot] = this.#values[slot - 1] as number;
    }
    this.#hashes[first] = hash;
    this.#values[first] = value;
  }

  delete(hash: number): void {
    const slot = this.#find(hash);
    if (slot >= 0) this.#values[slot] = 0;
  }

  #firstSlot(hash: number): number {
    return ((hash >>> 1) % this.#buckets) * BUCKET_SLOTS;
  }

  #find(hash: number): number {
    const first = this.#firstSlot(hash);
    for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
      if (this.#hashes[slot] === hash && this.#values[slot] !== 0) return slot;
    }
    return -1;
  }
}
