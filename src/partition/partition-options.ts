import type { HybridClock, Origin } from '../causality/index.ts';
import type { Indexer } from '../index/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Fence } from '../merge/index.ts';
import type { Interpreters, UniqueKeys } from '../resource/index.ts';
import type { Store } from '../store/index.ts';
import type { PartitionCache } from './cache/item-cache.ts';
import type { PartitionHistory } from './checkpoint/partition-history.ts';
import type { Change } from './codec/entry.ts';
import type { SplitLineage } from './host/split-lineage.ts';
import type { VectorViewsOptions } from './indexing/vector-views.ts';
import type { FlushablePartition } from './partition-interfaces.ts';
import type { EarlierVersions } from './read/earlier-versions.ts';
import type { ExpiryOptions } from './ttl/expiry.ts';

/** What a partition is opened with. */
/** A changed item was `waiting` for the store already; else it was visible (`changed`) or not (`created`). */
export type DirtyKind = 'created' | 'changed' | 'waiting';

/** The account's fences, by `Partition.family`. `generation` rises when they cancel more writes. */
export interface AccountFences {
  readonly generation: number;
  readonly fences: Readonly<Record<PartitionNumber, readonly Fence[]>>;
}

export interface PartitionOptions extends ExpiryOptions {
  readonly number: PartitionNumber;
  readonly origin: Origin;
  /** Undefined for a partition that its container was made with. */
  readonly descent: SplitLineage | undefined;
  readonly history: PartitionHistory;
  readonly store: Store;
  readonly cache: PartitionCache;
  readonly clock: HybridClock;
  readonly indexer: Indexer;
  /** Of the container; undefined when it has none. */
  readonly uniqueKeys: UniqueKeys | undefined;
  /** The languages of updates beside that of patches. */
  readonly interpreters: Interpreters;
  /** See PartitionRules. */
  readonly replaysUpdates: () => boolean;
  readonly vectorViews: Pick<VectorViewsOptions, 'runtime' | 'memory'>;
  /** Called for each change of an item: the bytes of its body, and what it was before. */
  readonly onDirty: (partition: FlushablePartition, bytes: number, kind: DirtyKind) => void;
  /** Hears of each change of an item. Undefined where nobody reads snapshots. */
  readonly versions?: Pick<EarlierVersions, 'note'> | undefined;
  /** Requests a flush although no item has changed. */
  readonly onBehind: (partition: FlushablePartition) => void;
  /** Resolves when the store has caught up enough for these entries; undefined when it has. */
  readonly backpressure: (entries: readonly Uint8Array[]) => Promise<void> | undefined;
  /** Resolves when others had their turn on this thread. */
  readonly turn: () => Promise<void>;
  /**
   * Called before each write of this region, with the number of its writes so far: throws when another one
   * would be too many for now. Undefined: nobody counts.
   */
  readonly admitWrite: ((partition: PartitionNumber, head: number) => void) | undefined;
  /** Called with what a write of this region would change; throws to refuse it. */
  readonly admitEntry?: ((partition: PartitionNumber, changes: readonly Change[]) => void) | undefined;
  /** Undefined: no write is ever fenced. */
  readonly fencing?: (() => AccountFences) | undefined;
  /** The log refused an append: this partition's memory is worth nothing any more. */
  readonly onBroken: (reason: unknown) => void;
}
