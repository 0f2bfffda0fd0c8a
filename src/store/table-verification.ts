/**
 * Verifies the block checksums of whole tables: on opening, after a compaction and in the scrub.
 *
 * A record checksum (stored-value.ts) covers only records that a read finds. Damage to a key, a tombstone,
 * a filter or an index hides a record or uncovers an older version, and only the block checksum shows that.
 */
import { basename, join } from 'node:path';
import {
  type Cancel,
  CooperativeScheduler,
  createNodeRuntime,
  type Disk,
  type DiskFile,
  type Runtime,
} from '../runtime/index.ts';
import {
  type BlockHandle,
  FOOTER_BYTES,
  indexHandles,
  isIntact,
  listedHandles,
  liveTables,
} from './level-format.ts';
import { StoreDamagedError } from './store.ts';

/** One turn of the event loop verifies the blocks of one read. */
const READ_BYTES = 128 << 10;
/** The pause before each read of a scrub, which limits it to 4 MiB a second. */
const SCRUB_PAUSE_MS = 32;
/** The pause before each pass of a scrub. */
const SCRUB_INTERVAL_MS = 60_000;

/** Added to a table's name for its hard link (table-links.ts). LevelDB ignores such files. */
export const LINK_SUFFIX = '.link';

export interface TableFiles {
  readonly disk: Disk;
  readonly directory: string;
}

/**
 * Reads every live or linked table of an open or a closed store. `pause` is awaited before each read.
 * @throws StoreDamagedError, or the disk's error.
 */
export async function verifyTables(files: TableFiles, pause?: () => Promise<void>): Promise<void> {
  for (const [name, size] of await readLiveTables(files)) {
    try {
      await withFile(files, name, (file) => verifyTable(file, size, pause));
    } catch (error) {
      if (!(error instanceof StoreDamagedError)) throw error;
      // A table that a compaction has replaced meanwhile is truncated as it is deleted.
      if ((await readLiveTables(files)).has(name))
        throw new StoreDamagedError(`table ${name} is damaged: ${error.message}`);
    }
  }
  for (const name of replacedTables(await files.disk.list(files.directory)))
    await verifyReplacedTable(files, name, pause);
}

/** Of the names in a store's directory, the links to tables that LevelDB has deleted. */
export function replacedTables(names: readonly string[]): string[] {
  const present = new Set(names);
  return names.filter((name) => name.endsWith(LINK_SUFFIX) && !present.has(basename(name, LINK_SUFFIX)));
}

/** Reads one of the `replacedTables`. @throws StoreDamagedError, or the disk's error. */
export async function verifyReplacedTable(
  files: TableFiles,
  name: string,
  pause?: () => Promise<void>,
): Promise<void> {
  try {
    // Only a table that the manifest lists gets a link, so the file was complete.
    await withFile(files, name, async (file) => verifyTable(file, await file.size(), pause));
  } catch (error) {
    if (!(error instanceof StoreDamagedError)) throw error;
    // A link that is gone has been verified meanwhile, and its file may have been truncated since.
    if ((await files.disk.list(files.directory)).includes(name))
      throw new StoreDamagedError(`table ${name} is damaged: ${error.message}`);
  }
}

/** Verifies the tables of an open store in slow passes, until it finds damage or is cancelled. */
export function scrubTables(
  files: TableFiles,
  runtime: Pick<Runtime, 'after'>,
  onDamage: (damage: StoreDamagedError) => void,
): Cancel {
  const stop = new AbortController();
  const pause = async () => {
    await new Promise<void>((resolve) => runtime.after(SCRUB_PAUSE_MS, resolve));
    stop.signal.throwIfAborted();
  };
  const schedule = () => runtime.after(SCRUB_INTERVAL_MS, () => void pass());
  const pass = async () => {
    const failure = await verifyTables(files, pause).catch((error: unknown) => error);
    if (stop.signal.aborted) return;
    if (failure instanceof StoreDamagedError) onDamage(failure);
    // Another failure, such as a lack of descriptors, says nothing about the tables.
    else cancelTimer = schedule();
  };
  let cancelTimer = schedule();
  return () => {
    stop.abort();
    cancelTimer();
  };
}

function readWhole(files: TableFiles, name: string): Promise<Buffer | undefined> {
  return withFile(files, name, async (file) => file.read(0, await file.size()));
}

/** The file name of the manifest in use. */
export async function currentManifest(files: TableFiles): Promise<string | undefined> {
  return (await readWhole(files, 'CURRENT'))?.toString('latin1').match(/^MANIFEST-\d+/)?.[0];
}

/** Sizes by file name of the tables in use. */
export async function readLiveTables(files: TableFiles): Promise<Map<string, number>> {
  const name = await currentManifest(files);
  const manifest = name === undefined ? undefined : await readWhole(files, name);
  return manifest === undefined ? new Map() : liveTables(manifest);
}

/** Undefined for a missing file: LevelDB itself reports one that it needs. */
async function withFile<T>(
  { disk, directory }: TableFiles,
  name: string,
  use: (file: DiskFile) => Promise<T>,
): Promise<T | undefined> {
  let file: DiskFile | undefined;
  try {
    file = await disk.open(join(directory, name), 'read');
    return await use(file);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return undefined;
    throw code === 'EIO' ? new StoreDamagedError(`${name} cannot be read`, { cause: error }) : error;
  } finally {
    await file?.close();
  }
}

async function verifyTable(file: DiskFile, size: number, pause?: () => Promise<void>): Promise<void> {
  if (size < FOOTER_BYTES) throw new StoreDamagedError('the file is cut short');
  let buffered: Buffer = Buffer.alloc(0);
  let start = 0;
  const read = async ({ offset, length }: BlockHandle) => {
    if (offset + length > size) throw new StoreDamagedError('a block lies beyond the end of the file');
    if (offset < start || offset + length > start + buffered.length) {
      await pause?.();
      start = offset;
      buffered = await file.read(offset, Math.max(length, Math.min(READ_BYTES, size - offset)));
      if (buffered.length < length) throw new StoreDamagedError('the file is cut short');
    }
    return buffered.subarray(offset - start, offset - start + length);
  };
  const turn = new CooperativeScheduler(createNodeRuntime()).begin();
  const readVerified = async (handle: BlockHandle) => {
    const block = await read(handle);
    await turn();
    if (isIntact(block)) return block;
    throw new StoreDamagedError(`the block at offset ${handle.offset} does not match its checksum`);
  };
  for (const index of indexHandles(await read({ offset: size - FOOTER_BYTES, length: FOOTER_BYTES }))) {
    for (const handle of listedHandles(await readVerified(index))) await readVerified(handle);
  }
}
