/** The composition root. */

export { signBackupRequest } from '../api/management/index.ts';
export { BackupError } from './backup/backup-catalog.ts';
export { type BackupProgress, backUpToFolder, restoreFromFolder } from './backup/backup-folders.ts';
export { serveBackup } from './backup/backup-service.ts';
export { type BackupSummary, BackupWriter } from './backup/backup-writer.ts';
export { planRestore, restoreRegion } from './backup/restore.ts';
export { loadCluster } from './cluster/load.ts';
export { DataDirectoryError } from './deployment/data-directory.ts';
export { RegionChanges, type RegionHosts } from './deployment/region-changes.ts';
export { runRegionProcess } from './deployment/region-process.ts';
export { API_LOADERS } from './listeners/protocols.ts';
export { createLogger } from './logging.ts';
export { type AdmissionOptions, awaitAdmission } from './region/admission.ts';
export { needsCatchingUp } from './region/catching-up.ts';
export { openRegion } from './region/region.ts';
export { RegionApis } from './region/region-apis.ts';
export type { Region, RegionOptions } from './region/region-interface.ts';
export type { RunningServer } from './running-server.ts';
export { type ServerConsole, startServer } from './start-server.ts';
export { SeedsReadyError } from './storage/seeder.ts';
