import { join } from 'node:path';
import type { Disk, DiskFile, Runtime } from '../runtime/index.ts';
import {
  DATA_START,
  encodeSegmentHeader,
  markOf,
  type SegmentHeader,
  seedOf,
  segmentName,
  segmentPath,
} from './segment-header.ts';
import { writeZeros } from './segment-scan.ts';

/**
 * The bytes zeroed and synced in one step, and the pause between steps. A disk serializes syncs, so an append
 * may have to wait for one step. This gives at most 64 MiB/s; a faster log makes the fill urgent.
 */
const STEP_BYTES = 256 << 10;
const REST_MS = 4;
/** The step size once a writer is waiting, and the smallest segment that such a writer gets. */
const URGENT_STEP_BYTES = 4 << 20;
export const UNFINISHED = '.new';

/** A segment with a durable header, a durable name, and zeros where its groups will go. */
export interface NewSegment {
  readonly header: SegmentHeader;
  readonly file: DiskFile;
  /** The file's size. Groups may extend beyond it, but then each sync must write the inode too. */
  readonly capacity: number;
}

interface Preparation {
  readonly number: number;
  readonly bytes: number;
  /** Set once a writer is waiting: the fill stops pausing, and ends early. */
  isUrgent: boolean;
  /** Cuts the pause between two steps short. */
  wake: (() => void) | undefined;
  readonly segment: Promise<NewSegment>;
}

/**
 * Preallocates segments. A file that is already filled with zeros takes appends 1.4 to 1.6 times as fast,
 * because a sync then need not write the inode as well.
 */
export class SegmentSupply {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #runtime: Pick<Runtime, 'uuid' | 'after'>;
  readonly #logId: Buffer;
  readonly #isDiskFull: (() => boolean) | undefined;
  #next: Preparation | undefined;
  #isClosed = false;

  constructor(parts: {
    disk: Disk;
    directory: string;
    runtime: Pick<Runtime, 'uuid' | 'after'>;
    logId: Buffer;
    isDiskFull?: (() => boolean) | undefined;
  }) {
    this.#isDiskFull = parts.isDiskFull;
    this.#disk = parts.disk;
    this.#directory = parts.directory;
    this.#runtime = parts.runtime;
    this.#logId = parts.logId;
  }

  /** Starts creating segment `number` in the background, unless that has begun. */
  prepare(number: number, bytes: number): void {
    if (this.#next !== undefined || this.#isClosed) return;
    const preparation: Preparation = {
      number,
      bytes,
      isUrgent: false,
      wake: undefined,
      segment: Promise.resolve().then(() => this.#make(preparation)),
    };
    // A failure matters only when the segment is needed; until then the disk may recover or be given space.
    preparation.segment.catch(() => {
      if (this.#next === preparation && !preparation.isUrgent) this.#next = undefined;
    });
    this.#next = preparation;
  }

  /** Returns segment `number`, immediately if it is already prepared. */
  async take(number: number, bytes: number): Promise<NewSegment> {
    if (this.#next === undefined) this.prepare(number, bytes);
    const preparation = this.#next;
    if (preparation === undefined || preparation.number !== number) {
      throw new RangeError(`segment ${number} was not the next one`);
    }
    hurry(preparation);
    const segment = await preparation.segment;
    this.#next = undefined;
    return segment;
  }

  /** Deletes the prepared segment, if it was not taken. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const preparation = this.#next;
    if (preparation === undefined) return;
    hurry(preparation);
    const segment = await preparation.segment.catch(() => undefined);
    if (segment === undefined) return;
    await segment.file.close();
    await this.#disk.remove(segmentPath(this.#directory, preparation.number));
  }

  async #make(preparation: Preparation): Promise<NewSegment> {
    const path = segmentPath(this.#directory, preparation.number);
    const unfinished = path + UNFINISHED;
    await this.#disk.remove(unfinished);
    const file = await this.#disk.open(unfinished, 'create');
    try {
      const mark = markOf(this.#runtime.uuid());
      const header = { number: preparation.number, mark, seed: seedOf(mark), logId: this.#logId };
      await file.write(0, [encodeSegmentHeader(header)]);
      const capacity = await this.#fill(file, preparation);
      // Rename last, so that a file with a segment's name is always complete.
      await this.#disk.rename(unfinished, path);
      await this.#disk.syncDirectory(this.#directory);
      return { header, file, capacity };
    } catch (error) {
      await file.close().catch(() => undefined);
      await this.#disk.remove(unfinished).catch(() => undefined);
      throw error;
    }
  }

  async #fill(file: DiskFile, preparation: Preparation): Promise<number> {
    let end = DATA_START;
    for (;;) {
      const isShort = this.#isDiskFull?.() === true;
      const step = preparation.isUrgent && !isShort ? URGENT_STEP_BYTES : STEP_BYTES;
      const next = Math.max(DATA_START, Math.min(end + step, preparation.bytes));
      await writeZeros(file, end, next);
      await file.sync();
      end = next;
      if (isShort || end >= preparation.bytes || (preparation.isUrgent && end >= URGENT_STEP_BYTES)) break;
      if (!preparation.isUrgent) await this.#rest(preparation);
    }
    return end;
  }

  #rest(preparation: Preparation): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#runtime.after(REST_MS, resolve);
      preparation.wake = () => {
        cancel();
        resolve();
      };
    });
  }
}

function hurry(preparation: Preparation): void {
  preparation.isUrgent = true;
  preparation.wake?.();
}

/** Removes segments that were still being created when the process ended. */
export async function removeUnfinished(
  disk: Disk,
  directory: string,
  names: readonly string[],
): Promise<void> {
  const unfinished = names.filter((name) => name.endsWith(segmentName(0).slice(-8) + UNFINISHED));
  for (const name of unfinished) await disk.remove(join(directory, name));
}
