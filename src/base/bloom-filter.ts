import { fmix32, hashText } from './murmur3.ts';

/** Texts for each block of 64 bits: a full layer then mistakes one in 250 for its own. */
const TEXTS_PER_BLOCK = 4;
const GROWTH = 4;

/**
 * A set of texts in two to ten bytes each, which may take a text for a member that is none, and never the
 * other way round. Blocked (Putze et al., 2007): a look costs one miss of the processor's cache. Scalable
 * (Almeida et al., 2007): a layer that is full is followed by a larger one.
 */
export class BloomFilter {
  /** The newest first; two words are a block. */
  readonly #layers: Int32Array[] = [];
  #capacity = 0;
  #size = 0;

  /** `expected`: how many texts fit the first layer, 1 at least. */
  constructor(expected: number) {
    this.#addLayer(expected);
  }

  /** How many texts were added that it did not take for members already. */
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

/** Three bits of a word, chosen by the lowest fifteen. */
function maskOf(bits: number): number {
  return (1 << bits) | (1 << (bits >>> 5)) | (1 << (bits >>> 10));
}
