/**
 * The narrow interfaces between a partition and its background jobs. Only the code that opens, configures and
 * ends partitions takes the class itself. See also `PartitionReader`, `PartitionWriter` and
 * `ReplicatedPartition`.
 */

import type { TwoPhaseRecord } from './codec/two-phase-record.ts';
import type { DirtyItems } from './dirty/dirty-item.ts';
import type { PartitionReader, ReadableItems } from './partition-reader.ts';
import type { EarlierVersions } from './state/earlier-versions.ts';
import type { PartitionItems } from './state/partition-items.ts';
import type { StoredViews } from './stored/stored-views.ts';
import type { PartitionWriter } from './write/partition-writer.ts';
import type { ReplayRules } from './write/replay-rules.ts';
import type { Sequencer } from './write/sequencer.ts';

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
