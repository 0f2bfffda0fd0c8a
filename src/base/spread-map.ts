/** A map with fewer entries grows in a fraction of a millisecond. */
const SPREAD_FROM = 4_096;
const PARTS = 64;
/** How many trailing characters of a key are hashed to choose its part. Most keys differ near their end. */
const TOLD_BY = 64;

/**
 * An unordered map with string keys that grows without long pauses. `Map` rehashes all its entries whenever
 * it doubles, which takes a tenth of a second for half a million. This one shards them over many maps once it
 * is large.
 */
export class SpreadMap<V> {
  /** A single map, or `PARTS` maps once the entries are spread. */
  #parts: Map<string, V>[] = [new Map()];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    return this.#partOf(key).get(key);
  }

  has(key: string): boolean {
    return this.#partOf(key).has(key);
  }

  set(key: string, value: V): void {
    const part = this.#partOf(key);
    const before = part.size;
    part.set(key, value);
    this.#size += part.size - before;
    if (this.#parts.length === 1 && this.#size >= SPREAD_FROM) this.#spread();
  }

  *values(): IterableIterator<V> {
    for (const part of this.#parts) yield* part.values();
  }

  #partOf(key: string): Map<string, V> {
    return this.#parts[this.#parts.length === 1 ? 0 : placeOf(key)] as Map<string, V>;
  }

  #spread(): void {
    const [all] = this.#parts;
    this.#parts = Array.from({ length: PARTS }, () => new Map());
    for (const [key, value] of all as Map<string, V>) this.#partOf(key).set(key, value);
  }
}

/** The index of a key's part, from 0 to 63. */
export function placeOf(key: string): number {
  let hash = 0;
  for (let at = Math.max(0, key.length - TOLD_BY); at < key.length; at++)
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x9e3779b1) >>> 26;
}
