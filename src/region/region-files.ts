import { createHash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import type { Origin } from '../causality/index.ts';
import type { Disk } from '../runtime/index.ts';
import { NAME_BYTES_MAX } from './storage/data-directory.ts';

const TRASH = '+wiped';

/**
 * Deletes a region's durable state. `renew` must give the region a new origin. It runs first, because a
 * region that found its disk empty under the old origin would number its writes from 1 again.
 */
export async function wipeRegion(disk: Disk, root: string, renew: () => Promise<unknown>): Promise<void> {
  const trash = trashOf(root);
  await disk.removeTree(trash);
  await renew();
  await disk.makeDirectory(root);
  // Rename atomically before deleting: half a log would look like damage.
  await disk.rename(root, trash);
  await disk.removeTree(trash);
}

/** The name has a character that no region's folder has, so it cannot collide with another region. */
function trashOf(root: string): string {
  const name = basename(root);
  if (name.length + TRASH.length <= NAME_BYTES_MAX) return root + TRASH;
  return `${dirname(root)}/+${createHash('sha256').update(name).digest('hex')}${TRASH}`;
}

/** The mark lies beside the log, so that a wipe deletes both. */
const CAUGHT_UP = /^caught-up-(\d+)$/;

/** The latest origin under which the region has caught up with its peers; undefined for none. */
export async function caughtUpOrigin(disk: Disk, root: string): Promise<Origin | undefined> {
  const origins = (await disk.list(root)).map((name) => Number(CAUGHT_UP.exec(name)?.[1] ?? 0));
  const last = Math.max(0, ...origins);
  return last === 0 ? undefined : last;
}

/** Records that the region has caught up under this origin, so that a restart need not wait for its peers. */
export async function markCaughtUp(disk: Disk, root: string, origin: Origin): Promise<void> {
  if ((await caughtUpOrigin(disk, root)) === origin) return;
  const file = await disk.open(`${root}/caught-up-${origin}`, 'create');
  await file.close();
  await disk.syncDirectory(root);
}
