import { folderBytes } from '../runtime/index.ts';
import { RUN_FILES } from './manifest.ts';

/** The size of all stores in or below `directory`, up to `bytesMax`. */
export function storeBytes(directory: string, bytesMax: number): Promise<number> {
  return folderBytes(directory, RUN_FILES, bytesMax);
}
