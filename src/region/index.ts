/**
 * One shard of one region: opens it, wires its modules, and runs its storage and background jobs.
 *
 * The modules below this one each solve one problem. A running region must also start from whatever a crash
 * left on its disk, catch up before it serves clients, keep its log from growing without bound, and survive a
 * failed store or a full disk.
 *
 * Two layers do that:
 * - `region.ts` wires partitions, engine and replication over a log and a store that it is given. All I/O is
 *   injected, so the simulator runs exactly this code.
 * - `local-region.ts` adds real files and the client APIs, and reopens the region after a failure.
 *
 * The folders hold the background work:
 * - `storage` writes checkpoints, trims the log, seeds other regions, serves backups and watches the disk.
 * - `jobs` splits and merges ranges, expires items and scrubs the log.
 * - `restore` reads the items of a backup's containers, and writes them into a running account.
 * - `moves` copies partitions between shards, and balances the shards.
 *
 * `clients` loads the APIs besides SQL, and keeps their connections. `access` checks keys, tokens and IP
 * rules. `admission.ts` holds a new or wiped region back until it has caught up, and `takeover.ts` fences
 * writes after a forced failover.
 *
 * Read `region-interface.ts` first, then `region.ts`.
 */

export { holdsPart } from '../engine/index.ts';
export { AccountAccess } from './access/account-access.ts';
export { type AdmissionOptions, awaitAdmission, marksOn } from './admission.ts';
export { hasAllOf, lacksRangesOf, needsCatchingUp, type Progress } from './catching-up.ts';
export { API_LOADERS, INTERPRETERS } from './clients/protocols.ts';
export { RELEASE_MS } from './clients/quiet-close.ts';
export { type ApiAddressOf, RegionApis, UNAVAILABLE } from './clients/region-apis.ts';
export { LocalRegion } from './local-region.ts';
export type { LocalRegionOptions } from './local-region-options.ts';
export { BusyRanges } from './moves/busy-ranges.ts';
export type { CopyRequest, CopyResponse } from './moves/partition-copy.ts';
export type { MoveLinks } from './moves/shard-moves.ts';
export type { PartsQuestion, ShardLinks } from './part-arrivals.ts';
export { openRegion } from './region.ts';
export {
  damageReport,
  openUndamaged,
  RegionDamagedError,
  regionDamage,
  withoutPeers,
} from './region-damage.ts';
export {
  type LogRepairOptions,
  openRegionLog,
  openRegionStore,
  type StoreMemory,
} from './region-disk.ts';
export { caughtUpOrigin, markCaughtUp, wipeRegion } from './region-files.ts';
export type { Region, Silences } from './region-interface.ts';
export type { RegionMedia } from './region-media.ts';
export type { RegionAddresses, RegionOptions } from './region-options.ts';
export { loadItems } from './restore/load-items.ts';
export { type ScratchItems, withScratchItems } from './restore/scratch-region.ts';
export type { Loss } from './salvage/losses.ts';
export { salvage } from './salvage/salvage.ts';
export { createServerRuntime } from './server-runtime.ts';
export { AccountSpace } from './storage/account-space.ts';
export { copyBlob, PIECE_BYTES } from './storage/copy-blob.ts';
export {
  checkpointFolder,
  DataDirectory,
  DataDirectoryError,
  type RegionPaths,
  shardPaths,
  slug,
} from './storage/data-directory.ts';
export { DiskReserve } from './storage/disk-reserve.ts';
export type { DiskSpace } from './storage/disk-space.ts';
export { demandKnownLog, type LogIdentity } from './storage/known-logs.ts';
export { Scrubber } from './storage/scrubber.ts';
export type { StandbyProgress } from './storage/standby-hold.ts';
export { stackOf } from './storage/store-recovery.ts';
