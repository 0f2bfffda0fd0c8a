import { beforeCopying } from './memory-caps.ts';

const SLAB_BYTES = 64 << 10;
/** A longer slice gets its own buffer, so that little is wasted at the end of a slab. */
const SLICE_BYTES_MAX = SLAB_BYTES / 16;

/**
 * A slab allocator for many small buffers with similar, fairly long lifetimes. In Buffer's own pool, each
 * would keep its short-lived neighbours alive. V8 counts that memory as growth, which triggers major
 * collections.
 */
export class ByteSlabs {
  #slab: Buffer = Buffer.alloc(0);
  #used = 0;

  /** Returns `length` uninitialized bytes. A slab is freed once none of its slices is reachable. */
  take(length: number): Buffer {
    if (length > SLICE_BYTES_MAX) {
      beforeCopying(length);
      return Buffer.allocUnsafeSlow(length);
    }
    if (this.#used + length > this.#slab.length) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#used = 0;
    }
    const from = this.#used;
    this.#used += length;
    return this.#slab.subarray(from, this.#used);
  }
}
