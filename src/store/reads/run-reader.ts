/** Walks a key range of one run, in either direction. The reader is itself its current record. */
import type { Block, BlockHandle } from '../files/block.ts';
import type { StoredRecord } from '../files/record.ts';
import { BLOCK_BYTES } from '../files/run-file.ts';
import { NO_BYTES, returnBuffer, takeBuffer } from '../files/spare-buffers.ts';
import { type Extent, intersection, type KeyRange, placesOf, type SortedRun } from '../runs.ts';
import type { ScanRange } from '../store.ts';

/** Reads begin with one block, for short scans, and grow to this size. */
const READ_BYTES_MAX = 256 << 10;
const READ_GROWTH = 4;

export class RunReader implements StoredRecord {
  bytes: Buffer = NO_BYTES;
  keyAt = 0;
  valueAt = 0;
  end = 0;
  isTombstone = false;
  readonly run: SortedRun;
  /** The extent of the current record. */
  extent: Extent | undefined;
  readonly #range: KeyRange;
  readonly #reverse: boolean;
  /** The places [first, end) of the extents that the reader has not begun. */
  #firstExtent: number;
  #endExtent: number;
  /** The range within the current extent, and its blocks that are not read yet. */
  #bounds: KeyRange;
  #unread: Iterator<BlockHandle, undefined> | undefined;
  #readBytes = 0;
  /** The blocks in `bytes` that the reader has not begun, the next one last, and the offset of `bytes`. */
  #buffered: BlockHandle[] = [];
  #offset = 0;
  #block: Block | undefined;
  /** The places [first, end) of the block's records that the reader has not passed. */
  #firstRecord = 0;
  #endRecord = 0;

  constructor(run: SortedRun, range: ScanRange) {
    this.run = run;
    this.#range = range;
    this.#bounds = range;
    this.#reverse = range.reverse === true;
    [this.#firstExtent, this.#endExtent] = placesOf(run.extents, range);
  }

  /** Moves to the next record if it is in memory. Otherwise the caller has to await `read`. */
  step(): boolean {
    while (this.#firstRecord >= this.#endRecord) if (!this.#beginBlock()) return false;
    const block = this.#block as Block;
    const place = this.#reverse ? --this.#endRecord : this.#firstRecord++;
    this.keyAt = block.keyAt(place);
    this.valueAt = block.valueAt(place);
    this.end = block.keyAt(place + 1);
    this.isTombstone = block.isTombstone(place);
    return true;
  }

  /** Moves to the next record; false at the end of the range. */
  async read(): Promise<boolean> {
    do {
      const span = this.#nextSpan();
      if (span === undefined) return false;
      const { folder, name } = (this.extent as Extent).file;
      if (span.length > this.bytes.length) {
        returnBuffer(this.bytes);
        this.bytes = takeBuffer(span.length);
      }
      this.#offset = span.offset;
      if (folder.prefersPool(span.length)) await folder.read(name, span, this.bytes);
      else folder.readNow(name, span, this.bytes);
    } while (!this.step());
    return true;
  }

  /** Leaves out the rest of the current extent. */
  skipExtent(): void {
    this.#unread = undefined;
    this.#buffered = [];
    this.#endRecord = 0;
    this.#readBytes = 0;
  }

  /** Not during `read`. */
  close(): void {
    returnBuffer(this.bytes);
    this.bytes = NO_BYTES;
  }

  #beginBlock(): boolean {
    const handle = this.#buffered.pop();
    if (handle === undefined) return false;
    const block = (this.extent as Extent).file.verify(this.bytes, handle.offset - this.#offset, handle);
    this.#block = block;
    this.#firstRecord = block.seek(this.#bounds.from);
    this.#endRecord = block.seek(this.#bounds.to);
    return true;
  }

  /** Chooses the blocks of the next read, and returns the part of the file that holds them. */
  #nextSpan(): BlockHandle | undefined {
    let offset = Number.MAX_SAFE_INTEGER;
    let end = 0;
    while (end - offset <= this.#readBytes) {
      const handle = this.#unread?.next().value;
      if (handle === undefined) {
        if (end > 0) break;
        if (!this.#beginExtent()) return undefined;
      } else {
        this.#buffered.push(handle);
        offset = Math.min(offset, handle.offset);
        end = Math.max(end, handle.offset + handle.length);
      }
    }
    this.#buffered.reverse();
    this.#readBytes = Math.min(READ_BYTES_MAX, READ_GROWTH * Math.max(BLOCK_BYTES, this.#readBytes));
    return { offset: offset | 0, length: (end - offset) | 0 };
  }

  #beginExtent(): boolean {
    if (this.#firstExtent >= this.#endExtent) return false;
    this.extent = this.run.extents[this.#reverse ? --this.#endExtent : this.#firstExtent++] as Extent;
    this.#bounds = intersection(this.extent, this.#range);
    this.#unread = this.extent.file.blocksIn(this.#bounds.from, this.#bounds.to, this.#reverse);
    return true;
  }
}
