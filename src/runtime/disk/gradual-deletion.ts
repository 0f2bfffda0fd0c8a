/**
 * Moves the cost of deleting large files off the code that deletes them.
 *
 * A file's blocks are freed when its last name or descriptor goes. That blocks the caller for about half a
 * millisecond per MiB, and the whole disk too if the file system discards freed blocks. This class holds the
 * files open, so a deletion removes only the name. It then frees the blocks a piece at a time, like RocksDB's
 * delete scheduler. The operating system frees whatever is still held when the process ends.
 */
import { promises as fs } from 'node:fs';
import { join } from 'node:path';
import { sleepInBackground } from '../node-runtime.ts';

/** The interval between listings of the folder. A file with a shorter life may be deleted the normal way. */
const LOOK_MS = 500;
/** The interval per name for a folder with thousands, since one turn of the event loop handles a listing. */
const LOOK_MS_PER_NAME = 0.2;
/**
 * A file up to this size is freed at once, a larger one in steps. With the pauses, about 200 MiB a second.
 */
const WHOLE_BYTES_MAX = 4 << 20;
const STEP_BYTES = 1 << 20;
const REST_MS = 4;

export interface GradualDeletionOptions {
  readonly directory: string;
  /**
   * Selects the files to hold. They must not be read after deletion, and their names must never be reused.
   */
  readonly choose: (names: readonly string[]) => readonly string[];
  /** Descriptors that may be open at a time; the first chosen files get them. */
  readonly filesMax: number;
}

/** Affects only latency, so it reports no failure and does not keep the process running. Linux only. */
export class GradualDeletion {
  readonly #options: GradualDeletionOptions;
  readonly #held = new Map<string, fs.FileHandle>();
  readonly #end = new AbortController();
  readonly #watching: Promise<void> | undefined;
  /** The queue that frees the files which are no longer chosen, one at a time. */
  #freeing = Promise.resolve();
  #descriptors = 0;

  constructor(options: GradualDeletionOptions) {
    this.#options = options;
    this.#watching = process.platform === 'linux' ? this.#watch() : undefined;
  }

  /** Frees all remaining files at once. Resolves when all are closed. */
  async close(): Promise<void> {
    this.#end.abort();
    await this.#watching;
    await this.#freeing;
  }

  async #watch(): Promise<void> {
    const { directory, choose, filesMax } = this.#options;
    while (!this.#end.signal.aborted) {
      const names = await fs.readdir(directory).catch(() => []);
      await this.#hold(new Set(choose(names).slice(0, filesMax)));
      await this.#rest(Math.max(LOOK_MS, LOOK_MS_PER_NAME * names.length));
    }
    await this.#hold(new Set());
  }

  async #hold(wanted: ReadonlySet<string>): Promise<void> {
    const { directory, filesMax } = this.#options;
    for (const [name, file] of this.#held) {
      if (wanted.has(name)) continue;
      this.#held.delete(name);
      this.#freeing = this.#freeing.then(() => this.#free(file, join(directory, name)));
    }
    for (const name of wanted) {
      if (this.#held.has(name)) continue;
      // This wait also bounds the space that is yet to be freed, if files are deleted faster than that.
      if (this.#descriptors >= filesMax) await this.#freeing;
      // Open read-only: an overlay file system would copy a file that is opened for writing.
      const file = await fs.open(join(directory, name), 'r').catch(ignore);
      if (file === undefined) continue;
      this.#held.set(name, file);
      this.#descriptors += 1;
    }
  }

  async #free(file: fs.FileHandle, path: string): Promise<void> {
    await this.#shorten(file, path).catch(ignore);
    await file.close().catch(ignore);
    this.#descriptors -= 1;
    await this.#rest(REST_MS);
  }

  async #shorten(file: fs.FileHandle, path: string): Promise<void> {
    const { nlink, size, ino } = await file.stat({ bigint: true });
    // A file that still has a name, such as a hard link in a copy, is live data and must not be truncated.
    // Not every file system counts links, so check its own path too.
    if (size <= WHOLE_BYTES_MAX || nlink > 0 || !(await isMissing(path)) || (await isMapped(ino))) return;
    for (let left = Number(size) - STEP_BYTES; left > 0 && !this.#end.signal.aborted; left -= STEP_BYTES) {
      await fs.truncate(`/proc/self/fd/${file.fd}`, left);
      await this.#rest(REST_MS);
    }
  }

  #rest(ms: number): Promise<void> {
    return sleepInBackground(ms, this.#end.signal).catch(ignore);
  }
}

function isMissing(path: string): Promise<boolean> {
  return fs.lstat(path).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  );
}

/**
 * Whether this process has the file mapped, as it may if the file was deleted from outside. Reading a mapping
 * past the file's end kills the process.
 */
async function isMapped(inode: bigint): Promise<boolean> {
  return (await fs.readFile('/proc/self/maps', 'latin1')).includes(` ${inode} `);
}

function ignore(): undefined {
  return undefined;
}
