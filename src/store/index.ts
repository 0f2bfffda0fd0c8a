/** The ordered key-value store for materialized views: its interface, and the store on disk. */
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
