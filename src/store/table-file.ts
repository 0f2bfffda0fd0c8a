/**
 * Verifies the blocks of one table on demand.
 *
 * Damage arrives in two ways. A write through the file system changes the file's times, which every use
 * compares. Decay of the medium shows only when a page is read from the disk again, and a page that was just
 * verified is in the page cache. So a block of an unchanged file is verified at most once in TRUST_MS.
 *
 * A *table* is one of LevelDB's immutable files. It consists of data *blocks* and a *tail* with their index
 * and Bloom filters. LevelDB does not verify the blocks' checksums when it reads them.
 */
import { basename } from 'node:path';
import { crc32 } from '../base/index.ts';
import { BlockingFile, type FileStatus } from '../runtime/index.ts';
import {
  type BlockHandle,
  FOOTER_BYTES,
  indexHandles,
  isIntact,
  listedHandles,
  type TableRecord,
} from './level-format.ts';
import { StoreDamagedError } from './store.ts';
import { TableIndex } from './table-index.ts';
import { LINK_SUFFIX } from './table-verification.ts';

const TRUST_MS = 1000;
/** A block holds at least one record, and any item of the NoSQL API fits. */
const SCRATCH = Buffer.allocUnsafeSlow((2 << 20) + (64 << 10));

interface Metadata {
  readonly index: TableIndex;
  /** All that follows the data blocks: filters, indexes and footer. */
  readonly tail: BlockHandle;
  readonly tailChecksum: number;
  /** By block: the period in which it was last verified, or 0. */
  readonly periods: Uint32Array;
}

/** Lets the owner of many tables limit their descriptors and memory. */
export interface TableListener {
  onOpened(table: TableFile): void;
  onLoaded(table: TableFile): void;
}

/**
 * One table file. Its verifying methods throw StoreDamagedError or the disk's error, and skip a deleted
 * table.
 */
export class TableFile {
  record: TableRecord;
  /** A compaction has copied the table's records into other tables. */
  isReplaced = false;
  readonly #path: string;
  readonly #listener: TableListener;
  #file: BlockingFile | undefined;
  #status: FileStatus | undefined;
  #metadata: Metadata | undefined;
  #period = 0;
  #periodEndMs = 0;
  #isForgotten = false;

  constructor(path: string, record: TableRecord, listener: TableListener) {
    this.#path = path;
    this.record = record;
    this.#listener = listener;
  }

  /** Verifies the table's filters, indexes and footer. Call it before `verifyBlock`. */
  verifiedIndex(nowMs: number): TableIndex | undefined {
    if (this.#metadata === undefined || nowMs >= this.#periodEndMs) {
      this.#period += 1;
      this.#withFile((file) => this.#verifyTail(file));
      this.#periodEndMs = nowMs + TRUST_MS;
    }
    return this.#metadata?.index;
  }

  /** True if the block had to be read. */
  verifyBlock(block: number): boolean {
    if (this.#metadata?.periods[block] === this.#period) return false;
    this.#withFile((file) => this.#verifyBlock(file, block));
    return true;
  }

  /** Verifies the whole table if another program has written to it since the last call. */
  verifyIfChanged(): void {
    this.#withFile((file) => {
      const status = file.status();
      const { size, mtimeMs, ctimeMs, nlink } = this.#status ?? status;
      // A new or deleted link changes the ctime too.
      const isTouched = ctimeMs !== status.ctimeMs && nlink === status.nlink;
      if (isTouched || mtimeMs !== status.mtimeMs || size !== status.size) {
        const { blockCount } = this.#verifyTail(file).index;
        for (let block = 0; block < blockCount; block++) this.#verifyBlock(file, block);
      }
      this.#status = status;
    });
  }

  /** Whether the table has lost the name by which LevelDB opens it. */
  isMissing(): boolean {
    const file = BlockingFile.open(this.#path);
    file?.close();
    return file === undefined;
  }

  /** The next use opens the file again. */
  closeFile(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  /** The next use reads the index again. */
  unload(): void {
    this.#metadata = undefined;
  }

  /** Closes the table for good. */
  async forget(): Promise<void> {
    const file = this.#file;
    this.#isForgotten = true;
    this.#file = undefined;
    await file?.closeInBackground();
  }

  #withFile(use: (file: BlockingFile) => void): void {
    if (this.#file === undefined && !this.#isForgotten) {
      this.#file = BlockingFile.open(this.#path) ?? BlockingFile.open(this.#path + LINK_SUFFIX);
      this.#listener.onOpened(this);
    }
    if (this.#file === undefined) return;
    try {
      use(this.#file);
    } catch (cause) {
      if (!(cause instanceof StoreDamagedError) && (cause as NodeJS.ErrnoException).code !== 'EIO')
        throw cause;
      const { nlink, size } = this.#file.status();
      // GradualDeletion truncates a file that has lost its last name.
      if (this.isReplaced && nlink === 0 && size < this.record.size) return;
      const message = `table ${basename(this.#path)} is damaged: ${(cause as Error).message}`;
      throw new StoreDamagedError(message, { cause });
    }
  }

  #verifyTail(file: BlockingFile): Metadata {
    if (this.#metadata === undefined) return this.#load(file);
    const { tail, tailChecksum } = this.#metadata;
    if (crc32(this.#read(file, tail)) !== tailChecksum)
      throw new StoreDamagedError('a filter, an index or the footer does not match its checksum');
    return this.#metadata;
  }

  #verifyBlock(file: BlockingFile, block: number): void {
    const { index, periods } = this.#metadata ?? this.#load(file);
    const handle = index.handle(block);
    if (!isIntact(this.#read(file, handle))) throw mismatch(handle);
    periods[block] = this.#period;
  }

  #load(file: BlockingFile): Metadata {
    const { size } = this.record;
    const readIntact = (handle: BlockHandle) => {
      const block = Buffer.from(this.#read(file, handle));
      if (!isIntact(block)) throw mismatch(handle);
      return block;
    };
    const footer = this.#read(file, { offset: size - FOOTER_BYTES, length: FOOTER_BYTES });
    const [ofFilters, ofData] = indexHandles(footer);
    if (ofData.offset + ofData.length !== size - FOOTER_BYTES)
      throw new StoreDamagedError('the footer is wrong');
    const [filters] = listedHandles(readIntact(ofFilters));
    const index = new TableIndex(readIntact(ofData), filters && readIntact(filters));
    const { offset } = filters ?? ofFilters;
    const tail = { offset, length: size - offset };
    this.#metadata = {
      index,
      tail,
      tailChecksum: crc32(this.#read(file, tail)),
      periods: new Uint32Array(index.blockCount),
    };
    this.#listener.onLoaded(this);
    return this.#metadata;
  }

  /** The result is valid until the next call. */
  #read(file: BlockingFile, { offset, length }: BlockHandle): Buffer {
    if (offset + length > this.record.size)
      throw new StoreDamagedError('a block lies beyond the end of the file');
    const bytes = length <= SCRATCH.length ? SCRATCH.subarray(0, length) : Buffer.allocUnsafe(length);
    if (file.read(offset, bytes) < length) throw new StoreDamagedError('the file is cut short');
    return bytes;
  }
}

function mismatch({ offset }: BlockHandle): StoreDamagedError {
  return new StoreDamagedError(`the block at offset ${offset} does not match its checksum`);
}
