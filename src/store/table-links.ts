/**
 * A compaction copies damaged bytes into blocks with valid checksums, and deletes the table that showed the
 * damage. A hard link keeps each table until it has been verified once more, also across a crash.
 */
import { join } from 'node:path';
import { createHardLink, sleepInBackground } from '../runtime/index.ts';
import { StoreDamagedError } from './store.ts';
import { limitMappings } from './table-mappings.ts';
import { LINK_SUFFIX, replacedTables, type TableFiles, verifyReplacedTable } from './table-verification.ts';

/** A table that lives for less than this may get no link. */
const POLL_MS = 1000;

/**
 * Links the tables of an open store and verifies the replaced ones, until it finds damage. Call the returned
 * function after LevelDB has closed.
 */
export async function watchTables(
  files: TableFiles,
  onDamage: (damage: StoreDamagedError) => void,
): Promise<() => Promise<void>> {
  const stop = new AbortController();
  const { signal } = stop;
  const watch = async () => {
    while (!signal.aborted) {
      try {
        await sleepInBackground(POLL_MS, signal);
        await linkTables(files);
        await limitMappings(files);
        await releaseReplaced(files, signal);
      } catch (error) {
        // Another failure, such as a lack of descriptors, says nothing about the tables.
        if (error instanceof StoreDamagedError) return onDamage(error);
      }
    }
  };
  await linkTables(files);
  const watching = watch();
  return async () => {
    if (signal.aborted) return;
    stop.abort();
    await watching;
    // Links to tables in use would double the size of a backup. The next opening removes any that remain.
    await removeLinks(files, 'inUse').catch(() => undefined);
  };
}

/** Removes links without verifying their tables. */
export async function removeLinks({ disk, directory }: TableFiles, which: 'all' | 'inUse'): Promise<void> {
  const names = await disk.list(directory);
  const kept = new Set(which === 'all' ? [] : replacedTables(names));
  for (const name of names) {
    if (name.endsWith(LINK_SUFFIX) && !kept.has(name)) await disk.remove(join(directory, name));
  }
}

async function linkTables({ disk, directory }: TableFiles): Promise<void> {
  const names = new Set(await disk.list(directory));
  for (const name of names) {
    if (!name.endsWith('.ldb') || names.has(name + LINK_SUFFIX)) continue;
    const path = join(directory, name);
    // The table may be gone already, and some file systems have no hard links.
    await createHardLink(path, path + LINK_SUFFIX).catch(() => undefined);
  }
}

/** The link to a damaged table stays, so the store cannot be opened again. */
async function releaseReplaced(files: TableFiles, signal: AbortSignal): Promise<void> {
  const { disk, directory } = files;
  for (const name of replacedTables(await disk.list(directory))) {
    signal.throwIfAborted();
    await verifyReplacedTable(files, name);
    await disk.remove(join(directory, name));
  }
}
