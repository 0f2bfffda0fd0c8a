/**
 * The ordered key-value store that holds the views materialized from the log: items and indexes.
 *
 * The store is disposable. After any failure it can be rebuilt from a checkpoint and the log, so it never has
 * to repair damage. It does have to detect it, because a silently missing or outdated record would give wrong
 * answers. LevelDB alone does not: it can skip a damaged batch during recovery, it does not verify block
 * checksums on reads, and its compactions copy damage under new, valid checksums.
 *
 * So this module adds four checks around LevelDB:
 * - `stored-value.ts` puts a checksum on every record.
 * - `write-marks.ts` detects a batch that was lost while later ones survived.
 * - `read-verifier.ts` verifies the table blocks on which a read depends.
 * - `table-verification.ts` verifies whole tables: on opening, after a compaction, and in a slow scrub.
 *
 * Read `store.ts` first for the contract, then `level-store.ts`.
 */
export { openingBytes, storeBytes } from './disk-use.ts';
export { destroyLevelStore, openLevelStore } from './level-store.ts';
export { clearRange } from './range-clearing.ts';
export { scanBatches } from './scan-batches.ts';
export {
  type ScanRange,
  type Store,
  type StoreBatch,
  type StoreCursor,
  StoreDamagedError,
  StoreFailedError,
  type StoreFiles,
  StoreLockedError,
  type StoreSnapshot,
  StoreVersionError,
  type StoreWrite,
} from './store.ts';
export { StoreLife } from './store-life.ts';
export { scrubTables } from './table-verification.ts';
