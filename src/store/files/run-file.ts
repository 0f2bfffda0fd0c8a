/**
 * Reads one immutable file of sorted records. It has three kinds of block (block.ts), and a trailer:
 *
 *   data block    about 4 KiB of records; a larger record has a block of its own
 *   index block   follows up to 128 data blocks, and holds their fences. Its head is a filter of their keys
 *   root block    the fences of the index blocks. Its head is 1 if the file has tombstones, else 0, and the
 *                 file's first key
 *   trailer       the length of the root block, and `FILE_MAGIC`
 *
 * Only the root stays in memory, so a lookup reads one data block, and an index block if the cache lacks it.
 */
import { StoreDamagedError } from '../store.ts';
import { Block, type BlockHandle, seedOf } from './block.ts';
import { mayHave } from './key-filter.ts';
import { copyOf, wordAt } from './record.ts';
import { damageIn, type RunFolder } from './run-folder.ts';
import { returnBuffer, takeBuffer } from './spare-buffers.ts';

export const BLOCK_BYTES = 4096;
export const TRAILER_BYTES = 8;
/** `RUN1`; the digit is the version of the format. */
export const FILE_MAGIC = 0x314e5552;
/** A data block of this size holds a single record. */
const SINGLE_BYTES_MIN = 3 * BLOCK_BYTES;
/** What the objects of a cached block take beside its bytes. */
const CACHED_OVERHEAD_BYTES = 400;

/** The last data block that any lookup has read. Lookups in key order often need it again. */
const latest = {
  bytes: Buffer.allocUnsafeSlow(SINGLE_BYTES_MIN),
  file: undefined as RunFile | undefined,
  offset: 0,
  block: undefined as Block | undefined,
};

/** Every method throws StoreDamagedError for a block that differs from what was written. */
export class RunFile {
  readonly folder: RunFolder;
  readonly name: string;
  readonly size: number;
  readonly #seed: number;
  #root: Block | undefined;
  /** By index block. They are also the keys of the cache. */
  #handles: readonly BlockHandle[] = [];

  constructor(folder: RunFolder, name: string, size: number) {
    this.folder = folder;
    this.name = name;
    this.size = size;
    this.#seed = seedOf(name);
  }

  get root(): Block {
    if (this.#root !== undefined) return this.#root;
    const root = this.readRoot();
    this.#handles = Array.from({ length: root.count }, (_, place) => root.handle(place));
    this.#root = root;
    return root;
  }

  get hasTombstones(): boolean {
    return this.root.bytes[0] === 1;
  }

  /** The first key, and the least key after the last. */
  bounds(): { readonly from: Buffer; readonly to: Buffer } {
    const { root } = this;
    const last = root.bytes.subarray(root.keyAt(root.count - 1), root.valueAt(root.count - 1));
    const to = Buffer.alloc(last.length + 1);
    to.set(last);
    return { from: root.bytes.subarray(1, root.keyAt(0)), to };
  }

  /** The data block that may hold a key within `bounds`; undefined if the filter excludes the key. */
  locate(key: Uint8Array, hash: number): BlockHandle | undefined {
    const index = this.#index(this.root.seek(key));
    return mayHave(index.bytes, index.keyAt(0), hash) ? index.handle(index.seek(key)) : undefined;
  }

  /** The value of a key in a data block: null for a tombstone, undefined if the block lacks the key. */
  findNow(handle: BlockHandle, key: Uint8Array): Buffer | null | undefined {
    if (handle.length > latest.bytes.length) {
      const bytes = takeBuffer(handle.length);
      this.folder.readNow(this.name, handle, bytes);
      return this.#findIn(bytes, handle, key);
    }
    if (latest.block === undefined || latest.file !== this || latest.offset !== handle.offset) {
      latest.block = undefined;
      this.folder.readNow(this.name, handle, latest.bytes);
      latest.block = this.verify(latest.bytes, 0, handle);
      latest.file = this;
      latest.offset = handle.offset;
    }
    return valueIn(latest.block, key);
  }

  /** Like `findNow`, with the read in the thread pool. */
  async find(handle: BlockHandle, key: Uint8Array): Promise<Buffer | null | undefined> {
    const bytes = takeBuffer(handle.length);
    await this.folder.read(this.name, handle, bytes);
    return this.#findIn(bytes, handle, key);
  }

  /** The data blocks that may hold keys of [from, to), in the order of the scan. */
  *blocksIn(from: Uint8Array, to: Uint8Array, reverse: boolean): Generator<BlockHandle> {
    for (const outer of placesIn(this.root, from, to, reverse)) {
      const index = this.#index(outer);
      for (const place of placesIn(index, from, to, reverse)) {
        const handle = index.handle(place);
        // The fence of a large record is its own key, so a scan need not read it to find that it has ended.
        if (handle.length < SINGLE_BYTES_MIN || index.compare(place, to) < 0) yield handle;
      }
    }
  }

  /**
   * About how many bytes the keys of [from, to) take, to within a block. Always less than `size`, and 0 if
   * the file is too damaged to tell: a range deletion must be able to cut such a file.
   */
  bytesIn(from: Uint8Array, to: Uint8Array): number {
    try {
      return this.#offsetOf(to) - this.#offsetOf(from);
    } catch (error) {
      if (error instanceof StoreDamagedError) return 0;
      throw error;
    }
  }

  /** The last keys of the block at `offset` and of its predecessor; undefined where the file ends. */
  fencesAround(offset: number): { readonly after?: Buffer | undefined; readonly last?: Buffer | undefined } {
    const { root } = this;
    const outer = this.#handles.findIndex((handle) => handle.offset >= offset);
    if (outer < 0) return {};
    const after = fenceKey(root, outer - 1);
    if (this.#handles[outer]?.offset === offset) return { after, last: fenceKey(root, outer) };
    const index = this.#index(outer);
    let place = 0;
    while (place + 1 < index.count && index.handle(place).offset < offset) place++;
    return { after: fenceKey(index, place - 1) ?? after, last: fenceKey(index, place) };
  }

  verify(bytes: Buffer, start: number, handle: BlockHandle): Block {
    const block = Block.verified(bytes, start, handle, this.#seed);
    if (block !== undefined) return block;
    const damage = damageIn(this.name, `the block at offset ${handle.offset} does not match its checksum`);
    damage.place = { file: this.name, offset: handle.offset };
    throw damage;
  }

  /** Reads the root block from the disk, also if it is in memory. */
  readRoot(): Block {
    const end = this.size - TRAILER_BYTES;
    const trailer = Buffer.alloc(TRAILER_BYTES);
    if (end > 0) this.folder.readNow(this.name, { offset: end, length: TRAILER_BYTES }, trailer);
    const length = wordAt(trailer, 0);
    if (wordAt(trailer, 4) !== FILE_MAGIC || length < 0 || length > end)
      throw damageIn(this.name, 'its trailer is wrong');
    return this.readBlock({ offset: end - length, length });
  }

  /** Reads a block into memory of its own. */
  readBlock(handle: BlockHandle): Block {
    const bytes = Buffer.allocUnsafeSlow(handle.length);
    this.folder.readNow(this.name, handle, bytes);
    return this.verify(bytes, 0, handle);
  }

  async remove(isDamaged: boolean): Promise<void> {
    for (const handle of this.#handles) this.folder.indexBlocks.delete(handle);
    await (isDamaged ? this.folder.setAside([this.name]) : this.folder.remove(this.name));
  }

  #findIn(bytes: Buffer, handle: BlockHandle, key: Uint8Array): Buffer | null | undefined {
    const value = valueIn(this.verify(bytes, 0, handle), key);
    returnBuffer(bytes);
    return value;
  }

  #offsetOf(key: Uint8Array): number {
    const { root } = this;
    const outer = root.seek(key);
    if (outer === root.count) return root.handle(outer - 1).offset;
    const index = this.#index(outer);
    return index.handle(index.seek(key)).offset;
  }

  #index(place: number): Block {
    const handle = this.#handles[place] as BlockHandle;
    const cached = this.folder.indexBlocks.get(handle);
    if (cached !== undefined) return cached;
    const index = this.readBlock(handle);
    this.folder.indexBlocks.set(handle, index, handle.length + CACHED_OVERHEAD_BYTES);
    return index;
  }
}

function fenceKey(fences: Block, place: number): Buffer | undefined {
  return place < 0 ? undefined : copyOf(fences.bytes, fences.keyAt(place), fences.valueAt(place));
}

function valueIn(block: Block, key: Uint8Array): Buffer | null | undefined {
  const place = block.seek(key);
  if (place === block.count || block.compare(place, key) !== 0) return undefined;
  return block.isTombstone(place) ? null : block.value(place);
}

/** The fences whose blocks may hold keys of [from, to). */
function* placesIn(fences: Block, from: Uint8Array, to: Uint8Array, reverse: boolean): Generator<number> {
  const first = fences.seek(from);
  const last = Math.min(fences.seek(to), fences.count - 1);
  for (let step = 0; step <= last - first; step++) yield reverse ? last - step : first + step;
}
