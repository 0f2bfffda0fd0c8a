/**
 * The ordered key-value store that holds the views materialized from the log: items and indexes.
 *
 * The store is disposable. After any failure it can be rebuilt from a checkpoint and the log, so it never has
 * to repair damage. It does have to detect it, because a silently missing or outdated record would give wrong
 * answers.
 *
 * It is a log-structured merge tree of immutable, checksummed files (decision 176):
 * - `files` reads and writes one file.
 * - `runs.ts` arranges files into sorted runs, and `manifest.ts` stores that.
 * - `reads` has lookups, snapshots and cursors.
 * - `compaction` keeps the runs few.
 * - `leveldb` migrates the stores of data format 5 and earlier.
 *
 * Read `store.ts` first for the contract, then `runs.ts` and `run-store.ts`.
 */
export { storeBytes } from './disk-use.ts';
export { demandMigrationRoom } from './leveldb/migration.ts';
export { destroyStore, openStore } from './open-store.ts';
export { scanBatches } from './scan-batches.ts';
export {
  type ScanRange,
  type Store,
  type StoreBatch,
  type StoreCursor,
  StoreDamagedError,
  StoreFailedError,
  type StoreFiles,
  type StoreSnapshot,
  type StoreWrite,
} from './store.ts';
export { isShortage, StoreLife } from './store-life.ts';
