import { type Disk, type DiskFile, UNSYNCED_BYTES_MAX } from '../runtime/index.ts';

/**
 * Named byte strings beside a log, as durable as the log: checkpoints and backups. A blob has one writer,
 * which fills it from start to end. Names consist of letters, digits, dots and hyphens.
 */
export interface BlobStore {
  list(): Promise<string[]>;
  /** 0 for a missing blob. */
  size(name: string): Promise<number>;
  /** Shorter than `length` only at the end of the blob; empty for a missing blob. */
  read(name: string, offset: number, length: number): Promise<Buffer>;
  /** Replaces everything from `offset` on, which is 0 or at most the size. Creates a missing blob. */
  write(name: string, offset: number, bytes: Uint8Array): Promise<void>;
  /** Makes the blob and everything written to it durable. */
  sync(name: string): Promise<void>;
  /** Atomic and durable; replaces `to`. Call `sync` first. */
  rename(from: string, to: string): Promise<void>;
  /** Durable; no error for a missing blob. */
  remove(name: string): Promise<void>;
}

/** Blobs as the files of a folder, which the first write creates. */
export function createFileBlobStore(disk: Disk, directory: string): BlobStore {
  const pathOf = (name: string) => `${directory}/${name}`;
  const openExisting = (name: string, mode: 'read' | 'write') =>
    disk.open(pathOf(name), mode).catch((error) => {
      if (error?.code === 'ENOENT') return undefined;
      throw error;
    });
  const create = async (name: string) => {
    await disk.makeDirectory(directory, 'owner');
    return disk.open(pathOf(name), 'create', 'owner');
  };
  return {
    list: () => disk.list(directory),
    async size(name) {
      const file = await openExisting(name, 'read');
      return file === undefined ? 0 : closeAfter(file, () => file.size());
    },
    async read(name, offset, length) {
      const file = await openExisting(name, 'read');
      return file === undefined ? Buffer.alloc(0) : closeAfter(file, () => file.read(offset, length));
    },
    async write(name, offset, bytes) {
      const file = (await openExisting(name, 'write')) ?? (await create(name));
      await closeAfter(file, async () => {
        if ((await file.size()) > offset) await file.truncate(offset);
        await file.write(offset, [bytes]);
        if ((offset % UNSYNCED_BYTES_MAX) + bytes.length >= UNSYNCED_BYTES_MAX) await file.sync();
      });
    },
    async sync(name) {
      const file = await disk.open(pathOf(name), 'write');
      await closeAfter(file, () => file.sync());
      await disk.syncDirectory(directory);
    },
    async rename(from, to) {
      await disk.rename(pathOf(from), pathOf(to));
      await disk.syncDirectory(directory);
    },
    async remove(name) {
      await disk.makeDirectory(directory, 'owner');
      await disk.remove(pathOf(name));
      await disk.syncDirectory(directory);
    },
  };
}

async function closeAfter<T>(file: DiskFile, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } finally {
    await file.close();
  }
}
