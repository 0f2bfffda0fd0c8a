/** The durable ordered log: its interface and its engines. */

export {
  BLOCK_HEADER_BYTES,
  BlobDamagedError,
  BlobWriter,
  encodeBlock,
  readBlock,
  readBlocks,
  verifyBlocks,
} from './blob-blocks.ts';
export { type BlobStore, createFileBlobStore } from './blob-store.ts';
export { type FileLog, hasFileLog, openFileLog } from './file-log.ts';
export {
  ENTRY_BYTES_MAX,
  FencedError,
  LARGE_ENTRY_BYTES_MAX,
  type Log,
  LogDamagedError,
  LogLockedError,
  LogVersionError,
  type Lsn,
  type PartitionNumber,
} from './log.ts';
export {
  createMemoryLog,
  type MemoryLog,
  type MemoryMedium,
  type UnsyncedFate,
} from './memory-log.ts';
export { ObjectEngine } from './objects/object-engine.ts';
export { ObjectReader } from './objects/object-reader.ts';
export { lacksStore, ObjectOutageError, type ObjectRows } from './objects/object-rows.ts';
export { type ObjectLimits, ObjectStorage } from './objects/object-storage.ts';
export {
  getRange,
  MissingObjectError,
  type ObjectStore,
  ObjectStoreError,
  RefusedRequestError,
} from './objects/object-store.ts';
export { Offloader } from './objects/offloader.ts';
export { openObjectStore } from './objects/open-store.ts';
export { readPieces, UnsyncedBytes } from './objects/unsynced-bytes.ts';
export { packReferenceOf } from './remote/batch.ts';
export type { EngineHealth } from './remote/engine-health.ts';
export { LogCandidate } from './remote/log-candidate.ts';
export {
  type Batch,
  type Extent,
  type LogEngine,
  LogEngineError,
  newStreamHead,
  type StreamHead,
} from './remote/log-engine.ts';
export { loadLogEngine } from './remote/open-engine.ts';
export type { Durability } from './remote/postgres-durability.ts';
export { StandbyLog } from './remote/standby-log.ts';
