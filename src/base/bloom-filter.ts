import { fmix32, hashText } from './murmur3.ts';

/** Texts per 64-bit block. A full layer then has a false positive rate of 1 in 250. */
const TEXTS_PER_BLOCK = 4;
const GROWTH = 4;

/**
 * A Bloom filter of strings, at two to ten bytes each: it may give false positives, but no false negatives.
 * It is blocked (Putze et al., 2007), so a lookup in a layer costs one CPU cache miss. It is scalable
 * (Almeida et al., 2007): when a layer is full, a larger one is added.
 */
export class BloomFilter {
  /** Newest first. Each block is two words. */
  readonly #layers: Int32Array[] = [];
  #capacity = 0;
  #size = 0;

  /** `expected` is the capacity of the first layer, at least 1. */
  constructor(expected: number) {
    this.#addLayer(expected);
  }

  /** How many texts were added, not counting those for which `mayHave` was already true. */
  get size(): number {
    return this.#size;
  }

  add(text: string): void {
    const hash = hashText(text);
    if (this.#has(hash)) return;
    if (++this.#size > this.#capacity) this.#addLayer((GROWTH - 1) * this.#capacity);
    const words = this.#layers[0] as Int32Array;
    const at = hash & (words.length - 2);
    const bits = fmix32(hash);
    words[at] = (words[at] as number) | maskOf(bits);
    words[at + 1] = (words[at + 1] as number) | maskOf(bits >>> 15);
  }

  mayHave(text: string): boolean {
    return this.#has(hashText(text));
  }

  #has(hash: number): boolean {
    const bits = fmix32(hash);
    const low = maskOf(bits);
    const high = maskOf(bits >>> 15);
    for (const words of this.#layers) {
      const at = hash & (words.length - 2);
      if (((words[at] as number) & low) === low && ((words[at + 1] as number) & high) === high) return true;
    }
    return false;
  }

  #addLayer(texts: number): void {
    const blocks = 2 ** Math.ceil(Math.log2(Math.ceil(texts / TEXTS_PER_BLOCK)));
    this.#layers.unshift(new Int32Array(2 * blocks));
    this.#capacity += blocks * TEXTS_PER_BLOCK;
  }
}

/** A mask of up to three bits, selected by the lowest fifteen bits of the argument. */
function maskOf(bits: number): number {
  return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10));
}
