/**
 * The narrow interfaces through which readers, writers and background jobs use a partition. Only the code
 * that opens, configures and ends partitions takes the class itself. Replication has `ReplicatedPartition`.
 */

import type { VersionVector } from '../causality/index.ts';
import type { Indexer } from '../index/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { Incarnation, StoredPut } from '../merge/index.ts';
import type { EffectivePartitionKey } from '../resource/index.ts';
import type { DirtyItem, DirtyItems } from './cache/dirty-item.ts';
import type { HeldItem, PartitionCache } from './cache/item-cache.ts';
import type { Positions } from './changes/positions.ts';
import type { PartitionHistory } from './checkpoint/partition-history.ts';
import type { ItemKey } from './codec/item-key.ts';
import type { Position } from './codec/record.ts';
import type { KeyDeletions } from './deletion/key-deletions.ts';
import type { CollectionHorizon, Horizon } from './gc/horizon.ts';
import type { UnsettledItems } from './gc/unsettled-items.ts';
import type { IndexRuns } from './indexing/index-runs.ts';
import type { PartitionIndexes } from './indexing/partition-indexes.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import type { DueItems } from './ttl/due-items.ts';
import type { ExpiryRule } from './ttl/expiry.ts';
import type { PreparedParts } from './two-phase/prepared-parts.ts';
import type { UniqueKeyChanges } from './unique/key-changes.ts';
import type { AppliedPosition } from './write/applied-position.ts';
import type { Intent, WriteOutcome } from './write/intent.ts';
import type { LocalWrites } from './write/local-writes.ts';
import type { ReplayRules } from './write/put-operation.ts';
import type { RetryTable } from './write/retry-table.ts';
import type { Rollback } from './write/rollback.ts';
import type { Sequencer } from './write/sequencer.ts';
import type { CommitPoint, Transaction } from './write/transaction.ts';
import type { UniqueIndex } from './write/unique-index.ts';
import type { Waiting } from './write/waiters.ts';

/** For point reads, queries and change feeds. */
export interface PartitionReader
  extends Pick<ReplicatedPartition, 'number' | 'vector' | 'coveredLsn' | 'read'> {
  /** The partition number in its items' rids: that of its first ancestor, if it came from a split. */
  readonly family: PartitionNumber;
  /** The position of the in-memory state, which includes writes that are not durable yet. */
  readonly applied: Position & Pick<AppliedPosition, 'copy'>;
  readonly durableLsn: Lsn;
  /** The position up to which the store has been written. */
  readonly flushed: Position;
  /** Maps version vectors and dots to LSNs. */
  readonly positions: Positions;
  readonly history: PartitionHistory;
  readonly rollback: Pick<Rollback, 'fences' | 'isDue'>;
  readonly dirty: Pick<
    DirtyItems,
    'size' | 'isFeeding' | 'has' | 'get' | 'keysWhere' | 'list' | 'updateLookup' | 'listWith'
  >;
  readonly cache: PartitionCache;
  readonly indexer: Indexer;
  /** The runs of the index in the store. */
  readonly index: IndexRuns;
  readonly indexes: Pick<PartitionIndexes, 'vectors'>;
  /** Undefined if the container has no unique keys. */
  readonly unique: UniqueIndex | undefined;
  /** The items that have merge state besides their visible version. */
  readonly unsettled: UnsettledItems;
  readonly expiry: ExpiryRule;
  readonly deletions: KeyDeletions;
  /** The expired items that are still in the store. */
  readonly due: DueItems;
  readonly retries: RetryTable;
  readonly prepared: PreparedParts;
  readonly isEnded: boolean;
  /** @throws DatabaseError the reason why the partition has ended, if it has. */
  demandOpen(): void;
  /** False for an ancestor's item that went to another child of the split. */
  holds(key: ItemKey): boolean;
  /** The newest state of an item, possibly still in flight: see `settled`. */
  lookup(key: ItemKey): HeldItem | undefined;
  /** The version that readers see of an item from `lookup`; undefined if it is deleted, hidden or expired. */
  shown(item: HeldItem | undefined): StoredPut | undefined;
  /** The key of the visible item with this number, or with it in its `_self`. Not for hot paths. */
  keyOf(number: Incarnation): ItemKey | undefined;
  /** Resolves once everything up to `lsn` is durable; undefined if it already is. */
  settled(lsn: Lsn): Promise<void> | undefined;
  /** Resolves once `demand` is applied and durable here; undefined if it is. Callers bound the wait. */
  covering(demand: VersionVector): Waiting | undefined;
}

/** For the writes that originate in this region. */
export interface PartitionWriter extends PartitionReader {
  readonly modelKeys: UniqueKeyChanges;
  /**
   * Atomically calls `decide` with the visible item and applies the intent that it returns. Resolves when the
   * write is durable. An error from `decide` reaches the caller only once the state that it saw is durable.
   */
  write(key: ItemKey, decide: (visible: StoredPut | undefined) => Intent): Promise<WriteOutcome>;
  /** Begins a transaction on one logical partition. One that is never committed needs no clean-up. */
  begin(epk: EffectivePartitionKey, at?: CommitPoint): Transaction;
  readonly keepsHistory: boolean;
  readonly writes: Pick<
    LocalWrites,
    | 'follow'
    | 'commitPoint'
    | 'changesOf'
    | 'promisedChangesOf'
    | 'expire'
    | 'reportVisibility'
    | 'deleteKey'
    | 'deleteHidden'
  >;
  readonly sequencer: Pick<Sequencer, 'commit'>;
}

/** For the background jobs that maintain the store: flushing, compaction and garbage collection. */
export interface FlushablePartition extends PartitionReader, Pick<PartitionWriter, 'begin' | 'writes'> {
  readonly dirty: PartitionReader['dirty'] & Pick<DirtyItems, 'feed'>;
  readonly horizon: CollectionHorizon;
  readonly replay: ReplayRules;
  /** Reports that the store is now at `position`. `flushedItem` follows for each item of the batch. */
  flushedUpTo(position: Position): void;
  /** Reports that the store now holds this version of an item, which came from `dirty.feed`. */
  flushedItem(item: DirtyItem): void;
  /**
   * Drops the item's merge state that no region needs once all have applied `stable`, and returns whether
   * there was any. The result is derived from the log, so it is not logged.
   */
  collectItem(key: ItemKey, stable: Horizon): boolean;
}
