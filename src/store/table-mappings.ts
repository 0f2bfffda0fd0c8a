/**
 * Makes the stock engine read a large store with `pread` instead of mapping its tables (decision 173).
 *
 * Mapped tables count as resident memory, so only a few could stay open, and most random reads would have to
 * open one first. LevelDB maps 1,000 tables per process and reads any others with `pread`. That limit has no
 * public setting, so a placeholder database of empty tables uses it up.
 */
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { createHardLink } from '../runtime/index.ts';
import { emptyTable, manifestOf, tableName } from './level-format.ts';
import type { TableFiles } from './table-verification.ts';

const LEVELDB_MAPPINGS = 1000;
/** A smaller store stays mapped, and its process does not pay for the placeholder. */
const MAPPED_TABLES_MAX = 24;
const FOLDER = 'placeholder';

/** LevelDB's Windows port has no such limit. */
export const CAN_LIMIT_MAPPINGS = process.platform !== 'win32';

/** Stays open, with its files deleted, until the process ends. */
let placeholder: Promise<unknown> | undefined;

/** If the store is large, stops the number of mapped tables in this process from growing. */
export async function limitMappings({ disk, directory }: TableFiles): Promise<void> {
  if (!CAN_LIMIT_MAPPINGS || placeholder !== undefined) return;
  const tables = (await disk.list(directory)).filter((name) => name.endsWith('.ldb'));
  if (tables.length <= MAPPED_TABLES_MAX) return;
  placeholder ??= openPlaceholder({ disk, directory: join(directory, FOLDER) }).catch(() => {
    // On a full disk, for example. Only memory use depends on it, and the next call tries again.
    placeholder = undefined;
  });
  await placeholder;
}

async function openPlaceholder({ disk, directory }: TableFiles): Promise<unknown> {
  const write = async (name: string, bytes: Uint8Array) => {
    const file = await disk.open(join(directory, name), 'create');
    await file.write(0, [bytes]).finally(() => file.close());
  };
  const table = emptyTable();
  const keys = Array.from({ length: LEVELDB_MAPPINGS }, (_, index) => Buffer.of(index >> 8, index & 0xff));
  await disk.removeTree(directory);
  await disk.makeDirectory(directory);
  try {
    await write('CURRENT', Buffer.from('MANIFEST-000000\n'));
    await write('MANIFEST-000000', manifestOf(keys, table.length));
    await write('table', table);
    const names = keys.map((_, index) => tableName(index + 1));
    const links = await Promise.allSettled(
      names.map((name) => createHardLink(join(directory, 'table'), join(directory, name))),
    );
    // Some file systems have no hard links.
    for (const name of names.filter((_, index) => links[index]?.status === 'rejected'))
      await write(name, table);
    const level = new ClassicLevel<Buffer>(directory, {
      keyEncoding: 'buffer',
      maxOpenFiles: 4 * keys.length,
    });
    await level.open();
    await level.getMany(keys).catch(async (error: unknown) => {
      await level.close();
      throw error;
    });
    return level;
  } finally {
    // A network file system may refuse to remove a folder with open files.
    await disk.removeTree(directory).catch(() => undefined);
  }
}
