import { dirname } from 'node:path';
import type { Disk, Readers } from './disk.ts';

/** Reads a small file. Files in /proc report no size, so it asks for at least 64 KiB. */
export async function readWholeFile(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path, 'read');
  try {
    return await file.read(0, Math.max(await file.size(), 1 << 16));
  } finally {
    await file.close();
  }
}

/** Creates or replaces a file atomically and durably. */
export async function replaceFile(
  disk: Disk,
  path: string,
  content: string | Uint8Array,
  readers: Readers,
): Promise<void> {
  const fresh = `${path}.new`;
  await disk.remove(fresh);
  const file = await disk.open(fresh, 'create', readers);
  try {
    await file.write(0, [typeof content === 'string' ? Buffer.from(content) : content]);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(fresh, path);
  await disk.syncDirectory(dirname(path));
}
