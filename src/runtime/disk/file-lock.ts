import { promises as fs } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ClassicLevel } from 'classic-level';

/** The file in the folder that LevelDB locks. It is never deleted, because a new one would be a new lock. */
const LOCK = 'LOCK';
/** More than the files of an empty LevelDB take. */
const LOCK_BYTES = 256 << 10;

/** The folders that this process has locked, or is about to lock. */
const held = new Set<string>();

/**
 * An exclusive lock that the kernel releases when its holder dies, however it dies. Node has no file locks,
 * but LevelDB takes one (fcntl, or LockFile on Windows), so this opens an empty LevelDB in the folder `path`,
 * whose parent must exist. The lock belongs to the file, so it works between containers that share a volume,
 * and between machines if the file system supports that. It costs about 10 ms, for LevelDB's syncs.
 *
 * Named sockets and pipes would not do, since every container has its own names. Nor would a pid file:
 * between finding the holder dead and taking its place, another process can do the same.
 */
export async function lockFile(path: string): Promise<(() => Promise<void>) | undefined> {
  const folder = join(await fs.realpath(dirname(path)), basename(path));
  // LevelDB would refuse too, but it opens and closes the file first. That would release the lock, which
  // belongs to the process and not to the descriptor.
  if (held.has(folder)) return undefined;
  held.add(folder);
  const level = await openLocked(folder).catch((error) => {
    held.delete(folder);
    throw error;
  });
  if (level === undefined) {
    held.delete(folder);
    return undefined;
  }
  return async () => {
    await level.close();
    held.delete(folder);
  };
}

/** Undefined when another process has it open. */
async function openLocked(folder: string): Promise<ClassicLevel | undefined> {
  try {
    return await openLevel(folder);
  } catch (error) {
    if (isLocked(error)) return undefined;
  }
  // A power loss may have damaged the database. It holds no data, so clear it.
  await clear(folder);
  try {
    return await openLevel(folder);
  } catch (error) {
    if (isLocked(error)) return undefined;
    throw await withCodeIfFull(causeOf(error), dirname(folder));
  }
}

/** LevelDB gives only the system's text, which on Windows is in the user's language. */
async function withCodeIfFull(error: unknown, folder: string): Promise<unknown> {
  const { blocks, bavail, bsize } = await fs.statfs(folder);
  const isFull = blocks > 0 && bavail * bsize < LOCK_BYTES;
  return isFull ? Object.assign(Object(error), { code: 'ENOSPC' }) : error;
}

async function openLevel(folder: string): Promise<ClassicLevel> {
  const level = new ClassicLevel(folder, { writeBufferSize: 64 << 10, cacheSize: 0 });
  await level.open();
  return level;
}

async function clear(folder: string): Promise<void> {
  // Earlier versions had a file here.
  if ((await fs.stat(folder)).isFile()) return fs.rm(folder);
  for (const name of await fs.readdir(folder)) {
    if (name !== LOCK) await fs.rm(join(folder, name), { recursive: true, force: true });
  }
}

function isLocked(error: unknown): boolean {
  const cause = causeOf(error);
  return cause instanceof Error && 'code' in cause && cause.code === 'LEVEL_LOCKED';
}

/** LevelDB's own error, without the wrapper that classic-level adds. */
function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error;
}
