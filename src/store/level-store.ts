/**
 * The store on disk: LevelDB, through classic-level.
 *
 * It is an LSM tree because index keys are scattered over the key space, and a B-tree would rewrite a page
 * for each. Every batch is synced: LevelDB's recovery skips damaged records, so after a power loss an
 * unsynced batch with the log position could survive while earlier batches do not. Marks detect any batch
 * that is still lost in the middle (write-marks.ts), and checksums detect damaged bytes (stored-value.ts,
 * read-verifier.ts). On macOS the store depends on both, because LevelDB's plain fsync does not flush the
 * drive's cache there.
 */
import { join } from 'node:path';
import { type ChainedBatch, ClassicLevel } from 'classic-level';
import { assert, compareBytes, SerialQueue } from '../base/index.ts';
import { createNodeDisk, createNodeRuntime, GradualDeletion, isDiskFull, sleep } from '../runtime/index.ts';
import { EngineSnapshots } from './engine-snapshots.ts';
import { asDamage, openingError } from './level-errors.ts';
import { ENCODINGS, type Level, type LevelParts, LevelSnapshot, readOne } from './level-reads.ts';
import { clearRange } from './range-clearing.ts';
import { type CompactedStore, compactRange, flush } from './range-compaction.ts';
import { ReadVerifier } from './read-verifier.ts';
import {
  type Store,
  type StoreBatch,
  StoreDamagedError,
  StoreFailedError,
  type StoreFiles,
  type StoreSnapshot,
  StoreVersionError,
  type StoreWrite,
} from './store.ts';
import { StoreLife } from './store-life.ts';
import { toStored } from './stored-value.ts';
import { ReplacedTables, removeLinks } from './table-links.ts';
import { TableSet } from './table-set.ts';
import { readLiveTables, type TableFiles, verifyTables } from './table-verification.ts';
import { lastMark, MARK_VALUE, markKey, RESERVED } from './write-marks.ts';

const MIB = 1024 * 1024;
/** Size of a table file. Smaller ones make shorter compactions. */
const TABLE_BYTES = 3 * MIB;
/** A read decompresses a whole block. Smaller ones compress worse and cost compactions more system calls. */
const BLOCK_BYTES = 4 << 10;
/**
 * An open table keeps its index and its filter in memory. Outside Windows, LevelDB maps the first 1,000 of a
 * process, whose cached pages then count as resident. Each other table holds a descriptor (decision 173).
 */
const OPEN_FILES = 2000;
/** Files that are held open in order to be deleted gradually. */
const GRADUAL_FILES = 128;
const FORMAT_KEY = Buffer.concat([RESERVED, Buffer.from('format')]);
const SNAPSHOT_POLL_MS = 50;

/** A batch copies each key and value immediately, and is closed by its write. */
type LevelBatch = ChainedBatch<Level, Uint8Array, Uint8Array>;

export interface LevelStoreOptions {
  /** Created if it is missing, with its parents. */
  readonly directory: string;
  /** The version of the caller's keys and values; an integer from 1. Default 1. */
  readonly formatVersion?: number;
  /**
   * Migrates the data of version `from`; it may run again after a crash. Without it, an older store is
   * rejected with StoreFailedError, since it can be rebuilt from the log.
   */
  readonly upgrade?: (store: Store, from: number) => Promise<void>;
  /** Two write buffers may be in memory. Larger: fewer write stalls, slower opening. Default 16 MiB. */
  readonly writeBufferBytes?: number;
  /** Uncompressed blocks kept for reads. Default 8 MiB. */
  readonly cacheBytes?: number;
}

/**
 * @throws StoreLockedError if the directory is open elsewhere, StoreVersionError if a newer version wrote it,
 * StoreShortageError for lack of disk space, descriptors or memory, StoreFailedError if it is damaged: then
 * call `destroyLevelStore` and rebuild it.
 */
export async function openLevelStore(options: LevelStoreOptions): Promise<Store> {
  const files = { disk: createNodeDisk(), directory: options.directory };
  // Before LevelDB opens: a compaction would copy the damage, or abort the process at every start.
  await verifyTables(files).catch((error: unknown) => {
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
  let store: LevelStore | undefined;
  try {
    const reserved = await readReserved(level);
    const last = lastMark(reserved);
    if (last === undefined)
      throw new StoreFailedError(`a write in the middle is missing from ${options.directory}`);
    // Old links were verified above.
    await removeLinks(files, 'all');
    const life = new StoreLife();
    const tables = await TableSet.open(files, (damage) => life.fail(damage));
    store = new LevelStore({ level, life, tables, files }, last);
    tables.refresh();
    await tables.linked();
    await settleFormat(store, reserved, options);
    store.deleteGradually();
    return store;
  } catch (error) {
    await (store ?? level).close();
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

interface OpenLevel extends Pick<LevelParts, 'level' | 'life'> {
  readonly tables: TableSet;
  readonly files: TableFiles;
}

class LevelStore implements Store {
  readonly files: StoreFiles;
  readonly #parts: CompactedStore & OpenLevel;
  readonly #runtime = createNodeRuntime();
  readonly #replaced: ReplacedTables;
  readonly #level: Level;
  readonly #life: StoreLife;
  /**
   * Serializes writes. LevelDB runs them on the thread pool, so concurrent ones could land in either order.
   */
  readonly #turns = new SerialQueue();
  /** Number of the last batch; see write-marks.ts. */
  #lastBatch: number;
  /** A write failed for lack of space. Until the store is reopened it takes no write, but can be read. */
  #full: StoreFailedError | undefined;
  #deletion: GradualDeletion | undefined;
  #clearedBytes = 0;
  #closing: Promise<void> | undefined;

  constructor(open: OpenLevel, lastBatch: number) {
    const { level, life, tables, files } = open;
    this.#parts = {
      ...open,
      verifier: new ReadVerifier(tables, this.#runtime),
      snapshots: new Set(),
      engineSnapshots: new EngineSnapshots(level),
      plant: (keys, then) => this.#turns.take(() => this.#plant(keys).then(then)),
      release: () => this.#replaced.release(),
      snapshotsClosed: () => this.#snapshotsClosed(),
    };
    this.#level = level;
    this.#life = life;
    this.#lastBatch = lastBatch;
    this.#replaced = new ReplacedTables(files, tables, (damage) => life.fail(damage));
    this.files = {
      damaged: life.damaged,
      sizeOf: (from, to) => this.#whileOpen(() => this.#sizeOf(from, to)),
      clearedBytes: () => this.#clearedBytes,
      // Only the next write reports that a flush has failed.
      flush: () => this.#whileOpen(() => flush(this.#parts).then(() => flush(this.#parts))),
      compact: (from, to) => this.#whileOpen(() => compactRange(this.#parts, from, to)),
    };
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#life.check();
    return readOne(this.#parts, key);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    const snapshot = this.snapshot();
    return snapshot.getMany(keys).finally(() => snapshot.close());
  }

  snapshot(): StoreSnapshot {
    this.#life.check();
    return new LevelSnapshot(this.#parts);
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

  /** The engine copies each write immediately, so a batch holds nothing on the JavaScript heap. */
  batch(): StoreBatch {
    this.#life.check();
    let batch: LevelBatch | undefined = this.#level.batch();
    const end = (): LevelBatch => {
      const gathered = batch;
      assert(gathered !== undefined, 'a batch ends once');
      batch = undefined;
      return gathered;
    };
    return {
      set: (key, value) => {
        assert(batch !== undefined, 'a finished batch accepts no writes');
        assert(key.length > 0, 'keys have at least one byte');
        assert(key[0] !== 0xff || compareBytes(key, RESERVED) < 0, 'keys sort below the reserved ones');
        if (value === undefined) batch.del(key);
        else batch.put(key, toStored(key, value));
      },
      commit: async () => this.#commit(end()),
      abandon: async () => end().close(),
    };
  }

  async clear(from: Uint8Array, to: Uint8Array): Promise<void> {
    const bytes = await clearRange(this, from, to);
    this.#clearedBytes += bytes;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    // No snapshot of a failed store can be read, so its rebuild need not wait for their owners.
    if (this.#life.hasFailed) for (const snapshot of this.#parts.snapshots) await snapshot.close();
    await this.#life.end();
    try {
      await this.#level.close();
      if (this.#full !== undefined) await removeUnusedTables(this.#parts.files);
    } catch (error) {
      throw this.#life.fail(error);
    } finally {
      await this.#replaced.stop();
      await this.#parts.tables.close();
      // Links to tables in use would double the size of a backup. The next opening removes any that remain.
      await removeLinks(this.#parts.files, 'inUse').catch(() => undefined);
      await this.#deletion?.close();
    }
  }

  async #whileOpen<T>(work: () => Promise<T>): Promise<T> {
    this.#life.check();
    this.#life.enter();
    try {
      return await work();
    } catch (error) {
      throw error instanceof StoreDamagedError ? this.#life.fail(error) : error;
    } finally {
      this.#life.leave();
    }
  }

  #sizeOf(from: Uint8Array, to: Uint8Array): Promise<number> {
    return this.#parts.verifier.getMany([from, to], () => this.#level.approximateSize(from, to));
  }

  async #snapshotsClosed(): Promise<void> {
    const { snapshots } = this.#parts;
    for (const snapshot of [...snapshots])
      while (snapshots.has(snapshot)) await sleep(this.#runtime, SNAPSHOT_POLL_MS);
  }

  async #plant(keys: readonly Uint8Array[]): Promise<void> {
    this.#life.check();
    const batch = this.#level.batch();
    try {
      // No record has this key. It keeps the batch from being skipped as empty.
      batch.del(RESERVED);
      for (let key of keys.filter((one) => compareBytes(one, RESERVED) < 0)) {
        while (this.get(key) !== undefined) key = Buffer.concat([key, Buffer.of(0)]);
        batch.del(key);
      }
      await this.#apply(batch);
    } finally {
      await batch.close();
    }
  }

  /**
   * LevelDB deletes a compaction's input files all at once, under the lock that `get` needs. That would block
   * the event loop for as long as the disk takes, 40 ms or more.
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
    const batch = this.#level.batch();
    batch.put(FORMAT_KEY, Buffer.from(String(version)));
    await this.#commit(batch);
  }

  async #commit(batch: LevelBatch): Promise<void> {
    this.#life.enter();
    try {
      await this.#turns.take(() => this.#apply(batch));
    } finally {
      await batch.close();
      this.#life.leave();
    }
  }

  async #apply(batch: LevelBatch): Promise<void> {
    if (batch.length === 0) return;
    // A batch queued behind a failed one must not reach the disk: it would leave a gap.
    this.#life.checkFailure();
    if (this.#full !== undefined) throw this.#full;
    try {
      const n = this.#lastBatch + 1;
      batch.del(markKey(n - 1));
      batch.put(markKey(n), MARK_VALUE);
      await this.#parts.engineSnapshots.during(() => batch.write({ sync: true }));
      this.#lastBatch = n;
    } catch (error) {
      if (!isDiskFull(error)) throw this.#life.fail(asDamage(error));
      this.#full = new StoreFailedError('the store failed: the disk is full', { cause: error });
      throw this.#full;
    }
  }
}

/** A compaction that runs out of space leaves its output, which LevelDB deletes only once it has reopened. */
async function removeUnusedTables(files: TableFiles): Promise<void> {
  const { disk, directory } = files;
  const live = await readLiveTables(files);
  for (const name of await disk.list(directory))
    if (name.endsWith('.ldb') && !live.has(name)) await disk.remove(join(directory, name));
}

/**
 * The files that LevelDB is likely to delete soonest: the write-ahead logs, then tables and their links,
 * newest first. File numbers are never reused.
 */
function soonestToGo(names: readonly string[]): string[] {
  const tables = names.filter((name) => /^\d+\.ldb(\.link)?$/.test(name));
  tables.sort((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10));
  return [...names.filter((name) => /^\d+\.log$/.test(name)), ...tables];
}
