import type { DatabaseError } from '../errors/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { Fence, StoredPut } from '../merge/index.ts';
import type { DeletedSpans } from './cache/deleted-spans.ts';
import type { HeldItem } from './codec/held-item.ts';
import type { ItemKey } from './codec/item-key.ts';
import type { Position } from './codec/record.ts';
import type { DirtyItems } from './dirty/dirty-item.ts';
import type { PartitionHistory } from './history/partition-history.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import type { AppliedPosition } from './state/applied-position.ts';
import type { DurableLog } from './state/durable-log.ts';
import type { EarlierVersions } from './state/earlier-versions.ts';
import type { KeyDeletions } from './state/key-deletions.ts';
import type { PartitionIndexes } from './state/partition-indexes.ts';
import type { PartitionItems } from './state/partition-items.ts';
import type { PreparedParts } from './state/prepared-parts.ts';
import type { RecentChanges } from './state/recent-changes.ts';
import type { RetryTable } from './state/retry-table.ts';
import type { StoredViews } from './stored/stored-views.ts';
import type { ExpiryRule } from './ttl/expiry.ts';

export interface ReadableItems
  extends Readonly<
    Pick<
      PartitionItems,
      | 'cache'
      | 'unique'
      | 'unsettled'
      | 'keyOf'
      | 'lookup'
      | 'pin'
      | 'losses'
      | 'keepsHistory'
      | 'collected'
      | 'previewChanges'
    >
  > {
  readonly dirty: Pick<DirtyItems, 'size' | 'has' | 'get' | 'keysWhere' | 'list' | 'snapshot'>;
}

/** For point reads, queries and change feeds. */
export interface PartitionReader
  extends Pick<ReplicatedPartition, 'number' | 'vector' | 'coveredLsn' | 'read' | 'isSuspended'> {
  /** The partition number in its items' rids: that of its first ancestor, if it came from a split. */
  readonly family: PartitionNumber;
  /** The position of the in-memory state, which includes writes that are not durable yet. */
  readonly applied: Position &
    Pick<
      AppliedPosition,
      | 'untrustedTime'
      | 'openedLsn'
      | 'copy'
      | 'usage'
      | 'unfinished'
      | 'isUnfinished'
      | 'longCommit'
      | 'finish'
    >;
  readonly durable: Pick<DurableLog, 'lsn' | 'positions' | 'covering'>;
  readonly stored: Pick<StoredViews, 'position' | 'index' | 'due'>;
  readonly history: PartitionHistory;
  /** See `Rollback`. */
  readonly rollback: { readonly fences: readonly Fence[]; readonly isDue: boolean };
  readonly items: ReadableItems;
  readonly indexes: Pick<PartitionIndexes, 'indexer' | 'vectors' | 'uses'>;
  readonly expiry: ExpiryRule;
  readonly deletions: KeyDeletions;
  readonly retries: RetryTable;
  readonly prepared: PreparedParts;
  readonly versions: Pick<EarlierVersions, 'open'> | undefined;
  readonly recent: Pick<RecentChanges, 'count' | 'after'>;
  readonly deletedSpans: Pick<DeletedSpans, 'open'>;
  readonly isEnded: boolean;
  /** Set while its views are damaged. No job may then write them, or trim its log. See host/repairs.ts. */
  readonly damage: DatabaseError | undefined;
  /** @throws DatabaseError the reason why the partition has ended, if it has. */
  demandOpen(): void;
  /** False for an ancestor's item that went to another child of the split. */
  holds(key: ItemKey): boolean;
  /** The newest state of an item, possibly still in flight: see `settled`. */
  lookup(key: ItemKey): HeldItem | undefined;
  /** The version that readers see of an item from `lookup`; undefined if it is deleted, hidden or expired. */
  shown(item: HeldItem | undefined): StoredPut | undefined;
  /** Resolves once everything up to `lsn` is durable; undefined if it already is. */
  settled(lsn: Lsn): Promise<void> | undefined;
}

/** Resolves when a long commit in one of the partitions has ended; undefined if they have none. */
export function unfinishedIn(
  partitions: readonly Pick<PartitionReader, 'applied'>[],
): Promise<void> | undefined {
  return partitions.find(({ applied }) => applied.isUnfinished)?.applied.unfinished;
}
