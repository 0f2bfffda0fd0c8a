import * as fs from 'node:fs';
import type { Cancel } from '../runtime.ts';

export type FileStatus = Pick<fs.Stats, 'size' | 'nlink' | 'mtimeMs' | 'ctimeMs'>;

/** A file that is read on the calling thread, for callers that cannot await. */
export class BlockingFile {
  readonly #descriptor: number;

  private constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  /** Undefined for a missing file. */
  static open(path: string): BlockingFile | undefined {
    try {
      return new BlockingFile(fs.openSync(path, 'r'));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  /**
   * Fills `target` from `position`. Returns the number of bytes read, which is smaller at the end of the
   * file.
   */
  read(position: number, target: Buffer): number {
    let filled = 0;
    while (filled < target.length) {
      const bytes = fs.readSync(this.#descriptor, target, filled, target.length - filled, position + filled);
      if (bytes === 0) break;
      filled += bytes;
    }
    return filled;
  }

  status(): FileStatus {
    return fs.fstatSync(this.#descriptor);
  }

  close(): void {
    fs.closeSync(this.#descriptor);
  }

  /** For a deleted file: closing its last descriptor frees its blocks, which can take milliseconds. */
  closeInBackground(): Promise<void> {
    return new Promise((resolve) => fs.close(this.#descriptor, () => resolve()));
  }
}

/** Reports changes of a file's content or attributes, as far as the system can. Keeps no process running. */
export function watchFile(path: string, onChange: () => void): Cancel {
  try {
    const watcher = fs.watch(path, { persistent: false }, onChange).on('error', () => undefined);
    return () => watcher.close();
  } catch {
    // The file is gone, or the user has reached the system's limit of watches.
    return () => undefined;
  }
}
