/**
 * Physical partitions: the write path, log application, recovery and reads of one region's items. The module
 * knows no wire format and no peer.
 *
 * A write must be durable before it is acknowledged, but updating the store and its indexes on every write
 * would be slow. So a write goes only to memory and to the log, and the store follows in batches. That gives
 * a partition three positions: *applied* (in memory), *durable* (synced to the log) and *flushed* (in the
 * store). A read waits until the state that it saw is durable, and overlays the store with the *dirty* items
 * that are not flushed yet. Recovery replays the log from the flushed position, or from a checkpoint.
 *
 * Imports point down this list. The upper folders act on a partition through its interfaces:
 *
 * - `host` opens, splits and drops the partitions of a shard.
 * - `checkpoint` copies a partition's store records, so that its log can be trimmed, and loads them again.
 * - `flush` writes the dirty items to the store, and compacts and converts the index.
 * - `gc` drops merge state that no region needs.
 * - `changes` reads the change feed from the log.
 * - `receive` applies the entries of other regions.
 * - `write` turns decisions and transactions into log entries, and sequences all entries.
 * - `read` scans keys, and gives queries a snapshot.
 *
 * The lower folders are what a partition consists of:
 *
 * - `state` is what the applied entries have made: items, positions, retry records and prepared parts.
 * - `unique` indexes the unique values.
 * - `history` is the log with its checkpoints, and `stored` tells what the store holds.
 * - `ttl` tells which items have expired.
 * - `dirty` holds the items that are not flushed yet, and overlays the store with them.
 * - `indexing` reads the inverted and vector indexes, and `cache` keeps stored items in memory.
 * - `codec` has the forms of items and entries.
 *
 * An item is *settled* if its whole state is one visible write, as it is for nearly all items. It is
 * *suppressed* while it is hidden because another item has won one of its unique values.
 *
 * Read `partition.ts` first, then `flush/flusher.ts` and `codec/store-key.ts`.
 */

export {
  DISCARD_CAUSES,
  type DiscardCause,
  editsBetween,
  etagOf,
  registerOf,
  type StoredPut,
} from '../merge/index.ts';
export { DamagedRangeError } from '../store/index.ts';
export { SpanRead } from './cache/deleted-spans.ts';
export type { KeyRange } from './cache/key-list.ts';
export type { Loss, OnLoss } from './cache/losses.ts';
export type { Pins } from './cache/pinned-items.ts';
export type { ItemVersion } from './changes/all-versions.ts';
export { extendChangeIndex, indexedLsn, latestTimeIn } from './changes/change-index.ts';
export { latestCheckpointedTime, writesBefore } from './changes/time-search.ts';
export { lsnOf, readRetained } from './changes/write-search.ts';
export { GATHER_JOB } from './checkpoint/gather-chunks.ts';
export { rebuildObstacle } from './checkpoint/rebuild-sources.ts';
export { writeCheckpoint } from './checkpoint/write-checkpoint.ts';
export {
  type Change,
  decodeEntry,
  type EntryHead,
  encodeEntry,
  peekDot,
  peekEntry,
  peekLinks,
} from './codec/entry.ts';
export { withoutOthers } from './codec/entry-filter.ts';
export type { HeldItem } from './codec/held-item.ts';
export { epkOf, type ItemKey, idIn, itemKey } from './codec/item-key.ts';
export type { JointPart, OtherPart, WriteStep } from './codec/joint-record.ts';
export { type RetryKey, type RetryRecord, requestKey } from './codec/retry-record.ts';
export { STORE_FORMAT, splitTextKey } from './codec/store-key.ts';
export type {
  CommitDecision,
  CommitRecord,
  Participant,
  PartKeys,
  PrepareRecord,
  Vote,
} from './codec/two-phase-record.ts';
export { LazyTerms } from './dirty/lazy-terms.ts';
export { Overlay } from './dirty/overlay.ts';
export { TransactionVersion } from './dirty/unstored-item.ts';
export { conversionPercent } from './flush/index-conversion.ts';
export {
  CheckpointCatalog,
  parseCheckpointName,
  renamedCheckpoint,
} from './history/checkpoint-catalog.ts';
export { Checkpoint } from './history/checkpoint-file.ts';
export { crossedFences, fencesOver } from './history/partition-history.ts';
export { holds } from './history/split-lineage.ts';
export type { PartitionHostOptions, PartitionRules, SplitChild } from './host/host-options.ts';
export { PartitionHost } from './host/partition-host.ts';
export { RETIRED_VIEWS_MS } from './host/partition-lifecycle.ts';
export { SpaceReclaimer } from './host/space-reclaimer.ts';
export { withComputed, withDerivedTokens } from './indexing/derived-indexers.ts';
export { ALL_ITEMS_PATH_ID } from './indexing/index-runs.ts';
export { coverageOfRules, rulesOfCoverage } from './indexing/mixed-rules.ts';
export { Partition } from './partition.ts';
export type { FlushablePartition } from './partition-interfaces.ts';
export { type PartitionReader, unfinishedIn } from './partition-reader.ts';
export type { KeyedText } from './read/listed-scan.ts';
export {
  awaitsCorrection,
  conflictsIn,
  contendersOf,
  contestedItems,
  hasGivenWay,
  holdersOf,
  isHiddenOlderItem,
  type OpenConflict,
  openConflicts,
} from './read/open-conflicts.ts';
export type { SourceView } from './read/partition-source.ts';
export {
  checkpointDocuments,
  looseDocuments,
  looseLsn,
  type StoredDocument,
  storedDocuments,
} from './read/stored-documents.ts';
export { storedItemBytes, storedItems } from './read/stored-items.ts';
export type { TransactionOverlay } from './read/transaction-overlays.ts';
export type { PartitionTable, ReplicatedPartition } from './replicated-partition.ts';
export type { EarlierVersions, ShardSnapshot } from './state/earlier-versions.ts';
export type { ItemChange } from './state/recent-changes.ts';
export type { EarlierOutcome } from './state/retry-table.ts';
export {
  latestParts,
  preparerOf,
  type RequiredPart,
  rangeNameOf,
  requiredPartsOf,
} from './state/two-phase-state.ts';
export { ViewsForgetfulError } from './stored/horizon.ts';
export { clearViews, storedLsn, storedPartitions } from './stored/stored-partitions.ts';
export { logIdleUpdate, logsIdleUpdates } from './write/idle-updates.ts';
export type { Decision, Guard, Intent, PutIntent, Stamp } from './write/intent.ts';
export { JointCommit, type Preparation } from './write/joint-commit.ts';
export { LocalWrites } from './write/local-writes.ts';
export type { PartitionWriter } from './write/partition-writer.ts';
export { draftedChanges } from './write/put-operation.ts';
export { logWitness } from './write/retry-witness.ts';
export { Transaction, type TransactionOutcome } from './write/transaction.ts';
