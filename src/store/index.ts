/**
 * The ordered key-value store that holds the views materialized from the log: items and indexes.
 *
 * The store repairs nothing: its owner clears a damaged range of keys, and rebuilds it from a checkpoint and
 * the log. The store has to detect damage, because a silently missing or outdated record would give wrong
 * answers. It also has to confine it, and to delete no damaged file, because it may be the last copy.
 *
 * It is a log-structured merge tree of immutable, checksummed files (decision 176):
 * - `files` reads and writes one file.
 * - `runs.ts` arranges files into sorted runs, and `manifest.ts` stores that.
 * - `damage-map.ts` knows which keys cannot be read.
 * - `reads` has lookups, snapshots and cursors.
 * - `compaction` keeps the runs few.
 * - `run-descriptions.ts` lends runs to a job, which may run on another thread.
 * - `loose-runs.ts` reads what is left of a store that does not open.
 * - `leveldb` migrates the stores of data format 5 and earlier.
 *
 * Read `store.ts` first for the contract, then `runs.ts` and `run-store.ts`.
 */

export { COMPACTION_JOB } from './compaction/compaction-step.ts';
export { storeBytes } from './disk-use.ts';
export { demandMigrationRoom } from './leveldb/migration.ts';
export { LooseRuns } from './loose-runs.ts';
export { destroyStore, openStore, setStoreAside } from './open-store.ts';
export { runScanJob, scanJob } from './reads/scan-job.ts';
export { type KeyRange, overlaps } from './runs.ts';
export { scanBatches } from './scan-batches.ts';
export {
  DamagedRangeError,
  type ScanRange,
  type Store,
  type StoreBatch,
  type StoreCursor,
  type StoreDamage,
  StoreDamagedError,
  StoreFailedError,
  type StoreFiles,
  type StoreSnapshot,
  type StoreWrite,
} from './store.ts';
export { isShortage, StoreLife } from './store-life.ts';
