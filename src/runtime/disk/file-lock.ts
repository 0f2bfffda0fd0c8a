import { promises as fs } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ClassicLevel } from 'classic-level';

/** The file in the folder that LevelDB locks. Never deleted: the next one of that name would be another. */
const LOCK = 'LOCK';

/** Folders that this process holds, or is about to. */
const held = new Set<string>();

/**
 * An exclusive lock that the kernel gives back when its holder dies, however it dies: an empty LevelDB in the
 * folder `path`, whose parent exists. Node offers no lock of files, and LevelDB takes one (fcntl, on Windows
 * LockFile). It belongs to the file, so containers that share a volume see each other, as do machines where
 * the file system tells them.
 *
 * Refused were names that the kernel keeps (sockets, pipes), since every container has its own; and a file
 * with the holder's pid in it, since between finding the holder dead and taking its place another process can
 * do the same. A lock costs some 10 ms, which is what LevelDB syncs.
 */
export async function lockFile(path: string): Promise<(() => Promise<void>) | undefined> {
  const folder = join(await fs.realpath(dirname(path)), basename(path));
  // LevelDB would refuse as well, but opens and closes the file before, and with that the lock is gone: it is
  // the process's, not the descriptor's.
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
  // A power cut can have damaged it. Nothing in it is of worth.
  await clear(folder);
  try {
    return await openLevel(folder);
  } catch (error) {
    if (isLocked(error)) return undefined;
    throw causeOf(error);
  }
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

/** What LevelDB said, without the words around it. */
function causeOf(error: unknown): unknown {
  return error instanceof Error && error.cause !== undefined ? error.cause : error;
}
