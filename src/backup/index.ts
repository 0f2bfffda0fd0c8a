/**
 * Continuous backup and point-in-time restore.
 *
 * Replication does not protect against a mistaken write or the loss of all disks. A backup must be taken
 * while the server keeps writing, trimming and splitting, and must stay usable if it is interrupted.
 *
 * The log is the source of truth, so a backup is a copy of one region's checkpoints and logs, with the
 * history of the account's metadata. `orrery backup` pulls it in *backup passes*. Each pass appends what is
 * new to checksummed blobs, and then commits by replacing a catalog atomically. A *chain* is an unbroken copy
 * of one region's logs; a gap or a change of region begins a new chain.
 *
 * - `backup-writer.ts` runs the passes, and `backup-service.ts` answers them on the server.
 * - `restore.ts` takes each partition's newest checkpoint before the requested time, and the later entries up
 *   to that time whose causal dependencies are included. The result is a new account.
 * - `live` restores one database or container into a running account: from a backup, or from what the
 *   account keeps under a backup policy.
 * - `prune.ts` drops what no restore within the retention period needs.
 * - `backup-place.ts` opens a folder or a bucket, and `bucket-blobs.ts` stores blobs as S3 objects.
 * - `encrypted-backup.ts` encrypts the blobs of either place.
 *
 * The server never writes a backup itself: the management listener could then write to any path, and only
 * on its own machine. A chain cannot continue from another region's log, whose order differs. The directory
 * keeps its changes only since its last snapshot, so a snapshot between two passes begins a new chain too.
 *
 * Read `backup-catalog.ts` first for the format, then `backup-writer.ts`.
 */

export { signBackupRequest } from '../api/management/index.ts';
export { parseRestoreTime } from '../api/protocol/index.ts';
export { BackupError } from './backup-catalog.ts';
export { backUpToFolder, listBackedUpDrops, restoreFromFolder, restoreIntoServer } from './backup-folders.ts';
export type { BackupPlace } from './backup-place.ts';
export type { BackupProgress } from './backup-progress.ts';
export { serveBackup } from './backup-service.ts';
export { type BackupSummary, BackupWriter } from './backup-writer.ts';
export { BucketBlobs } from './bucket-blobs.ts';
export { KeptRestores } from './live/kept-restores.ts';
export { restoreIntoAccount } from './live/live-restore.ts';
export { RestoreTarget } from './live/restore-target.ts';
export { planRestore, restoreRegion } from './restore.ts';
