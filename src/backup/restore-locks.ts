/** A restore holds a lock in the backup's folder, so that pruning deletes no file that it has yet to read. */
import type { Disk } from '../runtime/index.ts';

const LOCK = /^restore-[\da-f-]+\.lock$/;

/** Runs `read` under a lock of its own, or without one if the folder cannot be written. */
export async function whileRestoring<T>(
  disk: Disk,
  { folder, uuid }: { folder: string; uuid: string },
  read: () => Promise<T>,
): Promise<T> {
  const path = `${folder}/restore-${uuid}.lock`;
  const unlock = await disk.lock(path).catch(() => undefined);
  try {
    return await read();
  } finally {
    await unlock?.();
    if (unlock !== undefined) await disk.removeTree(path);
  }
}

/** Whether a restore is reading the folder. Removes the locks of restores that were killed. */
export async function isBeingRestored(disk: Disk, folder: string): Promise<boolean> {
  for (const name of (await disk.list(folder)).filter((one) => LOCK.test(one))) {
    const unlock = await disk.lock(`${folder}/${name}`);
    if (unlock === undefined) return true;
    await unlock();
    await disk.removeTree(`${folder}/${name}`);
  }
  return false;
}
