import { cachedFilesMax, type Disk, type DiskFile } from '../runtime/index.ts';
import { segmentPath } from './segment-header.ts';

const OPEN_MAX = 16;

interface OpenFile {
  readonly file: Promise<DiskFile>;
  users: number;
  isDoomed: boolean;
}

/** A small cache of segment files that are open for reading. A file is never closed during a read. */
export class SegmentFiles {
  readonly #disk: Disk;
  readonly #directory: string;
  /** Least recently used first. */
  readonly #open = new Map<number, OpenFile>();
  readonly #uncached = new Set<number>();
  #isClosed = false;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  async read(segment: number, position: number, length: number): Promise<Buffer> {
    const entry = this.#open.get(segment) ?? this.#start(segment);
    this.#open.delete(segment);
    this.#open.set(segment, entry);
    entry.users++;
    try {
      return await (await entry.file).read(position, length);
    } catch (error) {
      entry.isDoomed = true;
      throw error;
    } finally {
      entry.users--;
      this.#closeIdle(segment, entry);
    }
  }

  /** Call this when a file is deleted or replaced. Reads in flight still finish. */
  forget(segment: number): void {
    const entry = this.#open.get(segment);
    if (entry === undefined) return;
    this.#open.delete(segment);
    entry.isDoomed = true;
    this.#closeIdle(segment, entry);
  }

  /** Keeps a file closed between reads until the result is called: Windows replaces no open file. */
  keepClosed(segment: number): () => void {
    this.forget(segment);
    this.#uncached.add(segment);
    return () => void this.#uncached.delete(segment);
  }

  close(): void {
    this.#isClosed = true;
    for (const segment of [...this.#open.keys()]) this.forget(segment);
  }

  #start(segment: number): OpenFile {
    const file = this.#disk.open(segmentPath(this.#directory, segment), 'read');
    // A reader that outlives `close` may open further segments, so those close after their read.
    return { file, users: 0, isDoomed: this.#isClosed || this.#uncached.has(segment) };
  }

  #closeIdle(segment: number, entry: OpenFile): void {
    if (entry.users === 0 && entry.isDoomed) this.#release(segment, entry);
    if (this.#open.size <= cachedFilesMax(OPEN_MAX)) return;
    for (const [number, idle] of this.#open) {
      if (idle.users > 0) continue;
      this.#release(number, idle);
      return;
    }
  }

  #release(segment: number, entry: OpenFile): void {
    if (this.#open.get(segment) === entry) this.#open.delete(segment);
    // Errors are harmless: the file was only read, or never opened.
    entry.file.then((file) => file.close()).catch(() => undefined);
  }
}
