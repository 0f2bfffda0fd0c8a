/** Where a backup is kept: in a folder of this machine, or below a prefix of a bucket. */
import type { ObjectLocation } from '../base/index.ts';
import { type BlobStore, createFileBlobStore, type ObjectStore, openObjectStore } from '../log/index.ts';
import type { Cancel, Disk, Runtime } from '../runtime/index.ts';
import { BackupError, CATALOG } from './backup-catalog.ts';
import { BucketBlobs } from './bucket-blobs.ts';
import { isBeingRestored, whileRestoring } from './restore-locks.ts';
import type { BackupBucket } from './staged-copies.ts';

export type BackupPlace = string | ObjectLocation;

/** A backup that this process alone writes to. */
export interface WritableBackup {
  readonly blobs: BlobStore;
  readonly bucket?: BackupBucket;
  /** While a restore reads the backup, pruning deletes nothing. */
  isBeingRestored(): Promise<boolean>;
  close(): Promise<void>;
}

const LOCK = 'lock';
const RESTORES = 'restores/';
const RENEW_MS = 60_000;
/** A restore that fails begins again from nothing, so it outwaits a disturbance of the store. */
const RESTORE_PATIENCE_MS = 5 * 60_000;
/**
 * When a restore's marker object counts as abandoned. S3 rejects a client whose clock is off by 15 minutes,
 * so clock skew cannot expire the marker of a running restore.
 */
const MARK_MS = 20 * 60_000;

/** `check` may refuse a backup in a bucket before its last run is fenced. @throws BackupError */
export async function openForWriting(
  runtime: Runtime,
  disk: Disk,
  place: BackupPlace,
  check: (existing: BlobStore) => Promise<unknown>,
): Promise<WritableBackup> {
  if (typeof place === 'string') return lockFolder(disk, place);
  const store = await openObjectStore(runtime, place, { disk });
  try {
    const bucket = await BucketBlobs.write(runtime, store, check);
    return {
      blobs: bucket,
      bucket,
      isBeingRestored: () => hasRestoreMark(runtime, store),
      close: () => bucket.close().finally(() => store.close()),
    };
  } catch (error) {
    store.close();
    throw error;
  }
}

async function lockFolder(disk: Disk, path: string): Promise<WritableBackup> {
  const names = await disk.list(path);
  if (
    !names.includes(CATALOG) &&
    names.some((name) => ![LOCK, `${CATALOG}.new`, 'lost+found'].includes(name))
  )
    throw new BackupError(`${path} is not empty, and has no catalog of a backup`);
  await disk.makeDirectory(path, 'owner');
  const close = await disk.lock(`${path}/${LOCK}`);
  if (close === undefined) throw new BackupError(`another backup is writing to ${path}`);
  return {
    blobs: createFileBlobStore(disk, path),
    isBeingRestored: () => isBeingRestored(disk, path),
    close,
  };
}

/**
 * Runs `read`. If the place is writable, a lock or marker holds off pruning meanwhile. @throws BackupError
 */
export async function whileReading<T>(
  runtime: Runtime,
  disk: Disk,
  place: BackupPlace,
  read: (blobs: BlobStore) => Promise<T>,
): Promise<T> {
  if (typeof place !== 'string') {
    const store = await openObjectStore(runtime, place, { disk, patienceMs: RESTORE_PATIENCE_MS });
    const marks = await openObjectStore(runtime, place, { disk });
    return readBucket(runtime, { store, marks }, read).finally(() => {
      store.close();
      marks.close();
    });
  }
  if (!(await disk.list(place)).includes(CATALOG))
    throw new BackupError(`${place} holds no backup: the file ${CATALOG} is missing`);
  return whileRestoring(disk, { folder: place, uuid: runtime.uuid() }, () =>
    read(createFileBlobStore(disk, place)),
  );
}

async function readBucket<T>(
  runtime: Runtime,
  { store, marks }: Record<'store' | 'marks', ObjectStore>,
  read: (blobs: BlobStore) => Promise<T>,
): Promise<T> {
  // Fails first if there is no backup, so that no marker is written to such a prefix.
  await BucketBlobs.read(runtime, store);
  const key = RESTORES + runtime.uuid();
  let cancel: Cancel | undefined;
  let marking: Promise<void> | undefined;
  const mark = () => {
    marking = marks.put(key, Buffer.alloc(0)).catch(() => undefined);
    cancel = runtime.after(RENEW_MS, mark);
  };
  mark();
  try {
    await marking;
    return await read(await BucketBlobs.read(runtime, store));
  } finally {
    cancel?.();
    await marking;
    await marks.remove(key).catch(() => undefined);
  }
}

/** Whether a running restore has a marker in the bucket. Removes the markers of restores that were killed. */
async function hasRestoreMark(runtime: Runtime, store: ObjectStore): Promise<boolean> {
  for await (const { key, modifiedMs } of store.list(RESTORES)) {
    if (!(runtime.nowMs() - modifiedMs > MARK_MS)) return true;
    await store.remove(key);
  }
  return false;
}
