/** Temporary files for what a query cannot hold in memory. None is synced, and a start deletes all. */
import type { Disk, DiskFile } from './disk.ts';

/** Queries leave this much of the disk to logs and stores. */
const FREE_BYTES_MIN = 256 << 20;

class NoRoomError extends Error {
  override name = 'NoRoomError';
  readonly code = 'ENOSPC';
}

/** The position and length of some bytes in a spill file. */
export interface SpillExtent {
  readonly position: number;
  readonly length: number;
}

export interface SpillFile {
  /** Rejects with the code ENOSPC if the disk is nearly full. Calls must not overlap. */
  append(bytes: Uint8Array): Promise<SpillExtent>;
  read(extent: SpillExtent): Promise<Buffer>;
  /** Closes and deletes the file. */
  remove(): Promise<void>;
}

export class SpillFolder {
  readonly #disk: Disk;
  readonly #path: string;
  #count = 0;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** Deletes the files that the previous process left behind. */
  clear(): Promise<void> {
    return this.#disk.removeTree(this.#path);
  }

  async create(): Promise<SpillFile> {
    const path = `${this.#path}/${++this.#count}`;
    await this.#disk.makeDirectory(this.#path, 'owner');
    return this.#fileOf(path, await this.#disk.open(path, 'create', 'owner'));
  }

  #fileOf(path: string, file: DiskFile): SpillFile {
    let size = 0;
    return {
      append: async (bytes) => {
        if (((await this.#disk.freeBytes?.(this.#path)) ?? Infinity) < FREE_BYTES_MIN + bytes.length)
          throw new NoRoomError(`no room for temporary files in ${this.#path}`);
        const position = size;
        size += bytes.length;
        await file.write(position, [bytes]);
        return { position, length: bytes.length };
      },
      read: ({ position, length }) => file.read(position, length),
      remove: async () => {
        await file.close();
        await this.#disk.remove(path);
      },
    };
  }
}
