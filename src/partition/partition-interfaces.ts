/**
 * The narrow interfaces through which writers and background jobs use a partition. Only the code that opens,
 * configures and ends partitions takes the class itself. See also `PartitionReader` and
 * `ReplicatedPartition`.
 */

import type { StoredPut } from '../merge/index.ts';
import type { EffectivePartitionKey } from '../resource/index.ts';
import type { DirtyItem, DirtyItems } from './cache/dirty-item.ts';
import type { ItemKey } from './codec/item-key.ts';
import type { Position } from './codec/record.ts';
import type { TwoPhaseRecord } from './codec/two-phase-record.ts';
import type { CollectionHorizon, Horizon } from './gc/horizon.ts';
import type { PartitionReader } from './partition-reader.ts';
import type { EarlierVersions } from './read/earlier-versions.ts';
import type { UniqueKeyChanges } from './unique/key-changes.ts';
import type { Intent, WriteOutcome } from './write/intent.ts';
import type { LocalWrites } from './write/local-writes.ts';
import type { ReplayRules } from './write/put-operation.ts';
import type { Sequencer } from './write/sequencer.ts';
import type { CommitPoint, Transaction } from './write/transaction.ts';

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

/** The item's state before a change: already dirty (`waiting`), visible (`changed`) or absent (`created`). */
export type DirtyKind = 'created' | 'changed' | 'waiting';

/** How a partition reports its changes to the jobs of its host. */
export interface PartitionListeners {
  /** Called for each change of an item, with the size of its new body and its previous state. */
  readonly onDirty: (partition: FlushablePartition, bytes: number, kind: DirtyKind) => void;
  /** Is notified of each change of an item. Undefined if shard snapshots are not used. */
  readonly versions?: Pick<EarlierVersions, 'note'> | undefined;
  /** Called when the two-phase state has changed by a record, or else by a rollback. */
  readonly onTwoPhase?: (partition: FlushablePartition, record: TwoPhaseRecord | undefined) => void;
  /** Requests a flush although no item has changed. */
  readonly onBehind: (partition: FlushablePartition) => void;
}
