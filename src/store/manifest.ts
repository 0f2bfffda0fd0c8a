/**
 * What makes the files of a folder a store.
 *
 *   runs.manifest   the runs after the last compaction step or range deletion; replaced as a whole
 *   bN.run          batch N. Those after the manifest's last batch are the newest runs
 *   cN.run          output N of compactions
 *
 * So a batch commits by its own rename. If the newest batches are lost, the store is as it was before them,
 * and its owner replays the log from there.
 */
import { ByteReader, ByteWriter, crc32 } from '../base/index.ts';
import { damageMessage, readWholeFile, replaceFile } from '../runtime/index.ts';
import { RunFile } from './files/run-file.ts';
import { asDamage, damageIn, type RunFolder } from './files/run-folder.ts';
import { type Extent, filesOf, type Runs, runOf, wholeFile } from './runs.ts';
import { StoreDamagedError, StoreVersionError } from './store.ts';

export const MANIFEST = 'runs.manifest';
export const RUN_FILES = /^[bc]\d+\.run$/;
const UNFINISHED_FILES = /^([bc]\d+\.run|runs\.manifest)\.new$/;
/** The version of this layout and of the files' format. */
const LAYOUT_VERSION = 1;

export interface Manifest {
  /** The version of the owner's keys and values. */
  readonly formatVersion: number;
  readonly lastBatch: number;
  readonly lastOutput: number;
  readonly runs: Runs;
}

export function batchName(number: number): string {
  return `b${number}.run`;
}

export function outputName(number: number): string {
  return `c${number}.run`;
}

export function writeManifest(folder: RunFolder, manifest: Manifest): Promise<void> {
  const { formatVersion, lastBatch, lastOutput, runs } = manifest;
  const writer = new ByteWriter().uint(LAYOUT_VERSION).uint(formatVersion).uint(lastBatch).uint(lastOutput);
  writer.uint(runs.length);
  for (const { id, extents } of runs) {
    writer.uint(id).uint(extents.length);
    for (const { file, from, to, bytes } of extents)
      writer.string(file.name).uint(file.size).bytes(from).bytes(to).uint(bytes);
  }
  const content = writer.u32be(0).take();
  content.writeUInt32BE(crc32(content.subarray(0, -4)), content.length - 4);
  return replaceFile(folder.disk, folder.pathOf(MANIFEST), content, 'all');
}

/**
 * Reads the manifest and the batches after it, and deletes the files that a crash has left over. An empty
 * folder gets a manifest of `formatVersion`. With `warn`, a batch whose keys are unknown because of damage is
 * set aside with all later ones. @throws StoreDamagedError, StoreVersionError, or the disk's error.
 */
export async function recoverManifest(
  folder: RunFolder,
  formatVersion: number,
  warn?: (line: string) => void,
): Promise<Manifest> {
  const { disk, directory } = folder;
  const names = await disk.list(directory);
  const unused = new Set(names.filter((name) => RUN_FILES.test(name)));
  if (unused.size === 0 && !names.includes(MANIFEST)) {
    const empty = { formatVersion, lastBatch: 0, lastOutput: 0, runs: [] };
    await writeManifest(folder, empty);
    return empty;
  }
  const stored = await readManifest(folder);
  let { lastBatch, runs } = stored;
  for (const name of unused)
    if (name[0] === 'b') lastBatch = Math.max(lastBatch, Number.parseInt(name.slice(1), 10));
  // The manifest has the keys of these files, so a missing one is damage like any other that a read finds.
  for (const { name } of filesOf(runs)) unused.delete(name);
  for (let number = stored.lastBatch + 1; number <= lastBatch; number++) {
    const name = batchName(number);
    try {
      if (!unused.delete(name)) throw damageIn(name, 'it is missing');
      runs = [runOf(number, [wholeFile(new RunFile(folder, name, folder.sizeOf(name)))]), ...runs];
    } catch (error) {
      if (warn === undefined || !(error instanceof StoreDamagedError)) throw error;
      const later = Array.from({ length: lastBatch + 1 - number }, (_, back) => batchName(lastBatch - back));
      const keptAs = (await folder.setAside(later)).reverse();
      warn(damageMessage(`in ${directory}, ${error.message}`, keptAs, 'Rebuilding its writes from the log'));
      lastBatch = number - 1;
    }
  }
  // After a crash of the process, the names that were just read may not be durable yet.
  await disk.syncDirectory(directory);
  // A manifest that names a missing file may be an older copy, and the files that it lacks the newer data.
  const isDoubted = [...filesOf(stored.runs)].some(({ name }) => !names.includes(name));
  if (isDoubted) await folder.setAside([...unused]);
  const leftovers = [...(isDoubted ? [] : unused), ...names.filter((name) => UNFINISHED_FILES.test(name))];
  for (const name of leftovers) await folder.remove(name);
  // New files will get these names again.
  if (leftovers.length > 0) await disk.syncDirectory(directory);
  return { ...stored, lastBatch, runs };
}

async function readManifest(folder: RunFolder): Promise<Manifest> {
  const content = await readWholeFile(folder.disk, folder.pathOf(MANIFEST)).catch((error: unknown) => {
    throw asDamage(MANIFEST, error);
  });
  if (content.length <= 4 || crc32(content.subarray(0, -4)) !== content.readUInt32BE(content.length - 4))
    throw damageIn(MANIFEST, 'it does not match its checksum');
  const reader = new ByteReader(content);
  if (reader.uint() > LAYOUT_VERSION)
    throw new StoreVersionError(`a newer version of Orrery has written ${folder.directory}`);
  const files = new Map<string, RunFile>();
  const readExtent = (): Extent => {
    const [name, size] = [reader.string(), reader.uint()];
    const file = files.get(name) ?? new RunFile(folder, name, size);
    files.set(name, file);
    return { from: reader.bytes(), to: reader.bytes(), file, bytes: reader.uint() };
  };
  const readList = <T>(readOne: () => T): T[] => Array.from({ length: reader.uint() }, readOne);
  return {
    formatVersion: reader.uint(),
    lastBatch: reader.uint(),
    lastOutput: reader.uint(),
    runs: readList(() => runOf(reader.uint(), readList(readExtent))),
  };
}

/**
 * Deletes a closed store. The manifest goes first, so that an interrupted deletion leaves a damaged store.
 */
export async function removeRuns({ disk, directory }: Pick<RunFolder, 'disk' | 'directory'>): Promise<void> {
  await disk.remove(`${directory}/${MANIFEST}`);
  await disk.syncDirectory(directory);
  for (const name of await disk.list(directory))
    if (RUN_FILES.test(name) || UNFINISHED_FILES.test(name)) await disk.remove(`${directory}/${name}`);
  await disk.syncDirectory(directory);
}
