/**
 * The file system operations that logs and stores need. Written bytes are durable only after `sync` of the
 * file; a create, rename or remove only after `syncDirectory` of its directory. The simulated disk discards
 * unsynced changes on power loss.
 *
 * Failures reject with the platform's error (`code` such as ENOENT, ENOSPC, EIO).
 */
export interface Disk {
  /**
   * `create` fails if the file exists, `write` and `read` if it does not. `readers` sets the read permission
   * of a new file; the default is `all`.
   */
  open(path: string, mode: 'read' | 'write' | 'create', readers?: Readers): Promise<DiskFile>;
  /** Opens an existing file on the calling thread, for readers that cannot await. */
  openBlocking(path: string): BlockingFile;
  /** The sorted entry names (not paths) of a directory; empty if it does not exist. */
  list(directory: string): Promise<string[]>;
  /**
   * Durably creates the directory and its parents; no error if it exists. `readers` sets the read permission
   * of the new directories; the default is `all`.
   */
  makeDirectory(directory: string, readers?: Readers): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Removes a file; no error when it is missing. */
  remove(path: string): Promise<void>;
  /** Removes a directory recursively; no error when it is missing. */
  removeTree(directory: string): Promise<void>;
  /** The space that this process may still use in the directory's file system. */
  freeBytes?(directory: string): Promise<number>;
  syncDirectory(directory: string): Promise<void>;
  /**
   * Acquires an exclusive lock, which is released if its holder crashes. Returns a function that releases it,
   * or undefined if the lock is already held.
   */
  lock(path: string): Promise<(() => Promise<void>) | undefined>;
}

export type Readers = 'all' | 'owner';

/**
 * A writer of a large file syncs after this many bytes. A disk serves one sync at a time, so the log's next
 * one may have to wait for them all: at 400 MB a second, for a quarter of the 10 ms that a write may take.
 */
export const UNSYNCED_BYTES_MAX = 1 << 20;

export interface DiskFile {
  /**
   * Up to `length` bytes from `position`; shorter only at the end of the file. The result may be a view of
   * `scratch`, which has at least that length.
   */
  read(position: number, length: number, scratch?: Buffer): Promise<Buffer>;
  write(position: number, chunks: readonly Uint8Array[]): Promise<void>;
  /** Makes all bytes written so far survive a power loss (fdatasync). */
  sync(): Promise<void>;
  /** Like `write`, but these bytes are durable once it resolves. Other writes may remain unsynced. */
  writeDurably(position: number, bytes: Uint8Array): Promise<void>;
  truncate(length: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

/** A file that is read into the caller's buffer. Reads return fewer than `length` bytes only at its end. */
export interface BlockingFile {
  size(): number;
  /** Reads on the calling thread. */
  readNow(position: number, length: number, target: Buffer): number;
  read(position: number, length: number, target: Buffer): Promise<number>;
  /** Reads in flight still complete. */
  close(): void;
}
