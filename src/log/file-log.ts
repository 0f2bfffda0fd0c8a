/**
 * The log on a local disk. All partitions append to one series of *segment* files. The newest segment is
 * *active*, and the full ones are *sealed*. A sealed segment is deleted once all of its entries are trimmed.
 * This file connects the parts: group commit, the writer and reader of segments, the supply of preallocated
 * files, compaction and the scrub.
 */

import { assert, memoryCap } from '../base/index.ts';
import type { Disk, Runtime } from '../runtime/index.ts';
import { checkRead } from './argument-checks.ts';
import { Compaction } from './compaction.ts';
import { CLOSING_RECORD, Confirmations } from './confirmation.ts';
import { FrameKind } from './frame.ts';
import { GroupCommit } from './group-commit.ts';
import { type Log, type LogDamagedError, LogLockedError, type Lsn, type PartitionNumber } from './log.ts';
import { PartitionTable } from './partition-table.ts';
import { recover } from './recovery.ts';
import { commitReplacement, isReplacing, replacementDisk, settleReplacement } from './repair/replacement.ts';
import { Scrub } from './scrub.ts';
import type { SealedSegment } from './sealed-segment.ts';
import { SegmentFiles } from './segment-files.ts';
import { inFolder, markOf, segmentNumber, segmentPath } from './segment-header.ts';
import { removeUnfinished, SegmentSupply } from './segment-supply.ts';
import { SpareSegments } from './spare-segments.ts';
import { StreamReader } from './stream-reader.ts';
import { type ActiveSegment, activate, nextSegmentBytes, StreamWriter } from './stream-writer.ts';
import { TailCache } from './tail-cache.ts';

export interface FileLogOptions {
  readonly disk: Disk;
  /** Created if it is missing. It must hold nothing but this log. */
  readonly directory: string;
  readonly runtime: Pick<Runtime, 'soon' | 'after' | 'uuid' | 'monotonicMs' | 'slices'>;
  /**
   * The size of a segment, the unit that trimming frees. Default 64 MiB; a larger append gets a larger one.
   */
  readonly segmentBytes?: number;
  /** Memory for the newest entries, which replication reads again soon. Default 16 MiB. */
  readonly tailCacheBytes?: number;
  /** While this is true, new segments are small, so that they leave the remaining space to deletions. */
  readonly isDiskFull?: () => boolean;
  /**
   * While this is true, a busy log reuses the files of discarded segments (spare-segments.ts), and does not
   * allocate the space for large groups ahead.
   */
  readonly hasRoomForSpares?: () => boolean;
  /** How soon a group is confirmed (confirmation.ts). By default, only by a clean close. */
  readonly confirmAfterMs?: number;
}

export interface FileLog extends Log {
  /** The log's disk usage. */
  retention(): LogRetention;
  /**
   * Slowly reads all sealed segments once, and resolves with the damage that it found. The next `compact`
   * rewrites a damaged segment if it can. Resolves early if the log is closed. Calls must not overlap.
   */
  scrub(): Promise<LogDamagedError[]>;
}

export interface LogRetention {
  readonly segments: number;
  readonly sizeBytes: number;
  /** Excludes preallocated space. */
  readonly usedBytes: number;
}

const SEGMENT_BYTES = 64 << 20;
const VERIFY_BYTES = 1 << 20;

/**
 * Opens the embedded log in a folder, and recovers from any crash. All partitions of a node share one stream
 * of segment files. Everything that arrives during one sync goes out in the next write and sync: see
 * `GroupCommit`.
 *
 * The entries that `read` returns are views of larger buffers: copy any that you retain.
 *
 * @throws LogLockedError if the log is already open, LogDamagedError with segment and offset if durable data
 * cannot be read, LogVersionError if a newer version wrote it.
 */
export async function openFileLog(options: FileLogOptions): Promise<FileLog> {
  const unlock = await lockFolder(options);
  try {
    return await SegmentLog.open(options, unlock);
  } catch (error) {
    await unlock();
    throw inFolder(error, options.directory);
  }
}

/**
 * Replaces a closed log by a new one that `fill` writes. The old segments stay as they are until the new log
 * has been read back, and are then set aside. Returns their new names.
 * @throws LogLockedError, and what `fill` throws.
 */
export async function replaceFileLog(
  options: FileLogOptions,
  fill: (log: Log) => Promise<void>,
): Promise<string[]> {
  const { disk, directory } = options;
  const unlock = await lockFolder(options);
  const withNew = async (work: (log: Log) => Promise<void>) => {
    const log = await SegmentLog.open({ ...options, disk: replacementDisk(disk) }, async () => undefined);
    await work(log).finally(() => log.close());
  };
  try {
    await withNew(fill);
    await withNew(async (log) => {
      for (const partition of log.partitions())
        for (let lsn = log.head(partition); lsn <= log.tail(partition);)
          lsn += (await log.read(partition, lsn, VERIFY_BYTES)).length;
    });
    return await commitReplacement(disk, directory);
  } finally {
    await unlock();
  }
}

/** Locks the folder, and clears up what a crash has left unfinished. Returns the function that unlocks it. */
async function lockFolder({ disk, directory }: FileLogOptions): Promise<() => Promise<void>> {
  await disk.makeDirectory(directory, 'owner');
  const unlock = await disk.lock(`${directory}/lock`);
  if (unlock === undefined) throw new LogLockedError(directory);
  try {
    const names = await disk.list(directory);
    await removeUnfinished(disk, directory, names);
    await settleReplacement(disk, directory, names);
    return unlock;
  } catch (error) {
    await unlock();
    throw error;
  }
}

/** Whether the folder holds a log, so that `openFileLog` would not create a new one. */
export async function hasFileLog(disk: Disk, directory: string): Promise<boolean> {
  const names = await disk.list(directory);
  return isReplacing(names) || names.some((name) => segmentNumber(name) !== undefined);
}

/** The recovered state from which a log is constructed. */
interface Parts {
  readonly options: FileLogOptions;
  readonly unlock: () => Promise<void>;
  readonly table: PartitionTable;
  readonly supply: SegmentSupply;
  readonly spares: SpareSegments;
  readonly sealed: SealedSegment[];
  readonly active: ActiveSegment;
}

class SegmentLog implements FileLog {
  readonly hasRandomAccess = true;
  readonly #options: FileLogOptions;
  readonly #unlock: () => Promise<void>;
  readonly #table: PartitionTable;
  readonly #supply: SegmentSupply;
  readonly #spares: SpareSegments;
  readonly #files: SegmentFiles;
  readonly #writer: StreamWriter;
  readonly #reader: StreamReader;
  readonly #commits: GroupCommit;
  readonly #scrub: Scrub;
  readonly #compaction: Compaction;
  readonly #confirmations: Confirmations | undefined;
  #compacting: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  static async open(options: FileLogOptions, unlock: () => Promise<void>): Promise<SegmentLog> {
    const { disk, directory, runtime, segmentBytes = SEGMENT_BYTES } = options;
    const recovered = await recover({ disk, directory });
    const logId = recovered?.logId ?? Buffer.concat([markOf(runtime.uuid()), markOf(runtime.uuid())]);
    const spares = new SpareSegments(disk, runtime, options.hasRoomForSpares);
    const supply = new SegmentSupply({ ...options, logId, spares });
    const active = recovered?.active ?? activate(await supply.take(1, nextSegmentBytes(0, segmentBytes)), 0);
    const { table = new PartitionTable(), sealed = [] } = recovered ?? {};
    const log = new SegmentLog({ options, unlock, table, supply, spares, sealed, active });
    // A crash may have come between a trim and the deletion of the segments that it freed.
    log.#collect().catch(() => undefined);
    return log;
  }

  private constructor(parts: Parts) {
    const { options, table, supply, sealed, active } = parts;
    this.#options = options;
    this.#unlock = parts.unlock;
    this.#table = table;
    this.#supply = supply;
    this.#spares = parts.spares;
    this.#files = new SegmentFiles(options.disk, options.directory);
    this.#scrub = new Scrub(this.#files, options.runtime);
    const cache = new TailCache(options.tailCacheBytes ?? memoryCap('logTail'));
    this.#writer = new StreamWriter({
      supply,
      cache,
      table,
      segmentBytes: options.segmentBytes ?? SEGMENT_BYTES,
      sealed,
      active,
      onSealFailed: (reason) => this.#commits.fail(reason),
    });
    this.#reader = new StreamReader({ ...options, files: this.#files, cache, segments: this.#writer });
    if (options.confirmAfterMs !== undefined) {
      this.#confirmations = new Confirmations(options.runtime, table, options.confirmAfterMs, (record) => {
        // A failure of the log is reported through `failed`.
        this.#commits.write(record).catch(() => undefined);
      });
    }
    this.#commits = new GroupCommit(table, options.runtime, {
      commit: (records) => this.#writer.commit(this.#confirmations?.complete(records) ?? records),
      onNote: ({ kind, lsn }) => {
        if (kind === FrameKind.discard) this.#writer.remove(lsn);
      },
    });
    this.#compaction = new Compaction({
      ...options,
      table,
      writer: this.#writer,
      reader: this.#reader,
      isOpen: () => this.#commits.isOpen,
      discard: (segment) => this.#discard(segment),
    });
  }

  get failed(): Promise<unknown> {
    return this.#commits.failed;
  }

  tail(partition: PartitionNumber): Lsn {
    return this.#table.get(partition)?.tail ?? 0;
  }

  head(partition: PartitionNumber): Lsn {
    return this.#table.get(partition)?.head ?? 1;
  }

  partitions(): PartitionNumber[] {
    return this.#table.durable();
  }

  append(partition: PartitionNumber, expectedTail: Lsn, entries: readonly Uint8Array[]): Promise<Lsn> {
    return this.#commits.append(partition, expectedTail, entries);
  }

  atomically<T>(work: () => T, mayWait?: () => boolean): T {
    return this.#commits.atomically(work, mayWait);
  }

  onDurable(listener: (partitions: readonly PartitionNumber[]) => void): () => void {
    return this.#commits.onDurable(listener);
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    assert(this.#closed === undefined, 'a closed log is not read');
    const state = this.#table.get(partition);
    checkRead(state, fromLsn);
    return state === undefined ? [] : this.#reader.read(state, fromLsn, bytesMax);
  }

  async trim(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    await this.#commits.trim(partition, lsn);
    await this.#collect();
  }

  async startAt(partition: PartitionNumber, lsn: Lsn): Promise<void> {
    await this.#commits.startAt(partition, lsn);
    await this.#collect();
  }

  async drop(partition: PartitionNumber): Promise<void> {
    await this.#commits.drop(partition);
    await this.#collect();
  }

  compact(): Promise<void> {
    this.#compacting ??= this.#compact();
    return this.#compacting;
  }

  async #compact(): Promise<void> {
    try {
      await this.#compaction.run();
      // A trim skips the segments that are being compacted.
      await this.#collect();
    } finally {
      this.#compacting = undefined;
    }
  }

  retention(): LogRetention {
    const { sealed, active } = this.#writer;
    return {
      segments: sealed.length + 1,
      sizeBytes: sealed.reduce((sum, segment) => sum + segment.sizeBytes, active.capacity),
      usedBytes: sealed.reduce((sum, segment) => sum + segment.sizeBytes, active.end),
    };
  }

  async scrub(): Promise<LogDamagedError[]> {
    const found = await this.#scrub.run([...this.#writer.sealed]);
    return found.map((damage) => inFolder(damage, this.#options.directory));
  }

  close(): Promise<void> {
    this.#closed ??= this.#finish();
    return this.#closed;
  }

  async #finish(): Promise<void> {
    this.#scrub.stop();
    this.#confirmations?.stop();
    // End with a `close` group, so that damage to the last real group is never mistaken for a torn tail.
    await this.#commits.finish(CLOSING_RECORD);
    await this.#compacting?.catch(() => undefined);
    this.#files.close();
    // A failed disk may fail again here, but no acknowledged write depends on these calls.
    await this.#supply.close().catch(() => undefined);
    await this.#writer.close().catch(() => undefined);
    await this.#unlock();
  }

  /** Deletes the segments whose entries have all been trimmed or dropped. */
  async #collect(): Promise<void> {
    const useless = this.#writer.sealed.filter(
      (segment) => !segment.isDiscarding && segment.isForgotten(this.#table),
    );
    for (const segment of useless) segment.isDiscarding = true;
    await Promise.all(useless.map((segment) => this.#discard(segment)));
  }

  async #discard(segment: SealedSegment): Promise<void> {
    // Its footer may still be being written.
    await this.#writer.settled();
    if (!this.#commits.isOpen) return;
    // Log the deletion first: recovery treats a segment that is missing without such a record as damage.
    await this.#commits.write({ kind: FrameKind.discard, partition: 0, lsn: segment.number });
    this.#reader.forget(segment);
    // If the removal fails, the next recovery removes the file.
    await this.#spares.retire(segmentPath(this.#options.directory, segment.number)).catch(() => undefined);
  }
}
