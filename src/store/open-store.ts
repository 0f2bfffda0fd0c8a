/** Opens, sets aside or deletes a store, under the lock of its folder. */
import { fileFolder, releaseSetAside, setAside } from '../runtime/index.ts';
import { RunFolder, type RunFolderOptions } from './files/run-folder.ts';
import { levelFilesAmong, type MigrationOptions, migrate, removeLevelFiles } from './leveldb/migration.ts';
import { MANIFEST, RUN_FILES, recoverManifest, removeRuns } from './manifest.ts';
import { RunStore, type RunStoreOptions } from './run-store.ts';
import { demandFormat, type Store, StoreLockedError } from './store.ts';

const CACHE_BYTES = 64 << 20;

type Folder = Pick<RunFolderOptions, 'disk' | 'directory'>;

export interface StoreOptions extends MigrationOptions, Pick<RunStoreOptions, 'unitBytes'> {
  /** For index blocks, which take about a hundredth of a store of 1 KB items. Default 64 MiB. */
  readonly cacheBytes?: number;
}

/**
 * Creates the store if it is missing, and migrates one of LevelDB.
 * @throws StoreFailedError if the store is too damaged to open, or has an older format: then call
 * `setStoreAside` and rebuild it. After any other error, such as StoreVersionError, keep the store.
 */
export async function openStore(options: StoreOptions): Promise<Store> {
  const unlock = await lock(options);
  const folder = new RunFolder(options, options.cacheBytes ?? CACHE_BYTES);
  try {
    await migrate(options);
    const manifest = await recoverManifest(folder, options.formatVersion, options.warn);
    demandFormat(manifest.formatVersion, options);
    return new RunStore(folder, manifest, { unitBytes: options.unitBytes, onClosed: unlock });
  } catch (error) {
    folder.close();
    await unlock();
    throw error;
  }
}

/**
 * Leaves an empty folder for `openStore`, and returns the new names of the store's files.
 * @throws StoreLockedError while the store is open.
 */
export async function setStoreAside(folder: Folder): Promise<string[]> {
  const { disk, directory } = folder;
  const unlock = await lock(folder);
  try {
    const names = await disk.list(directory);
    // The manifest goes first, so that an interruption leaves a store that does not open.
    const runs = [MANIFEST, ...names.filter((name) => RUN_FILES.test(name))];
    return await setAside(fileFolder(disk, directory), [...runs, ...levelFilesAmong(names)]);
  } finally {
    await unlock();
  }
}

/** For data that is no longer wanted: removes all files. @throws StoreLockedError while the store is open. */
export async function destroyStore(folder: Folder): Promise<void> {
  if ((await folder.disk.list(folder.directory)).length === 0) return;
  const unlock = await lock(folder);
  try {
    await removeRuns(folder);
    await removeLevelFiles(folder);
    await releaseSetAside(fileFolder(folder.disk, folder.directory), () => true, 'none');
  } finally {
    await unlock();
  }
}

async function lock({ disk, directory }: Folder): Promise<() => Promise<void>> {
  await disk.makeDirectory(directory, 'owner');
  const unlock = await disk.lock(`${directory}/runs.lock`);
  if (unlock === undefined) throw new StoreLockedError(`${directory} is in use`);
  return unlock;
}
