import type { Disk, DiskFile, Runtime } from '../runtime/index.ts';
import {
  DATA_START,
  encodeSegmentHeader,
  markOf,
  type SegmentHeader,
  seedOf,
  segmentName,
  segmentPath,
  UNFINISHED,
} from './segment-header.ts';
import { writeZeros } from './segment-scan.ts';
import type { SpareSegments } from './spare-segments.ts';

/**
 * The bytes zeroed or read in one step, and the pause between steps. A disk serializes syncs, so an append
 * may have to wait for one step. This gives at most 64 MiB/s; a faster log makes the fill urgent.
 */
const STEP_BYTES = 256 << 10;
const REST_MS = 4;
/** The step size once a writer is waiting, and the smallest segment that such a writer gets. */
const URGENT_STEP_BYTES = 4 << 20;
/** The size of a segment without zeros. It is small, because small groups may follow the large ones. */
const UNFILLED_BYTES = 8 << 20;

/** A segment with a durable header, a durable name, and zeros or a spare's bytes where its groups will go. */
export interface NewSegment {
  readonly header: SegmentHeader;
  readonly file: DiskFile;
  /** The file's size. Groups may extend beyond it, but then each sync must write the inode too. */
  readonly capacity: number;
}

interface Preparation {
  readonly number: number;
  readonly bytes: number;
  readonly isFilled: boolean;
  /** Set once a writer is waiting: the fill stops pausing, and ends early. */
  isUrgent: boolean;
  /** Cuts the pause between two steps short. */
  wake: (() => void) | undefined;
  readonly segment: Promise<NewSegment>;
}

/**
 * Preallocates segments. A file that is already filled with zeros takes appends 1.4 to 1.6 times as fast,
 * because a sync then need not write the inode as well. Large groups gain nothing from that, and would have
 * their bytes written twice, so on a disk with room their segments stay sparse.
 */
export class SegmentSupply {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #runtime: Pick<Runtime, 'uuid' | 'after'>;
  readonly #logId: Buffer;
  readonly #isDiskFull: (() => boolean) | undefined;
  readonly #hasRoom: (() => boolean) | undefined;
  readonly #spares: SpareSegments;
  #next: Preparation | undefined;
  #isClosed = false;

  constructor(parts: {
    disk: Disk;
    directory: string;
    runtime: Pick<Runtime, 'uuid' | 'after'>;
    logId: Buffer;
    spares: SpareSegments;
    isDiskFull?: (() => boolean) | undefined;
    hasRoomForSpares?: (() => boolean) | undefined;
  }) {
    this.#hasRoom = parts.hasRoomForSpares;
    this.#isDiskFull = parts.isDiskFull;
    this.#disk = parts.disk;
    this.#directory = parts.directory;
    this.#runtime = parts.runtime;
    this.#logId = parts.logId;
    this.#spares = parts.spares;
  }

  /** Starts creating segment `number` in the background, unless that has begun. */
  prepare(number: number, bytes: number, hasLargeGroups = false): void {
    if (this.#next !== undefined || this.#isClosed) return;
    const preparation: Preparation = {
      number,
      bytes,
      isFilled: !hasLargeGroups || this.#hasRoom?.() !== true,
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
    if (number > 1) this.#spares.noteFilled();
    return segment;
  }

  /** Deletes the prepared segment, if it was not taken, and the spares. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#spares.clear();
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
    const isSpare = await this.#spares.moveTo(unfinished);
    const file = await this.#disk.open(unfinished, isSpare ? 'write' : 'create');
    try {
      const mark = markOf(this.#runtime.uuid());
      const header = { number: preparation.number, mark, seed: seedOf(mark), logId: this.#logId };
      await file.write(0, [encodeSegmentHeader(header)]);
      const allocated = isSpare ? await this.#adopt(file, preparation) : DATA_START;
      const capacity = preparation.isFilled
        ? await this.#fill(file, allocated, preparation)
        : await extendSparsely(file, Math.max(allocated, Math.min(preparation.bytes, UNFILLED_BYTES)));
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

  /**
   * Cuts a spare to the wanted size, and returns its size. Reads it into the page cache, because an append to
   * part of an uncached page would wait for the disk to read that page.
   */
  async #adopt(file: DiskFile, preparation: Preparation): Promise<number> {
    const size = Math.max(DATA_START, Math.min(await file.size(), preparation.bytes));
    await file.truncate(size);
    // V8 would answer a segment's worth of new buffers with a major collection.
    const scratch = Buffer.allocUnsafeSlow(STEP_BYTES);
    for (let at = DATA_START; at < size && !preparation.isUrgent; at += STEP_BYTES) {
      await file.read(at, Math.min(STEP_BYTES, size - at), scratch);
      if (!preparation.isUrgent) await this.#rest(preparation);
    }
    return size;
  }

  /** Extends the file with zeros from `start` on, syncs it, and returns its size. */
  async #fill(file: DiskFile, start: number, preparation: Preparation): Promise<number> {
    let end = start;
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

/** Gives the file its size without writing to it, syncs it, and returns that size. */
async function extendSparsely(file: DiskFile, size: number): Promise<number> {
  await file.truncate(size);
  await file.sync();
  return size;
}

function hurry(preparation: Preparation): void {
  preparation.isUrgent = true;
  preparation.wake?.();
}

/** Removes the spares, and segments that were still being created when the process ended. */
export async function removeUnfinished(
  disk: Disk,
  directory: string,
  names: readonly string[],
): Promise<void> {
  const unfinished = names.filter((name) => name.endsWith(segmentName(0).slice(-8) + UNFINISHED));
  for (const name of unfinished) await disk.remove(`${directory}/${name}`);
}
