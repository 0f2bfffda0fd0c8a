/**
 * Verifies the tables of a closed LevelDB. LevelDB itself checks no block that it reads: damage would hide a
 * record, uncover an older one, or end the process.
 */
import { type Disk, readWholeFile } from '../../runtime/index.ts';
import { asDamage, damageIn } from '../files/run-folder.ts';
import { StoreDamagedError } from '../store.ts';
import {
  type BlockHandle,
  contentBytes,
  FOOTER_BYTES,
  indexHandles,
  isIntact,
  listedHandles,
  liveTables,
} from './level-format.ts';

export interface LevelFolder {
  readonly disk: Disk;
  readonly directory: string;
}

/**
 * Returns the uncompressed size of the tables and the write-ahead logs. `onProgress` gets the share that is
 * verified. @throws StoreDamagedError, or the disk's error.
 */
export async function verifyTables(
  folder: LevelFolder,
  onProgress: (share: number) => void,
): Promise<number> {
  const names = await folder.disk.list(folder.directory);
  const manifest = (await read(folder, 'CURRENT')).toString('latin1').match(/^MANIFEST-\d+/)?.[0];
  if (manifest === undefined) throw damageIn('CURRENT', 'it names no manifest');
  const live = [...liveTables(await read(folder, manifest))];
  let bytes = 0;
  for (const [place, name] of live.entries()) {
    bytes += await verifyTable(folder, name);
    onProgress((place + 1) / live.length);
  }
  for (const name of names) {
    // A compaction copies damage under new checksums, so a link kept each input until it was verified.
    if (name.endsWith('.ldb.link') && !live.includes(name.slice(0, -'.link'.length)))
      await verifyTable(folder, name);
    if (/^\d+\.log$/.test(name)) bytes += (await read(folder, name)).length;
  }
  return bytes;
}

function read({ disk, directory }: LevelFolder, name: string): Promise<Buffer> {
  return readWholeFile(disk, `${directory}/${name}`).catch((error: unknown) => {
    throw asDamage(name, error);
  });
}

async function verifyTable(folder: LevelFolder, name: string): Promise<number> {
  const table = await read(folder, name);
  const verified = ({ offset, length }: BlockHandle): Buffer => {
    const block = table.subarray(offset, offset + length);
    if (block.length === length && isIntact(block)) return block;
    throw new StoreDamagedError(`the block at offset ${offset} does not match its checksum`);
  };
  try {
    const handles = indexHandles(table.subarray(-FOOTER_BYTES)).flatMap((one) =>
      listedHandles(verified(one)),
    );
    return handles.reduce((sum, handle) => sum + contentBytes(verified(handle)), 0);
  } catch (error) {
    throw error instanceof StoreDamagedError ? damageIn(name, error.message) : error;
  }
}
