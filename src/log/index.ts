/**
 * The durable, totally ordered log of each partition: the source of truth for everything else.
 *
 * An append may be acknowledged only once it would survive a power loss, and a sync is slow. So all
 * partitions of a node share one physical stream, and `GroupCommit` makes everything that arrived during one
 * sync durable with the next. Only one group is ever in flight. That lets recovery tell a torn tail, which
 * was never acknowledged and is dropped, from damage to durable data, which is reported.
 *
 * Three engines implement `Log`:
 * - `file-log.ts` writes checksummed segment files (`frame.ts` has the format, `recovery.ts` reads it back).
 * - `remote` keeps the stream in PostgreSQL or etcd. Each group is a compare-and-swap, which fences a deposed
 *   leader and renews the current leader's lease. `objects` moves old batches and checkpoints to S3.
 * - `memory-log.ts` serves the simulator, which can cut its power during a sync.
 *
 * `repair/` keeps a small file log twice, and reads and replaces a damaged one.
 *
 * A `BlobStore` beside the log holds the checkpoints that stand in for trimmed entries.
 * `encryption` wraps an engine or a `BlobStore`, so that nothing leaves the node readable.
 *
 * Read `log.ts` first for the contract, then `group-commit.ts`.
 */

export {
  BLOCK_HEADER_BYTES,
  BlobDamagedError,
  BlobWriter,
  encodeBlock,
  intactBlocks,
  readBlock,
  readBlocks,
  readSoleBlock,
  verifyBlocks,
} from './blob-blocks.ts';
export { type BlobStore, createFileBlobStore } from './blob-store.ts';
export { type DataKeys, isRotationDue, rotateDataKeys, unwrapDataKeys } from './encryption/data-keys.ts';
export { readKeyFile } from './encryption/key-file.ts';
export { type Cipher, type EncryptionKeyError, Keyring, MissingKeyError } from './encryption/keyring.ts';
export { SealedBlobs } from './encryption/sealed-blobs.ts';
export { SealedEngine, type StreamEncryption } from './encryption/sealed-engine.ts';
export { TemporaryKey } from './encryption/temporary-key.ts';
export { type FileLog, type FileLogOptions, hasFileLog, openFileLog, replaceFileLog } from './file-log.ts';
export type { Batch } from './log.ts';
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
  SegmentDamagedError,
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
  DeniedRequestError,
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
export { KnownPositions, type LogKnowledge, type LogWitness } from './remote/known-positions.ts';
export { LogCandidate } from './remote/log-candidate.ts';
export {
  type Extent,
  type LogEngine,
  LogEngineError,
  newStreamHead,
  type StreamHead,
} from './remote/log-engine.ts';
export { loadLogEngine } from './remote/open-engine.ts';
export type { Durability } from './remote/postgres-durability.ts';
export type { RemoteLog } from './remote/remote-log.ts';
export { StandbyLog } from './remote/standby-log.ts';
export { CopiesDifferError, openMirroredLog } from './repair/mirrored-log.ts';
export { LogSurvey } from './repair/survey.ts';
export { ChunkIndex, readEntries } from './shared-chunks.ts';
