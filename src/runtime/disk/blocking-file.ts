import * as fs from 'node:fs';
import { assert } from '../../base/index.ts';
import type { BlockingFile } from './disk.ts';

export class NodeBlockingFile implements BlockingFile {
  readonly #descriptor: number;
  /** Reads in the thread pool. Closing waits for them, or they could read the descriptor's next file. */
  #pending = 0;
  #isClosed = false;

  constructor(path: string) {
    this.#descriptor = fs.openSync(path, 'r');
  }

  size(): number {
    return fs.fstatSync(this.#descriptor).size;
  }

  readNow(position: number, length: number, target: Buffer): number {
    assert(!this.#isClosed, 'a closed file is not read');
    return this.#readFrom(0, position, length, target);
  }

  async read(position: number, length: number, target: Buffer): Promise<number> {
    assert(!this.#isClosed, 'a closed file is not read');
    this.#pending += 1;
    try {
      const filled = await new Promise<number>((resolve, reject) =>
        fs.read(this.#descriptor, target, 0, length, position, (error, bytes) =>
          error ? reject(error) : resolve(bytes),
        ),
      );
      return this.#readFrom(filled, position, length, target);
    } finally {
      if (--this.#pending === 0 && this.#isClosed) fs.closeSync(this.#descriptor);
    }
  }

  close(): void {
    assert(!this.#isClosed, 'a file is closed once');
    this.#isClosed = true;
    if (this.#pending === 0) fs.closeSync(this.#descriptor);
  }

  #readFrom(start: number, position: number, length: number, target: Buffer): number {
    let filled = start;
    while (filled < length) {
      const bytes = fs.readSync(this.#descriptor, target, filled, length - filled, position + filled);
      if (bytes === 0) break;
      filled += bytes;
    }
    return filled;
  }
}
