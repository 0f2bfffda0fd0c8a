import * as fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { assert } from '../../base/index.ts';
import { NodeBlockingFile } from './blocking-file.ts';
import { withDescriptor } from './descriptors.ts';
import type { Disk, DiskFile, Readers } from './disk.ts';
import { lockFile } from './file-lock.ts';
import { onceReleased, renameFile } from './rename.ts';

const FLAGS = { read: 'r', write: 'r+', create: 'wx+' } as const;
const PERMISSIONS = { all: 0o644, owner: 0o600 } as const;
const FOLDER_PERMISSIONS = { all: 0o777, owner: 0o700 } as const;

export function openFlags(mode: keyof typeof FLAGS, readers: Readers = 'all'): [flags: string, mode: number] {
  return [FLAGS[mode], PERMISSIONS[readers]];
}

/** The disks of this machine. Files opened to write or create can be read as well. */
export function createNodeDisk(): Disk {
  return {
    open: async (path, mode, readers) =>
      new NodeFile(
        await withDescriptor(() => call<number>((done) => fs.open(path, ...openFlags(mode, readers), done))),
      ),
    openBlocking: (path) => new NodeBlockingFile(path),
    list: async (directory) => {
      try {
        return (await withDescriptor(() => fs.promises.readdir(directory))).sort();
      } catch (error) {
        if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return [];
        throw error;
      }
    },
    makeDirectory: async (directory, readers = 'all') => {
      const mode = FOLDER_PERMISSIONS[readers];
      const first = await fs.promises.mkdir(directory, { recursive: true, mode });
      // Windows cannot sync folders, and returns `first` with a prefix that the loop would never match.
      if (process.platform === 'win32') return;
      // A new folder is an entry in its parent, and is durable only once that parent is synced.
      for (let path = resolve(directory); first !== undefined; path = dirname(path)) {
        await syncDirectory(dirname(path));
        if (path === resolve(first) || path === dirname(path)) break;
      }
    },
    rename: renameFile,
    remove: (path) => onceReleased(() => fs.promises.rm(path, { force: true })),
    removeTree: (directory) =>
      onceReleased(() => fs.promises.rm(directory, { recursive: true, force: true, maxRetries: 3 })),
    syncDirectory,
    lock: lockFile,
    freeBytes: async (directory) => {
      const { blocks, bavail, bsize } = await fs.promises.statfs(directory);
      // Some virtual file systems report no size at all.
      return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
    },
  };
}

async function syncDirectory(directory: string): Promise<void> {
  // Windows can neither open nor sync a folder; NTFS journals names by itself.
  if (process.platform === 'win32') return;
  const handle = await withDescriptor(() => fs.promises.open(directory, 'r'));
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Uses the callback API of node:fs, because a FileHandle adds its own checks and promises to every call. */
class NodeFile implements DiskFile {
  readonly #open: number;
  /** A second descriptor of the file, on which every write is synced; undefined if the system has none. */
  #durable: Promise<number | undefined> | undefined;
  #isClosed = false;

  constructor(descriptor: number) {
    this.#open = descriptor;
  }

  /** A closed descriptor's number may already belong to another file, which a write would then corrupt. */
  get #descriptor(): number {
    assert(!this.#isClosed, 'a closed file is not used again');
    return this.#open;
  }

  async read(position: number, length: number, buffer: Buffer = Buffer.allocUnsafe(length)): Promise<Buffer> {
    let filled = 0;
    while (filled < length) {
      const bytes = await call<number>((done) =>
        fs.read(this.#descriptor, buffer, filled, length - filled, position + filled, done),
      );
      if (bytes === 0) break;
      filled += bytes;
    }
    return filled === buffer.length ? buffer : buffer.subarray(0, filled);
  }

  async write(position: number, chunks: readonly Uint8Array[]): Promise<void> {
    let at = position;
    for (const chunk of chunks) {
      await writeAll(this.#descriptor, at, chunk);
      at += chunk.length;
    }
  }

  async sync(): Promise<void> {
    return call((done) => fs.fdatasync(this.#descriptor, done));
  }

  /** One trip through the thread pool in place of a write and a sync: half the latency of a small group. */
  async writeDurably(position: number, bytes: Uint8Array): Promise<void> {
    this.#durable ??= openDurably(this.#descriptor);
    const durable = await this.#durable;
    // This also asserts that the file is open when `durable` is used, since both are closed together.
    const descriptor = this.#descriptor;
    await writeAll(durable ?? descriptor, position, bytes);
    if (durable === undefined) await this.sync();
  }

  async truncate(length: number): Promise<void> {
    return call((done) => fs.ftruncate(this.#descriptor, length, done));
  }

  async size(): Promise<number> {
    return (await call<fs.Stats>((done) => fs.fstat(this.#descriptor, done))).size;
  }

  async close(): Promise<void> {
    const descriptor = this.#descriptor;
    this.#isClosed = true;
    const durable = await this.#durable;
    if (durable !== undefined) await call((done) => fs.close(durable, done));
    return call((done) => fs.close(descriptor, done));
  }
}

/** The kernel may write fewer bytes than it was given, for example at 2 GiB or when the disk fills up. */
async function writeAll(descriptor: number, position: number, bytes: Uint8Array): Promise<void> {
  let written = 0;
  while (written < bytes.length) {
    written += await call<number>((done) =>
      fs.write(descriptor, bytes, written, bytes.length - written, position + written, done),
    );
  }
}

/**
 * Opens a second descriptor of a file with O_DSYNC, through /proc since the file may have been renamed. Linux
 * only: on other systems such writes guarantee less than a sync does.
 */
async function openDurably(descriptor: number): Promise<number | undefined> {
  if (process.platform !== 'linux') return undefined;
  const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
  const opening = call<number>((done) => fs.open(`/proc/self/fd/${descriptor}`, flags, done));
  return opening.catch(() => undefined);
}

function call<T = void>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, result) => (error ? reject(error) : resolve(result as T)));
  });
}
