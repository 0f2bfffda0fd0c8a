interface Entry<V> {
  readonly value: V;
  readonly weight: number;
  /** Whether the entry was read since it was set or last got a second chance. */
  isHit: boolean;
}

/**
 * A cache bounded by the sum of its entries' weights (usually bytes), with second-chance eviction: the oldest
 * entry is evicted, unless it was read recently, in which case it moves to the end. A hit only sets a flag.
 * Exact LRU would move the entry on every hit, which leaves a dead entry in the Map's hash chain each time
 * and makes a hot key slow.
 */
export class WeightedCache<K, V> {
  readonly #entries = new Map<K, Entry<V>>();
  readonly #weightMax: number;
  #weight = 0;
  /**
   * Kept between evictions, because a new iterator steps over every deleted entry at the front of the Map.
   * Dropped on a deletion, because an idle iterator keeps each table that the Map has replaced since.
   */
  #oldestFirst: Iterator<[K, Entry<V>]> | undefined;

  constructor(weightMax: number) {
    this.#weightMax = weightMax;
  }

  get weight(): number {
    return this.#weight;
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.isHit = true;
    return entry.value;
  }

  set(key: K, value: V, weight: number): void {
    this.delete(key);
    if (weight > this.#weightMax) return;
    while (this.#weight + weight > this.#weightMax && this.#entries.size > 0) {
      this.#oldestFirst ??= this.#entries.entries();
      const [oldest, entry] = this.#oldestFirst.next().value as [K, Entry<V>];
      this.#entries.delete(oldest);
      if (!entry.isHit) {
        this.#weight -= entry.weight;
        continue;
      }
      // This same loop reaches the entry again if evicting the others does not free enough.
      entry.isHit = false;
      this.#entries.set(oldest, entry);
    }
    this.#entries.set(key, { value, weight, isHit: false });
    this.#weight += weight;
  }

  delete(key: K): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#oldestFirst = undefined;
    this.#weight -= entry.weight;
  }

  clear(): void {
    this.#entries.clear();
    this.#oldestFirst = undefined;
    this.#weight = 0;
  }
}
