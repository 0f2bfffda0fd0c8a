/**
 * Log sequence number: an entry's position in one partition's log. The first entry has LSN 1; 0 precedes all
 * entries. LSNs are logical: engines multiplex all partitions of a node into one physical stream.
 */
export type Lsn = number;

/** Names a log; the same physical partition has the same number in every region. From 1 to 2^32 - 1. */
export type PartitionNumber = number;

/** The maximum size of one entry. */
export const ENTRY_BYTES_MAX = 16 << 20;
/** The limit for an entry with a large item. No log accepts a longer entry. */
export const LARGE_ENTRY_BYTES_MAX = 384 << 20;

/** The log does not end at the expected tail: another writer appended, so the caller is no longer leader. */
export class FencedError extends Error {
  override name = 'FencedError';
  readonly expected: Lsn;
  readonly actual: Lsn;

  constructor(expected: Lsn, actual: Lsn) {
    super(`append expected the log to end at ${expected}, but it ends at ${actual}`);
    this.expected = expected;
    this.actual = actual;
  }
}

/** Durable bytes have become unreadable. Never repaired by truncation: the operator must be told. */
export class LogDamagedError extends Error {
  override name = 'LogDamagedError';
}

/** Damage in the files of a log, as opposed to entries or checkpoints that do not fit together. */
export class SegmentDamagedError extends LogDamagedError {
  override name = 'SegmentDamagedError';
}

/** A newer version of this program wrote the log, and this one cannot read it. Nothing was changed. */
export class LogVersionError extends Error {
  override name = 'LogVersionError';
  readonly found: number;
  readonly supported: number;

  constructor(name: string, found: number, supported: number) {
    super(`${name} has format ${found}; this version of Orrery reads formats up to ${supported}`);
    this.found = found;
    this.supported = supported;
  }
}

/** Another process or instance has the log open; two writers would corrupt it. */
export class LogLockedError extends Error {
  override name = 'LogLockedError';

  constructor(directory: string) {
    super(`the log in ${directory} is open already, here or in another process`);
  }
}

/**
 * A durable, totally ordered log for each partition. This module is the only source of durability.
 *
 * Callers must use a single writer per partition and must not mutate entries after passing them in. Appends
 * may be pipelined, each expecting the tail that the previous one will produce. An entry has 1 to
 * `LARGE_ENTRY_BYTES_MAX` bytes.
 */
export interface Log {
  /** LSN of the last durable entry; 0 when empty or unknown. */
  tail(partition: PartitionNumber): Lsn;
  /** LSN of the oldest retained entry; tail + 1 if there is none. */
  head(partition: PartitionNumber): Lsn;
  /**
   * Atomically appends the entries after `expectedTail` and resolves with the new tail once they are durable.
   * Rejects with FencedError if the log, including in-flight appends, does not end at `expectedTail`. After a
   * disk failure, this and all later calls reject and `failed` resolves: the process must stop, since a
   * retried fsync can report success for pages that the first one lost.
   */
  append(partition: PartitionNumber, expectedTail: Lsn, entries: readonly Uint8Array[]): Promise<Lsn>;
  /**
   * The appends that `work` makes before it returns, to any partitions, become durable all or none.
   * If `mayWait` is true afterwards, they wait a few milliseconds to share a sync with the next append.
   */
  atomically<T>(work: () => T, mayWait?: () => boolean): T;
  /**
   * Reads durable entries in order from `fromLsn`: up to about `bytesMax` bytes, but at least one entry if
   * any exists; empty at the tail. Rejects with RangeError if `fromLsn` is below the head, and with
   * LogDamagedError on corruption. Entries may be views of larger buffers: copy any that you retain.
   */
  read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]>;
  /** True if reading one entry does not fetch the whole batch in which it was appended. */
  readonly hasRandomAccess?: boolean;
  /**
   * Calls `listener` after each group commit with the partitions that grew: after their tails advance and
   * before the callers awaiting the appends resume. Returns a function that unsubscribes.
   */
  onDurable(listener: (partitions: readonly PartitionNumber[]) => void): () => void;
  /**
   * Allows the engine to discard entries up to and including `lsn`, at most the tail; resolves once the trim
   * is durable. Space that the entries share with retained ones returns only with `compact`.
   */
  trim(partition: PartitionNumber, lsn: Lsn): Promise<void>;
  /**
   * Reclaims the space that discarded entries still take. Call it after a series of trims.
   * A rejection loses nothing. Engines whose trims free all space at once do not have it.
   */
  compact?(): Promise<void>;
  /**
   * Durably discards all entries and moves the tail forward to `lsn`, because a checkpoint from elsewhere
   * replaces them. No append to the partition may be in flight.
   */
  startAt(partition: PartitionNumber, lsn: Lsn): Promise<void>;
  /**
   * Deletes a partition and its entries; resolves once the deletion is durable. The number must not be
   * reused: appends after this call reject with DatabaseError `PartitionKeyRangeGone`.
   */
  drop(partition: PartitionNumber): Promise<void>;
  /** Numbers of all partitions with a log, including empty ones that were appended to once. */
  partitions(): PartitionNumber[];
  /** Resolves with the cause once the log has failed and can no longer uphold its guarantees. */
  readonly failed: Promise<unknown>;
  /** Completes in-flight appends, then closes. */
  close(): Promise<void>;
}

/** Consecutive entries of one partition; see remote/batch.ts. */
export interface Batch {
  readonly partition: PartitionNumber;
  readonly firstLsn: Lsn;
  readonly lastLsn: Lsn;
  readonly data: Buffer;
}
