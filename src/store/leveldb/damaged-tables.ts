/**
 * Reads around the damaged blocks of a LevelDB. LevelDB would take their bytes for records, and would compact
 * them away as it opens. So it gets a copy of its folder, in which zeros stand for each such block: it reads
 * those as a block without records.
 */
import { readWholeFile, replaceFile } from '../../runtime/index.ts';
import type { DamagedBlock, LevelFolder } from './table-verification.ts';

/** The keys that begin with the same four bytes are those of one partition, which is whole or left out. */
const PARTITION_BYTES = 4;

export function blankedFolder(directory: string): string {
  return `${directory}/blanked`;
}

/** Copies the files of these names to `blankedFolder`. */
export async function copyBlanked(
  { disk, directory }: LevelFolder,
  names: readonly string[],
  damaged: readonly DamagedBlock[],
): Promise<void> {
  const copy = blankedFolder(directory);
  await disk.makeDirectory(copy, 'owner');
  for (const name of names) {
    const content = await readWholeFile(disk, `${directory}/${name}`);
    for (const { table, offset, length } of damaged)
      if (table === name) content.fill(0, offset, offset + length);
    await replaceFile(disk, `${copy}/${name}`, content, 'owner');
  }
}

/** Whether the key's partition may have had records in a damaged block. */
export function isAffected(key: Buffer, damaged: readonly DamagedBlock[]): boolean {
  return damaged.some(({ first, last }) => {
    const partition = key.subarray(0, PARTITION_BYTES);
    return partition.compare(first.subarray(0, PARTITION_BYTES)) >= 0 && partition.compare(last) <= 0;
  });
}
