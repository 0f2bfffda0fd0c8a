/** Opens and deletes the folder of a store, under its lock. */
import { RunFolder, type RunFolderOptions } from './files/run-folder.ts';
import { type MigrationOptions, migrate, removeLevelFiles } from './leveldb/migration.ts';
import { recoverManifest, removeRuns } from './manifest.ts';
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
 * @throws StoreFailedError if the store is damaged or has an older format: then call `destroyStore` and
 * rebuild it. After any other error, such as StoreLockedError or StoreVersionError, keep the store.
 */
export async function openStore(options: StoreOptions): Promise<Store> {
  const unlock = await lock(options);
  const folder = new RunFolder(options, options.cacheBytes ?? CACHE_BYTES);
  try {
    await migrate(options);
    const manifest = await recoverManifest(folder, options.formatVersion);
    demandFormat(manifest.formatVersion, options);
    return new RunStore(folder, manifest, { unitBytes: options.unitBytes, onClosed: unlock });
  } catch (error) {
    folder.close();
    await unlock();
    throw error;
  }
}

/** Removes the files, damaged or not. @throws StoreLockedError while the store is open. */
export async function destroyStore(folder: Folder): Promise<void> {
  if ((await folder.disk.list(folder.directory)).length === 0) return;
  const unlock = await lock(folder);
  try {
    await removeRuns(folder);
    await removeLevelFiles(folder);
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
