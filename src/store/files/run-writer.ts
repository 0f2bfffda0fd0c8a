/** Writes one file in the format of run-file.ts. */
import { assert } from '../../base/index.ts';
import { type DiskFile, UNSYNCED_BYTES_MAX } from '../../runtime/index.ts';
import { BlockEncoder, seedOf } from './block.ts';
import { buildFilter, hashKey } from './key-filter.ts';
import { keyOf, type StoredRecord, setWord, wordAt } from './record.ts';
import { BLOCK_BYTES, FILE_MAGIC, RunFile, TRAILER_BYTES } from './run-file.ts';
import type { RunFolder } from './run-folder.ts';

/** An index block ends at either limit, so that reading it costs about as much as reading a data block. */
const INDEXED = { blocks: 128, keys: 2048 };
const WRITE_BYTES = 256 << 10;
/** Offsets are signed 32-bit words. */
const FILE_BYTES_MAX = 2 ** 31 - 1;

/** The file gets its name only when it is complete and durable. Always call `close`. */
export class RunWriter {
  readonly #folder: RunFolder;
  readonly #name: string;
  readonly #unfinished: string;
  readonly #blocks: BlockEncoder;
  readonly #hashes: number[] = [];
  readonly #dataFences: StoredRecord[] = [];
  readonly #indexFences: StoredRecord[] = [];
  #firstKey: Buffer | undefined;
  #hasTombstones = false;
  #file: DiskFile | undefined;
  #syncedBytes = 0;

  constructor(folder: RunFolder, name: string) {
    this.#folder = folder;
    this.#name = name;
    this.#unfinished = folder.pathOf(`${name}.new`);
    this.#blocks = new BlockEncoder(seedOf(name));
  }

  get size(): number {
    return this.#blocks.fileBytes;
  }

  /** Whether the caller should await `drain` before it adds more. */
  get isFull(): boolean {
    return this.#blocks.finishedBytes >= WRITE_BYTES && this.#blocks.blockBytes === 0;
  }

  /** Takes records in ascending order of their keys. */
  add(record: StoredRecord): void {
    if (record.end - record.keyAt > BLOCK_BYTES) this.#endData();
    this.#firstKey ??= keyOf(record);
    this.#hasTombstones ||= record.isTombstone;
    this.#hashes.push(hashKey(record.bytes, record.keyAt, record.valueAt));
    this.#blocks.add(record);
    if (this.#blocks.blockBytes >= BLOCK_BYTES) this.#endData();
  }

  async drain(): Promise<void> {
    const file = await this.#write();
    if (this.size - this.#syncedBytes < UNSYNCED_BYTES_MAX) return;
    this.#syncedBytes = this.size;
    await file.sync();
  }

  async finish(): Promise<RunFile> {
    assert(this.#firstKey !== undefined, 'a run file has records');
    const { disk, directory } = this.#folder;
    this.#endData();
    this.#endIndex();
    const head = Buffer.concat([Buffer.of(this.#hasTombstones ? 1 : 0), this.#firstKey]);
    const root = this.#writeFences(head, this.#indexFences);
    const trailer = Buffer.alloc(TRAILER_BYTES);
    setWord(trailer, 0, wordAt(root.bytes, root.valueAt + 4));
    setWord(trailer, 4, FILE_MAGIC);
    this.#blocks.raw(trailer);
    const file = await this.#write();
    await file.sync();
    this.#file = undefined;
    await file.close();
    await disk.rename(this.#unfinished, this.#folder.pathOf(this.#name));
    await disk.syncDirectory(directory);
    return new RunFile(this.#folder, this.#name, this.size);
  }

  /** Deletes the unfinished file of an earlier writer that has died. */
  removeLeftover(): Promise<void> {
    return this.#folder.disk.remove(this.#unfinished);
  }

  /** Deletes the file if it is unfinished. */
  async close(): Promise<void> {
    this.#blocks.close();
    if (this.#file === undefined) return;
    await this.#file.close();
    await this.#folder.disk.remove(this.#unfinished);
  }

  async #write(): Promise<DiskFile> {
    assert(this.size <= FILE_BYTES_MAX, 'a batch is smaller than 2 GiB');
    this.#file ??= await this.#folder.disk.open(this.#unfinished, 'create');
    const { offset, bytes } = this.#blocks.take();
    await this.#file.write(offset, [bytes]);
    return this.#file;
  }

  #endData(): void {
    if (this.#blocks.blockBytes === 0) return;
    this.#dataFences.push(this.#blocks.endBlock());
    if (this.#dataFences.length >= INDEXED.blocks || this.#hashes.length >= INDEXED.keys) this.#endIndex();
  }

  #endIndex(): void {
    if (this.#dataFences.length === 0) return;
    this.#indexFences.push(this.#writeFences(buildFilter(this.#hashes), this.#dataFences));
    this.#hashes.length = 0;
    this.#dataFences.length = 0;
  }

  #writeFences(head: Uint8Array, fences: readonly StoredRecord[]): StoredRecord {
    this.#blocks.raw(head);
    for (const fence of fences) this.#blocks.add(fence);
    return this.#blocks.endBlock();
  }
}
