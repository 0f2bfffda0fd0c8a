import { folderBytes } from '../runtime/index.ts';

/** The size of all stores in or below `directory`, up to `bytesMax`. */
export function storeBytes(directory: string, bytesMax: number): Promise<number> {
  return folderBytes(directory, /^\d+\.(ldb|log)$/, bytesMax);
}

/** The free space that opening a store may need: LevelDB first turns its write-ahead logs into tables. */
export function openingBytes(directory: string): Promise<number> {
  return folderBytes(directory, /^\d+\.log$/, Number.POSITIVE_INFINITY);
}
