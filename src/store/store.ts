import { DatabaseError } from '../errors/index.ts';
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

/** The store has failed: close and reopen it, and set it aside if reopening fails. */
export class StoreFailedError extends Error {
  override name = 'StoreFailedError';
}

/** Stored bytes differ from what was written. Callers get it only if a store cannot open. */
export class StoreDamagedError extends StoreFailedError {
  override name = 'StoreDamagedError';
  /** The damaged file, and the offset of the block if only one is damaged. */
  place: { readonly file: string; readonly offset?: number } | undefined;
}

/** A range of keys cannot be read. The store goes on, and serves all other keys. */
export class DamagedRangeError extends DatabaseError {
  override name = 'DamagedRangeError';

  constructor(message: string, cause?: unknown) {
    super('ServiceUnavailable', message, { cause });
  }
}

/** The keys in [from, to) cannot be read until their owner clears them. */
export interface StoreDamage {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** Names the file by its path, and says what is wrong with it. */
  readonly finding: string;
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
 * Ordered key-value store for materialized views, which can be rebuilt from the log. A read that meets
 * damage rejects (or throws) with DamagedRangeError. Every method does so with StoreFailedError after an I/O
 * error, and after `close`. After a full disk only writes do.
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
  /** Durably deletes every key in [from, to) written by earlier calls. It need not be readable. */
  clear(from: Uint8Array, to: Uint8Array): Promise<void>;
  /** Completes in-flight writes and waits until every snapshot is closed. */
  close(): Promise<void>;
}

/** The operations that only a store on disk has. */
export interface StoreFiles {
  /** The damage that was found since the store opened, as far as it has not been cleared. */
  damage(): StoreDamage[];
  /** Calls the listener when `damage` has grown, before the caller of an asynchronous read learns of it. */
  onDamage(listener: () => void): Cancel;
  /** Call it when all that the store has lost is rebuilt. It bounds the files that were set aside. */
  releaseSetAside(): Promise<void>;
  /** The size of the write that has found the disk full, or 0. */
  lackingBytes(): number;
  /** About how much disk the keys in [from, to) take, overwritten ones included. */
  sizeOf(from: Uint8Array, to: Uint8Array): number;
  /** Frees the space of deleted and overwritten records in [from, to), in the background. */
  compact(from: Uint8Array, to: Uint8Array): void;
  /** Resolves when no compaction can go on for now, and the replaced files are deleted. */
  settled(): Promise<void>;
  /** Verifies all files once, and adds to `damage`. Before each read it awaits `pace`, and ends on false. */
  scrub(pace: (bytes: number) => Promise<boolean>): Promise<void>;
}

/** An atomic write batch. Call either `commit` or `abandon`, exactly once. */
export interface StoreBatch {
  /** Copies the key and the value. `undefined` deletes. Later writes of one key win. */
  set(key: Uint8Array, value: Uint8Array | undefined): void;
  /** Takes back the writes so far to the keys in [from, to). */
  retract(from: Uint8Array, to: Uint8Array): void;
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
