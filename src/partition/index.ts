/**
 * Physical partitions: the write path, log application, recovery and reads. Independent of wire formats and
 * of other regions.
 */
export {
  DISCARD_CAUSES,
  type DiscardCause,
  editsBetween,
  etagOf,
  registerOf,
  type StoredPut,
} from '../merge/index.ts';
export type { HeldItem } from './cache/item-cache.ts';
export type { ItemVersion } from './changes/all-versions.ts';
export { extendChangeIndex, indexedLsn, latestTimeIn } from './changes/change-index.ts';
export { writesBefore } from './changes/time-search.ts';
export { lsnOf, readRetained } from './changes/write-search.ts';
export {
  CheckpointCatalog,
  parseCheckpointName,
  renamedCheckpoint,
} from './checkpoint/checkpoint-catalog.ts';
export { Checkpoint } from './checkpoint/checkpoint-file.ts';
export { crossedFences, fencesOver } from './checkpoint/partition-history.ts';
export { writeCheckpoint } from './checkpoint/write-checkpoint.ts';
export {
  type Change,
  decodeEntry,
  type EntryHead,
  encodeEntry,
  peekDot,
  peekEntry,
  peekParts,
  withoutOthers,
} from './codec/entry.ts';
export { epkOf, type ItemKey, idIn, itemKey } from './codec/item-key.ts';
export type { JointPart, OtherPart, WriteStep } from './codec/joint-record.ts';
export type { RetryKey } from './codec/retry-record.ts';
export { STORE_FORMAT } from './codec/store-key.ts';
export { ViewsForgetfulError } from './gc/horizon.ts';
export { SpaceReclaimer } from './gc/space-reclaimer.ts';
export type { PartitionHostOptions, PartitionRules, SplitChild } from './host/host-options.ts';
export { PartitionHost, RETIRED_VIEWS_MS } from './host/partition-host.ts';
export { holds } from './host/split-lineage.ts';
export { conversionPercent, coverageOfRules, rulesOfCoverage } from './indexing/index-conversion.ts';
export { ALL_ITEMS_PATH_ID } from './indexing/index-runs.ts';
export { Partition } from './partition.ts';
export type { FlushablePartition, PartitionReader, PartitionWriter } from './partition-interfaces.ts';
export type { ShardSnapshot } from './read/earlier-versions.ts';
export type { KeyedText } from './read/key-scan.ts';
export {
  conflictsIn,
  contendersOf,
  contestedItems,
  hasGivenWay,
  holdersOf,
  type OpenConflict,
  openConflicts,
} from './read/open-conflicts.ts';
export type { SourceView } from './read/partition-source.ts';
export type { PartitionTable, ReplicatedPartition } from './replicated-partition.ts';
export type { Intent, PutIntent, Stamp } from './write/intent.ts';
export { JointCommit } from './write/joint-commit.ts';
export { draftedChanges } from './write/put-operation.ts';
export type { EarlierOutcome } from './write/retry-table.ts';
export { logIdleUpdate } from './write/rewrites.ts';
export { Transaction, type TransactionOutcome, type TransactionOverlay } from './write/transaction.ts';
