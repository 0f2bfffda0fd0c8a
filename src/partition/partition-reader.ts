import type { VersionVector } from '../causality/index.ts';
import type { Indexer } from '../index/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { Fence, Incarnation, StoredPut } from '../merge/index.ts';
import type { DirtyItems } from './cache/dirty-item.ts';
import type { HeldItem } from './cache/held-item.ts';
import type { PartitionCache } from './cache/item-cache.ts';
import type { Positions } from './changes/positions.ts';
import type { PartitionHistory } from './checkpoint/partition-history.ts';
import type { ItemKey } from './codec/item-key.ts';
import type { Position } from './codec/record.ts';
import type { KeyDeletions } from './deletion/key-deletions.ts';
import type { UnsettledItems } from './gc/unsettled-items.ts';
import type { IndexRuns } from './indexing/index-runs.ts';
import type { PartitionIndexes } from './indexing/partition-indexes.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import type { DueItems } from './ttl/due-items.ts';
import type { ExpiryRule } from './ttl/expiry.ts';
import type { PreparedParts } from './two-phase/prepared-parts.ts';
import type { AppliedPosition } from './write/applied-position.ts';
import type { RetryTable } from './write/retry-table.ts';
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
  /** See `Rollback`. */
  readonly rollback: { readonly fences: readonly Fence[]; readonly isDue: boolean };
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
