import type { DiskFile, Runtime } from '../runtime/index.ts';
import { LogDamagedError } from './log.ts';
import { collectRows } from './replay.ts';
import type { SealedSegment } from './sealed-segment.ts';
import type { SegmentFiles } from './segment-files.ts';
import { readHeader, segmentName } from './segment-header.ts';

/** 4 MiB a second: a full segment takes 16 seconds, which is fine for background work. */
const BYTES_PER_MS = 4096;

/**
 * Verifies sealed segments in the background. Opening a log reads only their footers, and their entries may
 * go unread for years, until another region starts over. Bit rot should be found while other regions still
 * hold the data.
 */
export class Scrub {
  readonly #files: SegmentFiles;
  readonly #runtime: Pick<Runtime, 'after'>;
  #wake: (() => void) | undefined;
  #isStopped = false;

  constructor(files: SegmentFiles, runtime: Pick<Runtime, 'after'>) {
    this.#files = files;
    this.#runtime = runtime;
  }

  /** Returns at most one error for each segment. After `stop`, returns the errors found so far. */
  async run(segments: readonly SealedSegment[]): Promise<LogDamagedError[]> {
    const found: LogDamagedError[] = [];
    for (const segment of segments) {
      const damage = await this.#check(segment);
      if (this.#isStopped) break;
      segment.isDamaged = damage !== undefined;
      if (damage !== undefined) found.push(damage);
    }
    return found;
  }

  /** Ends the current run, and all later ones. */
  stop(): void {
    this.#isStopped = true;
    this.#wake?.();
  }

  async #check(segment: SealedSegment): Promise<LogDamagedError | undefined> {
    try {
      const file = this.#paced(segment);
      // Reads use the header in memory, but the next start needs the one on disk.
      await readHeader(file, segment.number);
      await collectRows(file, segment.header, segment.extent);
      return undefined;
    } catch (error) {
      // A segment that is being deleted or replaced may be unreadable, which does not matter.
      if (segment.isDiscarding) return undefined;
      if (error instanceof LogDamagedError) return error;
      const reason = error instanceof Error ? error.message : String(error);
      return new LogDamagedError(`log segment ${segmentName(segment.number)} cannot be read: ${reason}`, {
        cause: error,
      });
    }
  }

  /** The segment's file, with reads throttled so that other I/O is hardly affected. */
  #paced({ number }: SealedSegment): Pick<DiskFile, 'read'> {
    return {
      read: async (position, length) => {
        await this.#rest(length / BYTES_PER_MS);
        return this.#isStopped ? Buffer.alloc(0) : this.#files.read(number, position, length);
      },
    };
  }

  async #rest(ms: number): Promise<void> {
    if (this.#isStopped) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#runtime.after(ms, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }
}
