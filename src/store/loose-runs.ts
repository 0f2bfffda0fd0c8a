/**
 * Reads run files without their manifest, index blocks and trailers, for a salvage. Only the manifest tells
 * which of two runs is the newer, so the caller gets every version of a key.
 */
import { compareBytes } from '../base/index.ts';
import { type Disk, readWholeFile, setAsideName } from '../runtime/index.ts';
import { Block, seedOf } from './files/block.ts';
import { copyOf } from './files/record.ts';
import { RUN_FILES } from './manifest.ts';
import { type KeyRange, overlaps } from './runs.ts';

export interface LooseRecord {
  readonly key: Buffer;
  /** Undefined for a tombstone. */
  readonly value: Buffer | undefined;
  /** A later batch is newer. Undefined for the output of a compaction, which may be of any age. */
  readonly batch: number | undefined;
}

interface LooseFile {
  readonly path: string;
  /** The name under which it was written, on which its checksums depend. */
  readonly original: string;
  /** Of its intact blocks; undefined until it was read once. */
  keys?: KeyRange;
}

const NO_KEYS: KeyRange = { from: Buffer.alloc(0), to: Buffer.alloc(0) };

/** The runs that are in use, or those that were set aside together. */
export class LooseRuns {
  readonly isSetAside: boolean;
  readonly #disk: Disk;
  readonly #files: LooseFile[] = [];

  private constructor(disk: Disk, isSetAside: boolean) {
    this.#disk = disk;
    this.isSetAside = isSetAside;
  }

  static async in(disk: Disk, directory: string): Promise<LooseRuns[]> {
    const groups = new Map<number, LooseRuns>();
    for (const name of await disk.list(directory)) {
      const { original, number } = setAsideName(name) ?? { original: name, number: 0 };
      if (!RUN_FILES.test(original)) continue;
      const group = groups.get(number) ?? new LooseRuns(disk, number > 0);
      group.#files.push({ path: `${directory}/${name}`, original });
      groups.set(number, group);
    }
    return [...groups.values()];
  }

  /** The records of the intact blocks, file by file. */
  async *records(range: KeyRange): AsyncGenerator<LooseRecord> {
    for (const file of this.#files) {
      if (file.keys !== undefined && !overlaps(file.keys, range)) continue;
      const batch = file.original[0] === 'b' ? Number.parseInt(file.original.slice(1), 10) : undefined;
      let [first, last]: (Buffer | undefined)[] = [];
      for (const block of Block.dataBlocksIn(await this.#read(file), seedOf(file.original))) {
        for (let place = 0; place < block.count; place++) {
          const key = copyOf(block.bytes, block.keyAt(place), block.valueAt(place));
          [first, last] = [first ?? key, key];
          if (compareBytes(key, range.from) >= 0 && compareBytes(key, range.to) < 0)
            yield { key, value: block.isTombstone(place) ? undefined : block.value(place), batch };
        }
      }
      file.keys = first && last ? { from: first, to: Buffer.concat([last, Buffer.of(0)]) } : NO_KEYS;
    }
  }

  /** Empty if the disk cannot read the file, or the store has deleted it since. */
  #read({ path }: LooseFile): Promise<Buffer> {
    return readWholeFile(this.#disk, path).catch((error: unknown) => {
      if (['EIO', 'ENOENT'].includes(Object(error).code)) return Buffer.alloc(0);
      throw error;
    });
  }
}
