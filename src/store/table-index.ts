/**
 * Parses the index of a LevelDB *table*, one of its sorted files. LevelDB does not verify the blocks that it
 * reads, so the store does, and must predict exactly which blocks a lookup touches. The index has each data
 * block's offset, and an upper limit of its keys. A Bloom filter can rule a block out.
 */
import { type BlockHandle, contentOf, Decoder, SEQUENCE_BYTES } from './level-format.ts';

/** A table's index and Bloom filters: they tell which data blocks LevelDB reads for a key. */
export class TableIndex {
  readonly blockCount: number;
  readonly #entries: Buffer;
  /** Three numbers for each block: where its upper limit starts and ends in the entries, and its offset. */
  readonly #blocks: Uint32Array;
  readonly #filters: Buffer | undefined;

  /** Takes intact blocks with their trailers. */
  constructor(index: Buffer, filters: Buffer | undefined) {
    this.#entries = contentOf(index);
    this.blockCount = this.#entries.readUInt32LE(this.#entries.length - 4);
    this.#blocks = new Uint32Array(3 * (this.blockCount + 1));
    // Every entry of an index block is a restart point, and so shares no bytes with the entry before it.
    const entries = new Decoder(this.#entries);
    for (let at = 0; at < 3 * this.blockCount; at += 3) {
      entries.varint(); // Shared bytes.
      const keyBytes = entries.varint();
      entries.varint(); // Length of the handle.
      const start = entries.skip(keyBytes);
      const { offset, length } = entries.handle();
      this.#blocks[at] = start;
      this.#blocks[at + 1] = start + keyBytes - SEQUENCE_BYTES;
      // The next block starts where this one ends.
      this.#blocks[at + 5] = offset + length;
    }
    this.#filters = filters && contentOf(filters);
  }

  /** The first block that can hold `key` or a later one; `blockCount` if none can. */
  firstBlock(key: Uint8Array): number {
    return firstWhere(this.blockCount, (block) => this.#compareLimit(block, key) >= 0);
  }

  /** The last block that can hold `key` or an earlier one. The versions of a key may span blocks. */
  lastBlock(key: Uint8Array, first = this.firstBlock(key)): number {
    let block = first;
    while (block < this.blockCount && this.#compareLimit(block, key) === 0) block++;
    return Math.min(block, this.blockCount - 1);
  }

  handle(block: number): BlockHandle {
    const offset = this.#blocks[3 * block + 2] as number;
    return { offset, length: (this.#blocks[3 * block + 5] as number) - offset };
  }

  /** False if the block has no version of the key with this `filterHash`. */
  mayHold(block: number, hash: number): boolean {
    const filters = this.#filters;
    if (filters === undefined) return true;
    const slot = this.handle(block).offset >>> (filters[filters.length - 1] as number);
    const slotAt = filters.readUInt32LE(filters.length - 5) + 4 * slot;
    const start = filters.readUInt32LE(slotAt);
    const probesAt = filters.readUInt32LE(slotAt + 4) - 1;
    const step = (hash >>> 17) | (hash << 15);
    for (let probe = 0; probe < (filters[probesAt] as number); probe++) {
      const bit = ((hash + Math.imul(probe, step)) >>> 0) % (8 * (probesAt - start));
      if (((filters[start + (bit >>> 3)] as number) & (1 << (bit & 7))) === 0) return false;
    }
    return true;
  }

  /** Compares the block's upper limit with `key`, in place, since every read searches the index. */
  #compareLimit(block: number, key: Uint8Array): number {
    const start = this.#blocks[3 * block] as number;
    const length = (this.#blocks[3 * block + 1] as number) - start;
    const entries = this.#entries;
    for (let at = 0, shared = Math.min(length, key.length); at < shared; at++) {
      const difference = (entries[start + at] as number) - (key[at] as number);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }
}

/** Binary search: the first index below `count` from which `holds` is true, or `count`. */
export function firstWhere(count: number, holds: (place: number) => boolean): number {
  let low = 0;
  for (let high = count; low < high; ) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}

const HASH_SEED = 0xbc9f1d34;
const HASH_FACTOR = 0xc6a4a793;

/** The hash that the table format prescribes for its Bloom filters. */
export function filterHash(key: Uint8Array): number {
  let hash = HASH_SEED ^ Math.imul(key.length, HASH_FACTOR);
  for (let at = 0; at < key.length; at += 4) {
    const width = Math.min(4, key.length - at);
    let word = 0;
    for (let byte = 0; byte < width; byte++) word |= (key[at + byte] as number) << (8 * byte);
    hash = Math.imul(hash + word, HASH_FACTOR);
    hash ^= hash >>> (width === 4 ? 16 : 24);
  }
  return hash;
}
