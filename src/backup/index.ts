/** Continuous backup and point-in-time restore. */

export { signBackupRequest } from '../api/management/index.ts';
export { BackupError } from './backup-catalog.ts';
export { type BackupProgress, backUpToFolder, restoreFromFolder } from './backup-folders.ts';
export type { BackupPlace } from './backup-place.ts';
export { serveBackup } from './backup-service.ts';
export { type BackupSummary, BackupWriter } from './backup-writer.ts';
export { BucketBlobs } from './bucket-blobs.ts';
export { planRestore, restoreRegion } from './restore.ts';
