/**
 * Copies a store from LevelDB into runs, in the same folder. The old store may be the only copy of its items.
 *
 * While LevelDB's file `CURRENT` exists, the old store is the store, and any runs beside it are discarded.
 * The migration deletes that file only once the runs are durable and verified, so it can be killed at any
 * moment. It leaves out the partitions that have damaged blocks, and then sets the old files aside.
 */
import { SerialQueue } from '../../base/index.ts';
import { damageMessage, fileFolder, setAside } from '../../runtime/index.ts';
import { RunFolder, type RunFolderOptions } from '../files/run-folder.ts';
import { recoverManifest, removeRuns, writeManifest } from '../manifest.ts';
import { RunStore } from '../run-store.ts';
import { ALL_KEYS, filesOf } from '../runs.ts';
import { verifyFile } from '../scrub.ts';
import { StoreDamagedError, StoreMigrationError } from '../store.ts';
import { blankedFolder, copyBlanked, isAffected } from './damaged-tables.ts';
import { levelRecords } from './level-records.ts';
import { type DamagedBlock, type LevelFolder, verifyTables } from './table-verification.ts';

const CURRENT = 'CURRENT';
const LEVEL_FILES = /^(\d+\.(ldb|ldb\.link|log|dbtmp)|MANIFEST-\d+|LOCK|LOG|LOG\.old)$/;
const MIB = 1 << 20;
const BATCH_BYTES = 8 * MIB;
const CACHE_BYTES = 8 * MIB;
/** Runs share no prefixes of keys, as LevelDB's blocks do. */
const GROWTH = 1.25;
const REPORT_MS = 2_000;
/** The format version of runs that do not hold all records yet. No owner accepts it. */
const UNFINISHED = 0;

/** The stores of a process migrate one after the other, so that each can use the room that the last freed. */
const migrations = new SerialQueue();

export interface MigrationOptions extends RunFolderOptions {
  /** The version of the caller's keys and values; an integer from 1. */
  readonly formatVersion: number;
  /** Gets a line of progress every few seconds. */
  readonly report?: (line: string) => void;
  /** Gets a line for damage that the opening has set aside. */
  readonly warn?: (line: string) => void;
}

/**
 * Does nothing if the folder holds no LevelDB.
 * @throws StoreMigrationError if the runs cannot be written, and as `levelRecords` for the old store.
 */
export async function migrate(options: MigrationOptions): Promise<void> {
  const { disk, directory } = options;
  if (await hasLevelStore(options)) {
    await migrations.take(async () => {
      options.report?.(`migrating the store in ${options.directory} from LevelDB`);
      await removeRuns(options);
      const { bytes, damaged } = await verifyTables(options, progressOf(options, 'verifying the old store'));
      await demandRoom(options, damaged.length > 0 ? 2 * bytes : bytes);
      const names = levelFilesAmong(await disk.list(directory));
      try {
        await disk.removeTree(blankedFolder(directory));
        if (damaged.length > 0) await ofNewStore(options, copyBlanked(options, names, damaged));
        await copyRecords(options, bytes, damaged);
        await ofNewStore(options, seal(options));
      } catch (error) {
        await removeRuns(options);
        throw error;
      } finally {
        await disk.removeTree(blankedFolder(directory));
      }
      if (damaged[0] === undefined) await removeLevelFiles(options);
      else await setDamagedAside(options, names, damaged[0]);
      options.report?.(`migrated the store in ${directory}`);
    });
  } else await removeLevelFiles(options);
}

async function setDamagedAside(
  { disk, directory, warn }: MigrationOptions,
  names: readonly string[],
  { table, offset }: DamagedBlock,
): Promise<void> {
  const keptAs = await setAside(fileFolder(disk, directory), names);
  const finding = `file ${directory}/${table} is damaged in the block at offset ${offset}`;
  warn?.(damageMessage(finding, keptAs, 'Rebuilding the partitions of that block; the others are migrated'));
}

/**
 * Changes nothing. A caller checks all its stores before it makes the previous release refuse their
 * directory.
 * @throws StoreMigrationError unless the disk has room to migrate these stores at once.
 */
export async function demandMigrationRoom(
  options: Omit<MigrationOptions, 'formatVersion'>,
  stores: readonly string[],
): Promise<void> {
  let bytes = 0;
  for (const directory of stores) {
    const store = { ...options, directory };
    if (!(await hasLevelStore(store))) continue;
    bytes += await verifyTables(store, progressOf(store, 'measuring the old store')).then(
      (found) => found.bytes,
      (error: unknown) => {
        // Its region reports the damage, and rebuilds the store.
        if (error instanceof StoreDamagedError) return 0;
        throw error;
      },
    );
  }
  if (bytes > 0) await demandRoom(options, bytes);
}

/** `CURRENT` comes first. */
export function levelFilesAmong(names: readonly string[]): string[] {
  return [...names.filter((name) => name === CURRENT), ...names.filter((name) => LEVEL_FILES.test(name))];
}

export async function removeLevelFiles({ disk, directory }: LevelFolder): Promise<void> {
  const all = await disk.list(directory);
  const names = levelFilesAmong(all);
  if (names.length === 0) return;
  // A crash has interrupted the setting aside of these files.
  if (all.some((name) => name.startsWith(`${CURRENT}.`)))
    return void (await setAside(fileFolder(disk, directory), names));
  await disk.remove(`${directory}/${CURRENT}`);
  await disk.syncDirectory(directory);
  for (const name of names) await disk.remove(`${directory}/${name}`);
}

async function hasLevelStore({ disk, directory }: LevelFolder): Promise<boolean> {
  return (await disk.list(directory)).includes(CURRENT);
}

async function demandRoom({ disk, directory }: LevelFolder, bytes: number): Promise<void> {
  const neededMib = Math.ceil((GROWTH * bytes) / MIB);
  const freeBytes = await disk.freeBytes?.(directory).catch(() => undefined);
  if (freeBytes === undefined || freeBytes >= neededMib * MIB) return;
  throw new StoreMigrationError(
    `migrating ${directory} from LevelDB needs ${neededMib} MiB of free space, and the disk has ` +
      `${Math.floor(freeBytes / MIB)} MiB. The data is unchanged: make room and start again`,
  );
}

async function copyRecords(
  options: MigrationOptions,
  expectedBytes: number,
  damaged: readonly DamagedBlock[],
): Promise<void> {
  const directory = damaged.length > 0 ? blankedFolder(options.directory) : options.directory;
  const lacksReserved = isAffected(Buffer.from(ALL_KEYS.to), damaged);
  const folder = new RunFolder(options, CACHE_BYTES);
  const store = new RunStore(folder, await ofNewStore(options, recoverManifest(folder, UNFINISHED)));
  const onProgress = progressOf(options, 'copying the store');
  const writes: { key: Buffer; value: Buffer }[] = [];
  let [readBytes, writtenBytes] = [0, 0];
  try {
    for await (const pairs of levelRecords({ ...options, directory, lacksReserved })) {
      for (const [key, value] of pairs) {
        if (isAffected(key, damaged)) continue;
        writes.push({ key, value });
        readBytes += key.length + value.length;
      }
      if (readBytes - writtenBytes < BATCH_BYTES) continue;
      await ofNewStore(options, store.write(writes.splice(0)));
      writtenBytes = readBytes;
      onProgress(Math.min(1, writtenBytes / expectedBytes));
    }
    await ofNewStore(options, store.write(writes));
  } finally {
    await store.close();
  }
}

/** Reads the new store back, and gives it its format version. */
async function seal(options: MigrationOptions): Promise<void> {
  const folder = new RunFolder(options, CACHE_BYTES);
  const onProgress = progressOf(options, 'verifying the new store');
  try {
    const manifest = await recoverManifest(folder, UNFINISHED);
    const files = [...filesOf(manifest.runs)];
    for (const [place, file] of files.entries()) {
      await verifyFile(file, async () => true, rethrow);
      onProgress((place + 1) / files.length);
    }
    await writeManifest(folder, { ...manifest, formatVersion: options.formatVersion });
  } finally {
    folder.close();
  }
}

function rethrow(error: unknown): never {
  throw error;
}

/** A StoreFailedError of the new store would make the caller set the old one aside. */
function ofNewStore<T>({ directory }: LevelFolder, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    throw new StoreMigrationError(
      `migrating ${directory} failed, and the old store is unchanged: ${Object(error).message}`,
    );
  });
}

function progressOf(
  options: Omit<MigrationOptions, 'formatVersion'>,
  activity: string,
): (share: number) => void {
  const { runtime, directory, report } = options;
  let reportedMs = runtime.monotonicMs();
  return (share) => {
    if (runtime.monotonicMs() - reportedMs < REPORT_MS) return;
    reportedMs = runtime.monotonicMs();
    report?.(`${activity} in ${directory}: ${Math.floor(100 * share)} %`);
  };
}
