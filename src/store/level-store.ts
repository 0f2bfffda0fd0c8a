/**
 * The store on disk: LevelDB by way of classic-level.
 *
 * An LSM tree, because index keys fall all over the key space and a B-tree would rewrite a page for each.
 * Every batch is synced: LevelDB's recovery skips damaged records, so after a power cut an unsynced position
 * key could be there while earlier batches are not. Whatever still gets lost in the middle, the marks tell
 * (write-marks.ts). Checksums find damaged bytes (stored-value.ts, table-verification.ts). On macOS the
 * store depends on both: LevelDB's plain fsync does not flush the drive's cache there.
 */
import { ClassicLevel } from 'classic-level';
import { assert, compareBytes } from '../base/index.ts';
import { createNodeDisk, GradualDeletion, isDiskFull } from '../runtime/index.ts';
import { type LevelBatch, LevelBatches } from './level-batches.ts';
import { clearRange } from './range-clearing.ts';
import {
  type ScanRange,
  type Store,
  type StoreBatch,
  type StoreCursor,
  StoreFailedError,
  StoreLockedError,
  StoreShortageError,
  type StoreSnapshot,
  StoreVersionError,
  type StoreWrite,
} from './store.ts';
import { StoreLife } from './store-life.ts';
import { fromStored, toStored } from './stored-value.ts';
import { removeLinks, watchTables } from './table-links.ts';
import { CAN_LIMIT_MAPPINGS, limitMappings } from './table-mappings.ts';
import { type TableFiles, verifyTables } from './table-verification.ts';
import { lastMark, MARK_VALUE, markKey, RESERVED } from './write-marks.ts';
import { WriteTurns } from './write-turns.ts';

const MIB = 1024 * 1024;
/**
 * Bytes that one call into the engine may gather for a cursor. Its default is the size of a few items; and a
 * call that gives thousands makes buffers for all of them in one turn of the event loop.
 */
const CURSOR_BYTES = MIB / 8;
/** Size of a table file. Smaller ones make shorter compactions. */
const TABLE_BYTES = 3 * MIB;
/** A read decompresses a whole block. Smaller ones compress worse and cost compactions more system calls. */
const BLOCK_BYTES = 4 << 10;
/** An open table keeps its index and its filter in memory, or all its pages if it is mapped. */
const OPEN_FILES = CAN_LIMIT_MAPPINGS ? 2000 : 74;
/** Files that are held open in order to be deleted gradually. */
const GRADUAL_FILES = 128;
/** The engine tells of ENOSPC, EDQUOT, EMFILE, ENFILE and ENOMEM in the system's words alone. */
const SHORTAGE = /No space left on device|quota exceeded|Too many open files|Cannot allocate memory/;
/** Node.js reports the same by code. */
const SHORTAGE_CODES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM'];
const FORMAT_KEY = Buffer.concat([RESERVED, Buffer.from('format')]);
const ENCODINGS = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const;

type Level = ClassicLevel<Uint8Array, Uint8Array>;
type LevelSnapshotHandle = ReturnType<Level['snapshot']>;

export interface LevelStoreOptions {
  /** Made when missing, with its parents. */
  readonly directory: string;
  /** What the keys and values mean now; a whole number from 1. Default 1. */
  readonly formatVersion?: number;
  /**
   * Rewrites what version `from` left behind; may run again after a crash. Without it an older store is
   * refused with StoreFailedError, since it can be built anew from the log.
   */
  readonly upgrade?: (store: Store, from: number) => Promise<void>;
  /** Two of them may be in memory. Larger: fewer write stalls, slower opening. Default 16 MiB. */
  readonly writeBufferBytes?: number;
  /** Uncompressed blocks kept for reads. Default 8 MiB. */
  readonly cacheBytes?: number;
}

/**
 * @throws StoreLockedError when the directory is open elsewhere, StoreVersionError when a newer version
 * wrote it, StoreShortageError for want of disk space, descriptors or memory, StoreFailedError when it is
 * damaged: then `destroyLevelStore` and build it anew.
 */
export async function openLevelStore(options: LevelStoreOptions): Promise<Store> {
  const files = { disk: createNodeDisk(), directory: options.directory };
  // Before the engine opens: a compaction would copy damaged bytes into blocks with valid checksums.
  await verifyTables(files)
    .then(() => limitMappings(files))
    .catch((error: unknown) => {
      throw error instanceof StoreFailedError ? error : openingError(error, options.directory);
    });
  const level: Level = new ClassicLevel(options.directory, {
    ...ENCODINGS,
    writeBufferSize: options.writeBufferBytes ?? 16 * MIB,
    cacheSize: options.cacheBytes ?? 8 * MIB,
    maxFileSize: TABLE_BYTES,
    blockSize: BLOCK_BYTES,
    maxOpenFiles: OPEN_FILES,
  });
  try {
    await level.open();
  } catch (error) {
    throw openingError(error, options.directory);
  }
  try {
    const reserved = await readReserved(level);
    const last = lastMark(reserved);
    if (last === undefined)
      throw new StoreFailedError(`a write in the middle is missing from ${options.directory}`);
    const store = new LevelStore(level, last);
    await settleFormat(store, reserved, options);
    await store.verifyCompactions(files);
    store.deleteGradually();
    return store;
  } catch (error) {
    await level.close();
    if (error instanceof StoreVersionError || error instanceof StoreFailedError) throw error;
    throw openingError(error, options.directory);
  }
}

/** Removes the files, damaged or not; no error when there are none. @throws StoreLockedError when open. */
export async function destroyLevelStore(directory: string): Promise<void> {
  try {
    await ClassicLevel.destroy(directory);
    // Links go last: after a crash they may be the only evidence of damage.
    await removeLinks({ disk: createNodeDisk(), directory }, 'all');
  } catch (error) {
    throw openingError(error, directory);
  }
}

function openingError(error: unknown, directory: string): Error {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
  const reason = cause instanceof Error ? cause.message : String(cause);
  if (code === 'LEVEL_LOCKED') return new StoreLockedError(`${directory} is in use: ${reason}`, { cause });
  const message = `${directory} cannot be opened: ${reason}`;
  const isShortage = SHORTAGE.test(reason) || SHORTAGE_CODES.includes(code);
  return new (isShortage ? StoreShortageError : StoreFailedError)(message, { cause });
}

async function readReserved(level: Level): Promise<[Buffer, Buffer][]> {
  const iterator = level.iterator({ ...ENCODINGS, gte: RESERVED });
  try {
    return (await iterator.all()) as [Buffer, Buffer][];
  } finally {
    await iterator.close();
  }
}

async function settleFormat(
  store: LevelStore,
  reserved: readonly [Buffer, Buffer][],
  options: LevelStoreOptions,
): Promise<void> {
  const { formatVersion = 1, upgrade, directory } = options;
  const stored = reserved.find(([key]) => key.equals(FORMAT_KEY))?.[1];
  if (stored === undefined) {
    if (!(await store.isEmpty())) throw new StoreFailedError(`${directory} has lost its format version`);
    return store.writeFormat(formatVersion);
  }
  const version = Number(stored.toString('latin1'));
  if (version === formatVersion) return undefined;
  if (version > formatVersion) {
    throw new StoreVersionError(
      `${directory} has format version ${version}, but this program knows versions up to ${formatVersion}`,
    );
  }
  if (upgrade === undefined)
    throw new StoreFailedError(`${directory} has format version ${version}, which is too old`);
  await upgrade(store, version);
  return store.writeFormat(formatVersion);
}

class LevelStore implements Store {
  readonly #level: Level;
  readonly #life = new StoreLife();
  readonly #turns = new WriteTurns();
  readonly #batches: LevelBatches;
  /** Number of the last batch; see write-marks.ts. */
  #lastBatch: number;
  /** A write failed for lack of space. Until the store is reopened it takes no write, but can be read. */
  #full: StoreFailedError | undefined;
  #deletion: GradualDeletion | undefined;
  #stopWatching: (() => Promise<void>) | undefined;

  constructor(level: Level, lastBatch: number) {
    this.#level = level;
    this.#batches = new LevelBatches(level);
    this.#lastBatch = lastBatch;
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#life.check();
    try {
      return fromStoredIfAny(key, this.#level.getSync(key));
    } catch (error) {
      throw this.#life.fail(error);
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    this.#life.check();
    return readMany(this.#level, this.#life, keys, ENCODINGS);
  }

  snapshot(): StoreSnapshot {
    this.#life.check();
    return new LevelSnapshot(this.#level, this.#life);
  }

  async write(writes: readonly StoreWrite[]): Promise<void> {
    const batch = this.batch();
    try {
      for (const { key, value } of writes) batch.set(key, value);
    } catch (error) {
      await batch.abandon();
      throw error;
    }
    await batch.commit();
  }

  /** The engine copies what it is given at once, so nothing of a batch waits in our memory. */
  batch(): StoreBatch {
    this.#life.check();
    let batch: LevelBatch | undefined = this.#batches.take();
    const end = (): LevelBatch => {
      const gathered = batch;
      assert(gathered !== undefined, 'a batch ends once');
      batch = undefined;
      return gathered;
    };
    return {
      set(key, value) {
        assert(batch !== undefined, 'a batch that has ended takes nothing');
        assert(key.length > 0, 'keys have at least one byte');
        assert(key[0] !== 0xff || compareBytes(key, RESERVED) < 0, 'keys sort below the reserved ones');
        batch.set(key, value && toStored(key, value));
      },
      commit: async () => this.#commit(end()),
      abandon: async () => this.#batches.giveBack(end()),
    };
  }

  async clear(from: Uint8Array, to: Uint8Array): Promise<void> {
    await clearRange(this, from, to);
  }

  async close(): Promise<void> {
    await this.#life.end();
    try {
      await this.#level.close();
    } catch (error) {
      throw this.#life.fail(error);
    } finally {
      await this.#stopWatching?.();
      await this.#deletion?.close();
    }
  }

  /** Fails the store when a compaction has read a damaged table. */
  async verifyCompactions(files: TableFiles): Promise<void> {
    // Old links were verified on opening, and LevelDB may reuse the number of an unfinished table.
    await removeLinks(files, 'all');
    this.#stopWatching = await watchTables(files, (damage) => this.#life.fail(damage));
  }

  /**
   * LevelDB deletes what a compaction has replaced in one go, and under the lock that `get` needs: the event
   * loop would stand still for as long as the disk takes, 40 ms and more.
   */
  deleteGradually(): void {
    const directory = this.#level.location;
    this.#deletion = new GradualDeletion({ directory, choose: soonestToGo, filesMax: GRADUAL_FILES });
  }

  async isEmpty(): Promise<boolean> {
    const keys = await this.#level.keys({ limit: 1 }).all();
    return keys.length === 0;
  }

  async writeFormat(version: number): Promise<void> {
    const batch = this.#batches.take();
    batch.set(FORMAT_KEY, Buffer.from(String(version)));
    await this.#commit(batch);
  }

  async #commit(batch: LevelBatch): Promise<void> {
    this.#life.enter();
    try {
      await this.#turns.take(() => this.#apply(batch));
    } finally {
      await this.#batches.giveBack(batch);
      this.#life.leave();
    }
  }

  async #apply(batch: LevelBatch): Promise<void> {
    if (batch.bytes === 0) return;
    // A batch that was waiting behind one that failed must not reach the disk: it would leave a hole.
    this.#life.checkFailure();
    if (this.#full !== undefined) throw this.#full;
    try {
      const n = this.#lastBatch + 1;
      batch.set(markKey(n - 1), undefined);
      batch.set(markKey(n), MARK_VALUE);
      await batch.write();
      this.#lastBatch = n;
    } catch (error) {
      if (!isDiskFull(error)) throw this.#life.fail(error);
      this.#full = new StoreFailedError('the store failed: the disk is full', { cause: error });
      throw this.#full;
    }
  }
}

/** The write-ahead logs, then tables and their links, youngest first. Their numbers never come again. */
function soonestToGo(names: readonly string[]): string[] {
  const tables = names.filter((name) => /^\d+\.ldb(\.link)?$/.test(name));
  tables.sort((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10));
  return [...names.filter((name) => /^\d+\.log$/.test(name)), ...tables];
}

async function readMany(
  level: Level,
  life: StoreLife,
  keys: readonly Uint8Array[],
  options: typeof ENCODINGS & { readonly snapshot?: LevelSnapshotHandle },
): Promise<(Buffer | undefined)[]> {
  life.enter();
  try {
    // The engine reads the list before it returns the promise and does not change it.
    const stored = await level.getMany(keys as Uint8Array[], options);
    return keys.map((key, index) => fromStoredIfAny(key, stored[index]));
  } catch (error) {
    throw life.fail(error);
  } finally {
    life.leave();
  }
}

function fromStoredIfAny(key: Uint8Array, stored: Uint8Array | undefined): Buffer | undefined {
  return stored === undefined ? undefined : fromStored(key, stored as Buffer);
}

class LevelSnapshot implements StoreSnapshot {
  readonly #level: Level;
  readonly #life: StoreLife;
  /** One object for all reads: the engine clones options that lack the encodings. */
  readonly #options: typeof ENCODINGS & { readonly snapshot: LevelSnapshotHandle };
  #cursors = 0;
  #isClosed = false;

  constructor(level: Level, life: StoreLife) {
    this.#level = level;
    this.#life = life;
    this.#options = { ...ENCODINGS, snapshot: level.snapshot() };
    life.enter();
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#check();
    try {
      return fromStoredIfAny(key, this.#level.getSync(key, this.#options));
    } catch (error) {
      throw this.#life.fail(error);
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    this.#check();
    return readMany(this.#level, this.#life, keys, this.#options);
  }

  scan(range: ScanRange): StoreCursor {
    this.#check();
    const iterator = this.#level.iterator({
      ...this.#options,
      gte: range.from,
      lt: compareBytes(range.to, RESERVED) < 0 ? range.to : RESERVED,
      reverse: range.reverse === true,
      fillCache: true,
      highWaterMarkBytes: CURSOR_BYTES,
    });
    this.#cursors += 1;
    return new LevelCursor(iterator, this.#life, () => {
      this.#cursors -= 1;
    });
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    assert(this.#cursors === 0, 'cursors are closed before their snapshot');
    this.#isClosed = true;
    await this.#options.snapshot.close();
    this.#life.leave();
  }

  #check(): void {
    assert(!this.#isClosed, 'a closed snapshot is not read');
    this.#life.checkFailure();
  }
}

class LevelCursor implements StoreCursor {
  readonly #iterator: ReturnType<Level['iterator']>;
  readonly #life: StoreLife;
  readonly #onClose: () => void;
  #isReading = false;
  #isClosed = false;

  constructor(iterator: ReturnType<Level['iterator']>, life: StoreLife, onClose: () => void) {
    this.#iterator = iterator;
    this.#life = life;
    this.#onClose = onClose;
  }

  async next(count: number): Promise<[key: Buffer, value: Buffer][]> {
    assert(!this.#isClosed, 'a closed cursor is not read');
    assert(!this.#isReading, 'a cursor takes one call at a time');
    this.#life.checkFailure();
    this.#isReading = true;
    try {
      return await this.#read(count);
    } catch (error) {
      throw this.#life.fail(error);
    } finally {
      this.#isReading = false;
    }
  }

  /** One call gives what fits CURSOR_BYTES, so fewer than asked for do not mean the end: nothing does. */
  async #read(count: number): Promise<[Buffer, Buffer][]> {
    const pairs = (await this.#iterator.nextv(count)) as [Buffer, Buffer][];
    while (pairs.length > 0 && pairs.length < count) {
      const more = (await this.#iterator.nextv(count - pairs.length)) as [Buffer, Buffer][];
      if (more.length === 0) break;
      for (const pair of more) pairs.push(pair);
    }
    for (const pair of pairs) pair[1] = fromStored(pair[0], pair[1]);
    return pairs;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      await this.#iterator.close();
    } finally {
      this.#onClose();
    }
  }
}
