/**
 * The narrow interfaces through which writers and background jobs use a partition. Only the code that opens,
 * configures and ends partitions takes the class itself. See also `PartitionReader` and
 * `ReplicatedPartition`.
 */

import type { StoredPut } from '../merge/index.ts';
import type { DirtyItems } from './cache/dirty-item.ts';
import type { PartitionItems } from './cache/partition-items.ts';
import type { ItemKey } from './codec/item-key.ts';
import type { TwoPhaseRecord } from './codec/two-phase-record.ts';
import type { StoredViews } from './flush/stored-views.ts';
import type { PartitionReader, ReadableItems } from './partition-reader.ts';
import type { EarlierVersions } from './read/earlier-versions.ts';
import type { UniqueKeyChanges } from './unique/key-changes.ts';
import type { Decision, Intent, WriteOutcome } from './write/intent.ts';
import type { LocalWrites } from './write/local-writes.ts';
import type { ReplayRules } from './write/replay-rules.ts';
import type { Sequencer } from './write/sequencer.ts';

/** For the writes that originate in this region. */
export interface PartitionWriter extends PartitionReader {
  readonly modelKeys: UniqueKeyChanges;
  readonly replay: ReplayRules;
  /**
   * Atomically calls `decide` with the visible item and applies the intent that it returns. Resolves when the
   * write is durable. An error from `decide` reaches the caller only once the state that it saw is durable.
   */
  write(
    key: ItemKey,
    decide: (visible: StoredPut | undefined) => Intent,
    decision?: Decision,
  ): Promise<WriteOutcome>;
  readonly writes: Pick<
    LocalWrites,
    | 'begin'
    | 'follow'
    | 'commitPoint'
    | 'admit'
    | 'headOf'
    | 'admitEntry'
    | 'changeSteps'
    | 'expire'
    | 'reportVisibility'
    | 'deleteKey'
    | 'deleteHidden'
  >;
  readonly sequencer: Sequencer;
}

/** For the background jobs that maintain the store: flushing, compaction and garbage collection. */
export interface FlushablePartition extends PartitionReader, Pick<PartitionWriter, 'writes'> {
  readonly items: ReadableItems &
    Pick<PartitionItems, 'flushed' | 'collect'> & {
      readonly dirty: Pick<DirtyItems, 'feed'>;
    };
  readonly sequencer: Pick<Sequencer, 'notices' | 'options'>;
  readonly stored: StoredViews;
  readonly replay: ReplayRules;
}

/** The item's state before a change: already dirty (`waiting`), visible (`changed`) or absent (`created`). */
export type DirtyKind = 'created' | 'changed' | 'waiting';

/** How a partition reports its changes to the jobs of its host. */
export interface PartitionListeners {
  /** Called for each change of an item, with the size of its new body and its previous state. */
  readonly onDirty: (partition: FlushablePartition, bytes: number, kind: DirtyKind) => void;
  /** Is notified of each change of an item. Undefined if shard snapshots are not used. */
  readonly versions?: Pick<EarlierVersions, 'note' | 'noteLongCommit' | 'open'> | undefined;
  /** Called when the two-phase state has changed by a record, or else by a rollback. */
  readonly onTwoPhase?: (partition: FlushablePartition, record: TwoPhaseRecord | undefined) => void;
  /** Requests a flush although no item has changed. */
  readonly onBehind: (partition: FlushablePartition) => void;
}
