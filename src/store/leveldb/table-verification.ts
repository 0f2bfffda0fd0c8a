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
  type KeySpan,
  listedHandles,
  liveTables,
} from './level-format.ts';

export interface LevelFolder {
  readonly disk: Disk;
  readonly directory: string;
}

/** A block of a table that does not match its checksum, with bounds of its keys. */
export interface DamagedBlock extends BlockHandle, KeySpan {
  readonly table: string;
}

/**
 * Returns the uncompressed size of the tables and the write-ahead logs, and the damaged blocks of records.
 * `onProgress` gets the share that is verified. @throws StoreDamagedError for other damage, or the disk's
 * error.
 */
export async function verifyTables(
  folder: LevelFolder,
  onProgress: (share: number) => void,
): Promise<{ readonly bytes: number; readonly damaged: readonly DamagedBlock[] }> {
  const names = await folder.disk.list(folder.directory);
  const manifest = (await read(folder, 'CURRENT')).toString('latin1').match(/^MANIFEST-\d+/)?.[0];
  if (manifest === undefined) throw damageIn('CURRENT', 'it names no manifest');
  const live = liveTables(await read(folder, manifest));
  const damaged: DamagedBlock[] = [];
  let bytes = 0;
  for (const [place, [name, span]] of [...live].entries()) {
    bytes += await verifyTable(folder, name, { span, damaged });
    onProgress((place + 1) / live.size);
  }
  for (const name of names) {
    // A compaction copies damage under new checksums, so a link kept each input until it was verified.
    if (name.endsWith('.ldb.link') && !live.has(name.slice(0, -'.link'.length)))
      await verifyTable(folder, name);
    if (/^\d+\.log$/.test(name)) bytes += (await read(folder, name)).length;
  }
  return { bytes, damaged };
}

function read({ disk, directory }: LevelFolder, name: string): Promise<Buffer> {
  return readWholeFile(disk, `${directory}/${name}`).catch((error: unknown) => {
    throw asDamage(name, error);
  });
}

/** With `live`, a damaged block of records is added to its list. */
async function verifyTable(
  folder: LevelFolder,
  name: string,
  live?: { readonly span: KeySpan; readonly damaged: DamagedBlock[] },
): Promise<number> {
  const table = await read(folder, name);
  const verified = ({ offset, length }: BlockHandle): Buffer => {
    const block = table.subarray(offset, offset + length);
    if (block.length === length && isIntact(block)) return block;
    throw new StoreDamagedError(`the block at offset ${offset} does not match its checksum`);
  };
  try {
    const [filterIndex, recordIndex] = indexHandles(table.subarray(-FOOTER_BYTES));
    // A damaged filter does no harm, because the migration looks up no key.
    verified(filterIndex);
    const blocks = listedHandles(verified(recordIndex));
    let bytes = 0;
    for (const [place, block] of blocks.entries()) {
      const stored = table.subarray(block.offset, block.offset + block.length);
      if (isIntact(stored)) bytes += contentBytes(stored);
      else if (live === undefined) verified(block);
      else {
        const first = blocks[place - 1]?.last ?? live.span.first;
        const last = place === blocks.length - 1 ? live.span.last : block.last;
        live.damaged.push({ ...block, table: name, first, last });
      }
    }
    return bytes;
  } catch (error) {
    throw error instanceof StoreDamagedError ? damageIn(name, error.message) : error;
  }
}
