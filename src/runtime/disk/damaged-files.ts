/**
 * A damaged file may hold the last copy of some data, so a repair never deletes it. It *sets the file aside*:
 * it renames `NAME` to `NAME.N.damaged` in the same folder, where N counts up. No reader looks at such a
 * file. Once the repair has verified a replacement, it *releases* the file, and only the newest few released
 * files stay for an investigation. A salvage has no replacement, so it *retains* such files for good.
 */
import type { Disk } from './disk.ts';

const SET_ASIDE = /^(.+)\.(\d+)\.damaged$/;
/** What one folder keeps of the files that have a replacement. */
const KEPT = { files: 8, bytes: 64 << 20 };

/** A folder of a disk, or a store of blobs. `rename` and `remove` are durable. */
export interface FileFolder {
  list(): Promise<string[]>;
  size(name: string): Promise<number>;
  rename(from: string, to: string): Promise<void>;
  remove(name: string): Promise<void>;
}

export function fileFolder(disk: Disk, directory: string): FileFolder {
  return {
    list: () => disk.list(directory),
    async size(name) {
      const file = await disk.open(`${directory}/${name}`, 'read');
      return file.size().finally(() => file.close());
    },
    async rename(from, to) {
      await disk.rename(`${directory}/${from}`, `${directory}/${to}`);
      await disk.syncDirectory(directory);
    },
    async remove(name) {
      await disk.remove(`${directory}/${name}`);
      await disk.syncDirectory(directory);
    },
  };
}

/** Sets the files aside in the given order, and returns their new names. Skips those that are missing. */
export async function setAside(folder: FileFolder, names: readonly string[]): Promise<string[]> {
  const present = await folder.list();
  const number = 1 + (setAsideAmong(present)[0]?.number ?? 0);
  const keptAs: string[] = [];
  for (const name of names.filter((one) => present.includes(one))) {
    const kept = `${name}.${number}.damaged`;
    await folder.rename(name, kept);
    keptAs.push(kept);
  }
  return keptAs;
}

/**
 * Deletes the files that were set aside and have a verified replacement, except the newest 8 that fit into
 * 64 MiB. `isReplaced` gets a file's original name. For deleted data, `keeps` is `none`.
 */
export async function releaseSetAside(
  folder: FileFolder,
  isReplaced: (name: string) => boolean = () => true,
  keeps: 'newest' | 'none' = 'newest',
): Promise<void> {
  let [files, bytes] = keeps === 'none' ? [0, 0] : [KEPT.files, KEPT.bytes];
  for (const { name, original } of setAsideAmong(await folder.list())) {
    if (!isReplaced(original)) continue;
    const size = files > 0 ? await folder.size(name) : Number.POSITIVE_INFINITY;
    if (size > bytes) await folder.remove(name);
    else [files, bytes] = [files - 1, bytes - size];
  }
}

/** Renames the files that were set aside to `NAME.N.damaged.ID.kept`, which nothing reads or deletes. */
export async function retainSetAside(folder: FileFolder, id: string): Promise<void> {
  for (const { name } of setAsideAmong(await folder.list())) await folder.rename(name, `${name}.${id}.kept`);
}

/** The parts of a name that `setAside` gave; undefined for any other. */
export function setAsideName(name: string): { original: string; number: number } | undefined {
  const [, original, number] = SET_ASIDE.exec(name) ?? [];
  return original === undefined ? undefined : { original, number: Number(number) };
}

/** Newest first. */
function setAsideAmong(names: readonly string[]): { name: string; original: string; number: number }[] {
  const found = names.flatMap((name) => {
    const parts = setAsideName(name);
    return parts === undefined ? [] : { name, ...parts };
  });
  return found.sort((a, b) => b.number - a.number);
}

/**
 * The line that tells an operator of damage. `finding` names the file, `keptAs` is the result of `setAside`,
 * and `nextStep` says what the server does or the operator has to do.
 */
export function damageMessage(finding: string, keptAs: readonly string[], nextStep: string): string {
  const [first] = keptAs;
  if (first === undefined) return `${finding}. ${nextStep}`;
  const others = keptAs.length > 1 ? ` and ${keptAs.length - 1} more` : '';
  return `${finding}. Set aside as ${first}${others}. ${nextStep}`;
}
