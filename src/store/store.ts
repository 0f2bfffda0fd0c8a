import type { Cancel } from '../runtime/index.ts';

/** One change of a batch; `value: undefined` deletes. */
export interface StoreWrite {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
}

export interface ScanRange {
  readonly from: Uint8Array;
  /** Exclusive. */
  readonly to: Uint8Array;
  readonly reverse?: boolean;
}

/** The store has failed: close and reopen it, and rebuild it if reopening fails. */
export class StoreFailedError extends Error {
  override name = 'StoreFailedError';
}

/** Stored bytes differ from what was written. Reopening cannot help: rebuild the store. */
export class StoreDamagedError extends StoreFailedError {
  override name = 'StoreDamagedError';
}

/** A newer version wrote the store. It is not corrupt and must not be destroyed. */
export class StoreVersionError extends Error {
  override name = 'StoreVersionError';
}

/** Another process or instance has the store open. It is not corrupt and must not be destroyed. */
export class StoreLockedError extends Error {
  override name = 'StoreLockedError';
}

/** A store of data format 5 or earlier cannot be migrated for now. It is whole and must not be destroyed. */
export class StoreMigrationError extends Error {
  override name = 'StoreMigrationError';
}

/** @throws StoreVersionError for a newer format, and StoreFailedError for one that has to be rebuilt. */
export function demandFormat(
  version: number,
  wanted: { readonly directory: string; readonly formatVersion: number },
): void {
  const { directory, formatVersion } = wanted;
  if (version === formatVersion) return;
  const found = `${directory} has format version ${version}`;
  if (version > formatVersion)
    throw new StoreVersionError(`${found}, but this program knows versions up to ${formatVersion}`);
  throw new StoreFailedError(`${found}, which is too old`);
}

/**
 * Ordered key-value store for materialized views, which can be discarded and rebuilt from the log. Every
 * method rejects (or throws) with StoreFailedError after damage or an I/O error, and after `close`. After
 * a full disk only writes do.
 *
 * Keys must have at least one byte, and sort below eight 0xFF bytes. Callers must not mutate the arguments of
 * `write` or `getMany` until the call resolves, and must never mutate a buffer that the store returns.
 */
export interface Store {
  /** Undefined for the tests' store in memory. */
  readonly files?: StoreFiles;
  /** The cheapest single read. May block on an uncached block, so use it only for point lookups. */
  get(key: Uint8Array): Buffer | undefined;
  getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]>;
  /** A point-in-time view, unaffected by later writes. Always close it: it pins storage space. */
  snapshot(): StoreSnapshot;
  /**
   * Applies the writes atomically; they are durable when the promise resolves, and may be readable earlier.
   * The last write to a key in the list wins. Calls take effect in call order, even when they overlap.
   */
  write(writes: readonly StoreWrite[]): Promise<void>;
  /** Like `write`, but built incrementally, so that a large batch is not held in memory twice. */
  batch(): StoreBatch;
  /** Durably deletes every key in [from, to) written by earlier calls. A large range is freed unread. */
  clear(from: Uint8Array, to: Uint8Array): Promise<void>;
  /** Completes in-flight writes and waits until every snapshot is closed. */
  close(): Promise<void>;
}

/** The operations that only a store on disk has. */
export interface StoreFiles {
  /** Resolves when the store finds damage, in a read or in the background. */
  readonly damaged: Promise<StoreDamagedError>;
  /** The size of the write that has found the disk full, or 0. */
  lackingBytes(): number;
  /** About how much disk the keys in [from, to) take, overwritten ones included. */
  sizeOf(from: Uint8Array, to: Uint8Array): number;
  /** Frees the space of deleted and overwritten records in [from, to), in the background. */
  compact(from: Uint8Array, to: Uint8Array): void;
  /** Resolves when no compaction can go on for now, and the replaced files are deleted. */
  settled(): Promise<void>;
  /** Verifies all files in slow passes, and reports through `damaged`. Cancel it before closing the store. */
  scrub(): Cancel;
}

/** An atomic write batch. Call either `commit` or `abandon`, exactly once. */
export interface StoreBatch {
  /** `undefined` deletes. Later writes of one key win. */
  set(key: Uint8Array, value: Uint8Array | undefined): void;
  /** Applies the batch atomically and resolves once it is durable. Batches take effect in commit order. */
  commit(): Promise<void>;
  /** Discards the buffered writes. */
  abandon(): Promise<void>;
}

export interface StoreSnapshot {
  get(key: Uint8Array): Buffer | undefined;
  getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]>;
  /** Always close the cursor before the snapshot. */
  scan(range: ScanRange): StoreCursor;
  close(): Promise<void>;
}

/** Iterates over a key range. Calls must not overlap. */
export interface StoreCursor {
  /** Up to `count` further pairs in order; fewer only at the end, empty after it. */
  next(count: number): Promise<[key: Buffer, value: Buffer][]>;
  close(): Promise<void>;
}
