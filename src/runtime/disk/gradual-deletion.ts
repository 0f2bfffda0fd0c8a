/**
 * Takes the cost of deleting files from whoever deletes them.
 *
 * The blocks of a file are freed with its last name or descriptor. That holds up the caller and, where the
 * file system discards what it frees, the whole disk, for about half a millisecond a MiB. Of a file that is
 * held open here, a deletion takes only the name; its blocks are given back a piece at a time, as RocksDB's
 * delete scheduler does it. What is held when the process ends, the system frees.
 */
import { promises as fs } from 'node:fs';
import { join } from 'node:path';
import { sleepInBackground } from '../node-runtime.ts';

/** Between two looks at the folder. A file that lives for less is deleted as ever. */
const LOOK_MS = 500;
/** The same for each name, where there are thousands: a listing is taken in by one turn of the event loop. */
const LOOK_MS_PER_NAME = 0.2;
/** A file up to this size is freed whole, a larger one in steps. With the rests, some 200 MiB a second. */
const WHOLE_BYTES_MAX = 4 << 20;
const STEP_BYTES = 1 << 20;
const REST_MS = 4;

export interface GradualDeletionOptions {
  readonly directory: string;
  /** Of the files there, those to hold: nobody reads them once deleted, and their names never come again. */
  readonly choose: (names: readonly string[]) => readonly string[];
  /** Descriptors that may be open at a time; the first chosen files get them. */
  readonly filesMax: number;
}

/** Nothing depends on it but latency, so it tells of no failure, and keeps no process running. Linux only. */
export class GradualDeletion {
  readonly #options: GradualDeletionOptions;
  readonly #held = new Map<string, fs.FileHandle>();
  readonly #end = new AbortController();
  readonly #watching: Promise<void> | undefined;
  /** Files that are chosen no more are freed one after the other. */
  #freeing = Promise.resolve();
  #descriptors = 0;

  constructor(options: GradualDeletionOptions) {
    this.#options = options;
    this.#watching = process.platform === 'linux' ? this.#watch() : undefined;
  }

  /** Frees at once what is left. Resolves when no file is open any more. */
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
      // Also bounds the space that waits to be freed, should files be deleted faster than that.
      if (this.#descriptors >= filesMax) await this.#freeing;
      // Not for writing: an overlay file system would copy it first.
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
    // With a name anywhere, in a copy made of links for instance, it is somebody's data. Not every file
    // system counts names, so its own is looked for as well.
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

/** A file that was deleted behind its owner's back may be; reading there beyond its end kills the process. */
async function isMapped(inode: bigint): Promise<boolean> {
  return (await fs.readFile('/proc/self/maps', 'latin1')).includes(` ${inode} `);
}

function ignore(): undefined {
  return undefined;
}
