/** The management API: status, metrics, regions, ranges and fault injection. */

export {
  BACKUP_SIGNER_HEADER,
  dateOfBackupSignature,
  signBackupRequest,
} from './backup-route.ts';
export type { ConsoleBackend } from './console-routes.ts';
export type {
  ClockFault,
  Deployment,
  Exposure,
  Fault,
  Faults,
  Growth,
  LogGroupStatus,
  PartitionStatus,
  PeerMetrics,
  RegionMetrics,
  RegionStatus,
  WriteCount,
} from './deployment.ts';
export { changeHome, lacksHome, refusesHomes } from './home-routes.ts';
export {
  awaitConvergence,
  createManagementApi,
  type ManagementOptions,
  ROUTES as MANAGEMENT_ROUTES,
} from './management-api.ts';
export { readMetrics } from './metrics-text.ts';
export { awaitPropagation } from './propagation.ts';
export type {
  ItemLoad,
  LoadOutcome,
  RestoreCalls,
  RestoredContainer,
  RestoredDatabase,
  RestoredHomes,
  RestoredItem,
  RestoredUser,
} from './restore-protocol.ts';
export { ISSUER_PATHS, type Need, needOf, PROVIDER_PATH, withoutAccountPrefix } from './route-needs.ts';
export { SeedingWatch, type ShardFill } from './seeding-watch.ts';
export type {
  BackupListing,
  BackupQuery,
  BackupRequest,
  ListedCheckpoint,
  LogDatabaseStatus,
  LogHolder,
  RegionListing,
  RestorePiece,
  SeedingProgress,
  StagedBlocks,
  StorageStatus,
} from './storage-protocol.ts';
