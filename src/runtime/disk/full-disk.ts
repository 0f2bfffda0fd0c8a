import { retry } from '../clock/retry.ts';
import type { Disk, DiskFile } from './disk.ts';

/** Whether an error, or its cause, says that the disk is full. LevelDB gives only the system's text. */
export function isDiskFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ('code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT')) return true;
  return /No space left on device|quota exceeded/.test(error.message) || isDiskFull(error.cause);
}

/**
 * Wraps a disk to retry operations that fail for lack of space. `onFull` resolves when to retry, or returns
 * undefined to give up. A failed sync is never retried, since the kernel may have dropped the pages.
 */
export function retryWhenFull(disk: Disk, onFull: () => Promise<void> | undefined): Disk {
  const backOff = (error: unknown) => (isDiskFull(error) ? onFull() : undefined);
  const wrap = (file: DiskFile): DiskFile => ({
    write: (position, chunks) => retry(() => file.write(position, chunks), backOff),
    writeDurably: (position, bytes) => retry(() => file.writeDurably(position, bytes), backOff),
    truncate: (length) => retry(() => file.truncate(length), backOff),
    read: (position, length) => file.read(position, length),
    sync: () => file.sync(),
    size: () => file.size(),
    close: () => file.close(),
  });
  return {
    open: (path, mode, readers) => retry(() => disk.open(path, mode, readers), backOff).then(wrap),
    rename: (from, to) => retry(() => disk.rename(from, to), backOff),
    openBlocking: (path) => disk.openBlocking(path),
    list: (directory) => disk.list(directory),
    makeDirectory: (directory, readers) => disk.makeDirectory(directory, readers),
    remove: (path) => disk.remove(path),
    removeTree: (directory) => disk.removeTree(directory),
    syncDirectory: (directory) => disk.syncDirectory(directory),
    lock: (path) => disk.lock(path),
  };
}
