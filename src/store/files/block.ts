/**
 * A *store block* is the unit that a run file reads and verifies. All numbers are little-endian 32-bit words.
 *
 *   head       bytes whose meaning depends on the kind of block
 *   records    each a key and its value, in key order
 *   table      for each record: where its key begins; twice where its value begins, plus 1 for a tombstone
 *   end        where the table begins
 *   checksum   CRC-32 of all the above
 *
 * The checksum's seed depends on the file's name and the block's offset, so a misplaced block is damage too.
 */
import { crc32 } from '../../base/index.ts';
import { compareAt, copyInto, copyOf, type StoredRecord, setWord, viewOf, wordAt } from './record.ts';
import { NO_BYTES, returnBuffer, takeBuffer } from './spare-buffers.ts';

const ENTRY_BYTES = 8;
const ENDING_BYTES = 8;

/** Where a block lies in its file. */
export interface BlockHandle {
  readonly offset: number;
  readonly length: number;
}

export function seedOf(fileName: string): number {
  return crc32(Buffer.from(fileName));
}

export class Block {
  readonly bytes: Buffer;
  readonly count: number;
  readonly #start: number;
  readonly #table: number;

  private constructor(bytes: Buffer, start: number, end: number) {
    this.bytes = bytes;
    this.#start = start;
    this.#table = start + wordAt(bytes, end - ENDING_BYTES);
    this.count = ((end - ENDING_BYTES - this.#table) / ENTRY_BYTES) | 0;
  }

  /** The block that was read into `bytes` at `start`; undefined if it does not match its checksum. */
  static verified(bytes: Buffer, start: number, handle: BlockHandle, seed: number): Block | undefined {
    if (handle.length < ENDING_BYTES) return undefined;
    const end = start + handle.length;
    const checksum = crc32(viewOf(bytes, start, end - 4), (seed ^ handle.offset) >>> 0);
    return (checksum | 0) === wordAt(bytes, end - 4) ? new Block(bytes, start, end) : undefined;
  }

  /** The intact data blocks of a whole file, found by their endings. They alone have no head. */
  static *dataBlocksIn(bytes: Buffer, seed: number): Generator<Block> {
    for (let end = ENTRY_BYTES + ENDING_BYTES, searched = 0; end <= bytes.length; end++) {
      const recordBytes = wordAt(bytes, end - ENDING_BYTES);
      if (recordBytes <= 0 || recordBytes >= end - searched) continue;
      // Back through the table, whose offsets fall to 0.
      let [table, offset] = [end - ENDING_BYTES, recordBytes];
      while (offset > 0 && table - ENTRY_BYTES - recordBytes >= searched) {
        table -= ENTRY_BYTES;
        const [keyAt, valueAt] = [wordAt(bytes, table), wordAt(bytes, table + 4) >>> 1];
        offset = keyAt >= 0 && keyAt < valueAt && valueAt <= offset ? keyAt : -1;
      }
      const start = table - recordBytes;
      const block =
        offset === 0 && Block.verified(bytes, start, { offset: start, length: end - start }, seed);
      if (!block) continue;
      searched = end;
      yield block;
    }
  }

  /** Where a record begins in `bytes`, and so where its predecessor or the head ends. Takes `count` too. */
  keyAt(index: number): number {
    return this.#start + wordAt(this.bytes, this.#table + ENTRY_BYTES * index);
  }

  valueAt(index: number): number {
    return this.#start + (wordAt(this.bytes, this.#table + ENTRY_BYTES * index + 4) >>> 1);
  }

  isTombstone(index: number): boolean {
    return ((this.bytes[this.#table + ENTRY_BYTES * index + 4] as number) & 1) === 1;
  }

  /** A copy. */
  value(index: number): Buffer {
    return copyOf(this.bytes, this.valueAt(index), this.keyAt(index + 1));
  }

  /** For a block of fences. */
  handle(index: number): BlockHandle {
    const at = this.valueAt(index);
    return { offset: wordAt(this.bytes, at), length: wordAt(this.bytes, at + 4) };
  }

  compare(index: number, key: Uint8Array): number {
    return compareAt(this.bytes, this.keyAt(index), this.valueAt(index), key);
  }

  /** The first record at or after `key`, or `count`. */
  seek(key: Uint8Array): number {
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Encodes the blocks of one file, one after the other, into a buffer that its owner writes out. */
export class BlockEncoder {
  readonly #seed: number;
  #bytes = NO_BYTES;
  /** The offset of the buffer in the file. */
  #offset = 0;
  #used = 0;
  #blockAt = 0;
  readonly #table: number[] = [];

  constructor(seed: number) {
    this.#seed = seed;
  }

  get fileBytes(): number {
    return this.#offset + this.#used;
  }

  /** The size of the finished blocks that `take` has not returned. */
  get finishedBytes(): number {
    return this.#blockAt;
  }

  /** The size of the unfinished block. */
  get blockBytes(): number {
    return this.#used - this.#blockAt + 4 * this.#table.length;
  }

  /** Appends a block's head, or the file's trailer. */
  raw(bytes: Uint8Array): void {
    this.#append(bytes, 0, bytes.length);
  }

  add({ bytes, keyAt, valueAt, end, isTombstone }: StoredRecord): void {
    const at = this.#used - this.#blockAt;
    this.#table.push(at, 2 * (at + valueAt - keyAt) + (isTombstone ? 1 : 0));
    this.#append(bytes, keyAt, end);
  }

  /** Ends a block that has records. Returns its *block fence*: a record of its last key and its handle. */
  endBlock(): StoredRecord {
    const table = this.#table;
    const start = this.#blockAt;
    const keyAt = start + (table[table.length - 2] as number);
    const keyEnd = start + ((table[table.length - 1] as number) >>> 1);
    table.push(this.#used - start);
    this.#reserve(4 * table.length + 4);
    for (const word of table) this.#word(word);
    table.length = 0;
    const offset = this.#offset + start;
    this.#word(crc32(viewOf(this.#bytes, start, this.#used), (this.#seed ^ offset) >>> 0));
    this.#blockAt = this.#used;
    // The handle replaces the 8 bytes behind the key.
    const bytes = copyOf(this.#bytes, keyAt, keyEnd + 8);
    const valueAt = keyEnd - keyAt;
    setWord(bytes, valueAt, offset);
    setWord(bytes, valueAt + 4, this.#used - start);
    return { bytes, keyAt: 0, valueAt, end: bytes.length, isTombstone: false };
  }

  /** Empties the buffer between two blocks. The bytes are valid until the next call of any method. */
  take(): { readonly offset: number; readonly bytes: Uint8Array } {
    const taken = { offset: this.#offset, bytes: viewOf(this.#bytes, 0, this.#used) };
    this.#offset += this.#used;
    this.#used = 0;
    this.#blockAt = 0;
    return taken;
  }

  close(): void {
    returnBuffer(this.#bytes);
    this.#bytes = NO_BYTES;
  }

  #word(word: number): void {
    setWord(this.#bytes, this.#used, word);
    this.#used += 4;
  }

  #append(bytes: Uint8Array, from: number, to: number): void {
    this.#reserve(to - from);
    copyInto(this.#bytes, this.#used, bytes, from, to);
    this.#used += to - from;
  }

  #reserve(bytes: number): void {
    const needed = this.#used + bytes;
    if (needed <= this.#bytes.length) return;
    const larger = takeBuffer(needed + (needed >> 4));
    copyInto(larger, 0, this.#bytes, 0, this.#used);
    returnBuffer(this.#bytes);
    this.#bytes = larger;
  }
}
