import { fileURLToPath } from 'node:url';
import { createNodeDisk } from '../../runtime/index.ts';

/** Relative to the bundle in `dist/cli`. */
const FOLDER = '../console/';

/** Reads a file of `dist/console`; undefined if there is none. `name` must not be a path. */
export async function readConsoleFile(name: string): Promise<Buffer | undefined> {
  const path = fileURLToPath(new URL(FOLDER + name, import.meta.url));
  const file = await createNodeDisk()
    .open(path, 'read')
    .catch(() => undefined);
  try {
    return await file?.read(0, await file.size());
  } finally {
    await file?.close();
  }
}
