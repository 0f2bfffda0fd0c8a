import { promises as fs } from 'node:fs';
import { join } from 'node:path';

/** The size of the files at any depth whose names match. It stops counting at `bytesMax`. */
export async function folderBytes(directory: string, names: RegExp, bytesMax: number): Promise<number> {
  let bytes = 0;
  // Files and folders may vanish meanwhile.
  for (const entry of await fs.readdir(directory, { withFileTypes: true }).catch(() => [])) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) bytes += await folderBytes(path, names, bytesMax - bytes);
    else if (names.test(entry.name)) bytes += (await fs.stat(path).catch(() => undefined))?.size ?? 0;
    if (bytes >= bytesMax) return bytesMax;
  }
  return bytes;
}
