/** The ordered key-value store for materialized views: its interface and storage engines. */
export { openingBytes, storeBytes } from './disk-use.ts';
export { destroyLevelStore, type LevelStoreOptions, openLevelStore } from './level-store.ts';
export { createMemoryStore, type MemoryStoreOptions, MemoryStoreState } from './memory-store.ts';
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
  StoreShortageError,
  type StoreSnapshot,
  StoreVersionError,
  type StoreWrite,
} from './store.ts';
export { scrubTables } from './table-verification.ts';
