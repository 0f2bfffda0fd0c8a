/**
 * Replaces the segments of a damaged log by those of a new one in the same folder. The new segments have a
 * suffix until they are complete and verified. From then on, a marker file tells the next opening how far the
 * exchange has come, so a crash leaves either the old log or the new one.
 */
import { type Disk, fileFolder, setAside } from '../../runtime/index.ts';
import { segmentNumber } from '../segment-header.ts';

const SUFFIX = '.rebuilt';
/** The new segments are verified. The segments without the suffix are the old ones. */
const VERIFIED = 'rebuilt-verified';
/** The old segments are set aside. The segments without the suffix are new ones. */
const PLACING = 'rebuilt-placing';

/** A disk on which a log sees only the files of the replacement. */
export function replacementDisk(disk: Disk): Disk {
  return {
    open: (path, mode, readers) => disk.open(path + SUFFIX, mode, readers),
    openBlocking: (path) => disk.openBlocking(path + SUFFIX),
    list: async (directory) =>
      (await disk.list(directory)).flatMap((name) =>
        name.endsWith(SUFFIX) ? name.slice(0, -SUFFIX.length) : [],
      ),
    rename: (from, to) => disk.rename(from + SUFFIX, to + SUFFIX),
    remove: (path) => disk.remove(path + SUFFIX),
    makeDirectory: (directory, readers) => disk.makeDirectory(directory, readers),
    removeTree: (directory) => disk.removeTree(directory),
    syncDirectory: (directory) => disk.syncDirectory(directory),
    lock: (path) => disk.lock(path),
  };
}

/** Whether a crash has interrupted an exchange, which the next opening finishes. */
export function isReplacing(names: readonly string[]): boolean {
  return names.includes(VERIFIED) || names.includes(PLACING);
}

/** Puts the verified replacement in the log's place. Returns the names of the old segments, set aside. */
export async function commitReplacement(disk: Disk, directory: string): Promise<string[]> {
  await disk.syncDirectory(directory);
  await (await disk.open(`${directory}/${VERIFIED}`, 'create')).close();
  await disk.syncDirectory(directory);
  return settleReplacement(disk, directory, await disk.list(directory));
}

/** Finishes the exchange of a verified replacement, and deletes any other. `names` lists the folder. */
export async function settleReplacement(
  disk: Disk,
  directory: string,
  names: readonly string[],
): Promise<string[]> {
  const folder = fileFolder(disk, directory);
  let keptAs: string[] = [];
  if (names.includes(VERIFIED)) {
    const old = names.filter((name) => segmentNumber(name) !== undefined);
    keptAs = await setAside(folder, old);
    await folder.rename(VERIFIED, PLACING);
  }
  for (const name of names.filter((one) => one.endsWith(SUFFIX))) {
    if (isReplacing(names)) await folder.rename(name, name.slice(0, -SUFFIX.length));
    else await folder.remove(name);
  }
  if (isReplacing(names)) await folder.remove(PLACING);
  return keptAs;
}
