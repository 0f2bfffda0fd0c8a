/** The folder of a store: its open files and cached index blocks, both bounded. */
import { WeightedCache } from '../../base/index.ts';
import {
  type BlockingFile,
  cachedFilesMax,
  type Disk,
  fileFolder,
  type Runtime,
  setAside,
} from '../../runtime/index.ts';
import { StoreDamagedError, StoreFailedError } from '../store.ts';
import type { Block, BlockHandle } from './block.ts';

const OPEN_FILES_MAX = 128;
/** A short read that takes longer has probably missed the page cache. */
const CACHED_READ_MS_MAX = 0.08;
/** The page cache counts as cold after this many slow reads more than fast ones. */
const COLD_READS = 3;
/** While the page cache is cold, one read in this many stays on the main thread, to measure again. */
const PROBE_EVERY = 16;
/** From this size on, a trip through the thread pool costs little beside the read. */
const POOLED_BYTES_MIN = 64 << 10;

export interface RunFolderOptions {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly directory: string;
}

export class RunFolder {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly directory: string;
  readonly indexBlocks: WeightedCache<BlockHandle, Block>;
  /** In the order of their opening. */
  readonly #open = new Map<string, BlockingFile>();
  #slowReads = 0;
  #coldReads = 0;
  #isClosed = false;

  constructor({ runtime, disk, directory }: RunFolderOptions, cacheBytes: number) {
    this.runtime = runtime;
    this.disk = disk;
    this.directory = directory;
    this.indexBlocks = new WeightedCache(cacheBytes);
  }

  pathOf(name: string): string {
    return `${this.directory}/${name}`;
  }

  sizeOf(name: string): number {
    return this.#file(name).size();
  }

  /**
   * Whether a caller that can await should read in the thread pool. A cached block costs far less without.
   */
  prefersPool(length = 0): boolean {
    if (length >= POOLED_BYTES_MIN) return true;
    return this.#slowReads >= COLD_READS && ++this.#coldReads % PROBE_EVERY !== 0;
  }

  /** @throws StoreDamagedError if the file is missing, unreadable or too short. */
  readNow(name: string, { offset, length }: BlockHandle, target: Buffer): void {
    try {
      const file = this.#file(name);
      const startMs = this.runtime.monotonicMs();
      if (file.readNow(offset, length, target) < length) throw damageIn(name, 'it is cut short');
      const isSlow = length < POOLED_BYTES_MIN && this.runtime.monotonicMs() - startMs > CACHED_READ_MS_MAX;
      this.#slowReads = Math.max(0, Math.min(2 * COLD_READS, this.#slowReads + (isSlow ? 1 : -1)));
    } catch (error) {
      throw asDamage(name, error);
    }
  }

  /** Like `readNow`, in the thread pool. */
  async read(name: string, { offset, length }: BlockHandle, target: Buffer): Promise<void> {
    try {
      if ((await this.#file(name).read(offset, length, target)) < length)
        throw damageIn(name, 'it is cut short');
    } catch (error) {
      throw asDamage(name, error);
    }
  }

  remove(name: string): Promise<void> {
    this.#closeFile(name);
    return this.disk.remove(this.pathOf(name));
  }

  setAside(names: readonly string[]): Promise<string[]> {
    for (const name of names) this.#closeFile(name);
    return setAside(fileFolder(this.disk, this.directory), names);
  }

  close(): void {
    this.#isClosed = true;
    for (const name of this.#open.keys()) this.#closeFile(name);
    this.indexBlocks.clear();
  }

  #file(name: string): BlockingFile {
    return this.#open.get(name) ?? this.#openFile(name);
  }

  #openFile(name: string): BlockingFile {
    if (this.#isClosed) throw new StoreFailedError('the store is closed');
    if (this.#open.size >= cachedFilesMax(OPEN_FILES_MAX)) this.#closeOldest();
    for (;;) {
      try {
        const file = this.disk.openBlocking(this.pathOf(name));
        this.#open.set(name, file);
        return file;
      } catch (error) {
        if (Object(error).code !== 'EMFILE' || this.#open.size === 0) throw error;
        this.#closeOldest();
      }
    }
  }

  #closeOldest(): void {
    this.#closeFile(this.#open.keys().next().value as string);
  }

  #closeFile(name: string): void {
    this.#open.get(name)?.close();
    this.#open.delete(name);
  }
}

export function damageIn(name: string, reason: string, cause?: unknown): StoreDamagedError {
  const damage = new StoreDamagedError(`file ${name} is damaged: ${reason}`, { cause });
  damage.place = { file: name };
  return damage;
}

/** The error of a read as a StoreDamagedError, if it says that the file's bytes are lost. */
export function asDamage(name: string, error: unknown): unknown {
  const { code } = Object(error);
  if (code === 'ENOENT') return damageIn(name, 'it is missing', error);
  return code === 'EIO' ? damageIn(name, 'it cannot be read', error) : error;
}
