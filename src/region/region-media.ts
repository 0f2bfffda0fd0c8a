/** Where a region keeps its log, its store and its checkpoints. */
import type { BlobStore, FileLog } from '../log/index.ts';
import type { Store } from '../store/index.ts';
import type { DiskSpace } from './storage/disk-space.ts';
import type { StorageOptions } from './storage/storage-options.ts';

/** Replaces the files of a region's folder, for the leader of a shard. */
export interface RegionMedia {
  readonly log: FileLog;
  readonly blobs: BlobStore | undefined;
  openStore(): Promise<Store>;
  /** Receives the region's DiskSpace at each opening, for a log that lies on that disk. */
  readonly watchSpace?: ((space: DiskSpace) => void) | undefined;
}

export interface RegionDisk {
  readonly log: FileLog;
  /** Stop `space` before closing the log, whose writes may be waiting for room. */
  readonly storage: StorageOptions & { readonly space: DiskSpace };
}
