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
 * - `write` turns decisions, transactions and the entries of other regions into log entries.
 * - `cache` holds the dirty and the cached items, and `flush` writes the dirty ones to the store.
 * - `read` and `indexing` give queries a snapshot, and `changes` reads the change feed from the log.
 * - `gc` drops merge state that no region needs. `ttl` expires items, and `unique` maintains unique keys.
 * - `two-phase` tracks the parts of transactions that commit across shards.
 * - `checkpoint` copies a partition's store records, so that its log can be trimmed.
 * - `codec` has the stored formats, and `host` opens, splits and drops the partitions of a shard.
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
  hashAhead,
  registerOf,
  type StoredPut,
} from '../merge/index.ts';
export { DamagedRangeError } from '../store/index.ts';
export type { HeldItem } from './cache/held-item.ts';
export type { KeyRange } from './cache/key-list.ts';
export { LazyTerms } from './cache/lazy-terms.ts';
export type { Loss, OnLoss } from './cache/losses.ts';
export type { Pins } from './cache/pinned-items.ts';
export type { ItemVersion } from './changes/all-versions.ts';
export { extendChangeIndex, indexedLsn, latestTimeIn } from './changes/change-index.ts';
export { latestCheckpointedTime, writesBefore } from './changes/time-search.ts';
export { lsnOf, readRetained } from './changes/write-search.ts';
export {
  CheckpointCatalog,
  parseCheckpointName,
  renamedCheckpoint,
} from './checkpoint/checkpoint-catalog.ts';
export { Checkpoint } from './checkpoint/checkpoint-file.ts';
export { GATHER_JOB } from './checkpoint/gather-chunks.ts';
export { crossedFences, fencesOver } from './checkpoint/partition-history.ts';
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
export { ViewsForgetfulError } from './gc/horizon.ts';
export { SpaceReclaimer } from './gc/space-reclaimer.ts';
export type { PartitionHostOptions, PartitionRules, SplitChild } from './host/host-options.ts';
export { PartitionHost } from './host/partition-host.ts';
export { RETIRED_VIEWS_MS } from './host/partition-lifecycle.ts';
export { holds } from './host/split-lineage.ts';
export { clearViews, storedLsn, storedPartitions } from './host/stored-partitions.ts';
export { withComputed, withDerivedTokens } from './indexing/derived-indexers.ts';
export { conversionPercent, coverageOfRules, rulesOfCoverage } from './indexing/index-conversion.ts';
export { ALL_ITEMS_PATH_ID } from './indexing/index-runs.ts';
export { Partition } from './partition.ts';
export type { FlushablePartition, PartitionWriter } from './partition-interfaces.ts';
export { type PartitionReader, unfinishedIn } from './partition-reader.ts';
export { SpanRead } from './read/deleted-spans.ts';
export type { EarlierVersions, ShardSnapshot } from './read/earlier-versions.ts';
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
export { Overlay } from './read/overlay.ts';
export type { SourceView } from './read/partition-source.ts';
export type { ItemChange } from './read/recent-changes.ts';
export {
  checkpointDocuments,
  looseDocuments,
  looseLsn,
  type StoredDocument,
  storedDocuments,
} from './read/stored-documents.ts';
export { storedItemBytes, storedItems } from './read/stored-items.ts';
export { TransactionVersion } from './read/unstored-item.ts';
export type { PartitionTable, ReplicatedPartition } from './replicated-partition.ts';
export {
  latestParts,
  preparerOf,
  type RequiredPart,
  rangeNameOf,
  requiredPartsOf,
} from './two-phase/two-phase-state.ts';
export { logIdleUpdate, logsIdleUpdates } from './write/idle-updates.ts';
export type { Decision, Guard, Intent, PutIntent, Stamp } from './write/intent.ts';
export { JointCommit, type Preparation } from './write/joint-commit.ts';
export { LocalWrites } from './write/local-writes.ts';
export { draftedChanges } from './write/put-operation.ts';
export type { EarlierOutcome } from './write/retry-table.ts';
export { logWitness } from './write/retry-witness.ts';
export { Transaction, type TransactionOutcome, type TransactionOverlay } from './write/transaction.ts';
