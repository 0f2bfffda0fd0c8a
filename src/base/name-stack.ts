/** The search for a repeated name is linear, so an object may not have more names than this. */
const NAMES_MAX = 512;

/** The hash of the empty name. */
export const NAME_HASH_SEED = 0x811c_9dc5 | 0;

/** The hash of a name that is one byte longer (FNV-1a). */
export function nextNameHash(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x0100_0193);
}

/**
 * The hashes of the member names of the objects that a transcoder has open. They tell it when a name may be
 * repeated, which only a full decoder can resolve. The caller restores `size` when it closes an object.
 */
export class NameStack {
  size = 0;
  #hashes: number[] = [];

  swap(other: NameStack): void {
    [this.#hashes, other.#hashes] = [other.#hashes, this.#hashes];
  }

  /** `first` is `size` when the object was opened. False if the object has this hash, or too many. */
  add(first: number, hash: number): boolean {
    const hashes = this.#hashes;
    // V8's unboxed small integers have 31 bits.
    const small = hash >> 1;
    for (let at = first; at < this.size; at++) if (hashes[at] === small) return false;
    hashes[this.size++] = small;
    return this.size - first <= NAMES_MAX;
  }
}
