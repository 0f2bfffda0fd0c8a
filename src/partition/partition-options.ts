import type { HybridClock, Origin } from '../causality/index.ts';
import type { Indexer } from '../index/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Fence } from '../merge/index.ts';
import type { Interpreters, UniqueKeys } from '../resource/index.ts';
import type { CooperativeScheduler } from '../runtime/index.ts';
import type { Store } from '../store/index.ts';
import type { PartitionCache } from './cache/item-cache.ts';
import type { OnLoss } from './cache/losses.ts';
import type { Change } from './codec/entry.ts';
import type { PartitionHistory } from './history/partition-history.ts';
import type { SplitLineage } from './history/split-lineage.ts';
import type { VectorViewsOptions } from './indexing/vector-views.ts';
import type { ExpiryOptions } from './ttl/expiry.ts';

/** The account's fences, by `Partition.family`. `generation` rises when they cancel more writes. */
export interface AccountFences {
  readonly generation: number;
  readonly fences: Readonly<Record<PartitionNumber, readonly Fence[]>>;
}

/** What a partition is opened with. */
export interface PartitionOptions extends ExpiryOptions {
  readonly number: PartitionNumber;
  readonly origin: Origin;
  /** The partition's split ancestry. Undefined for a partition that was created with its container. */
  readonly descent: SplitLineage | undefined;
  readonly history: PartitionHistory;
  readonly store: Store;
  readonly cache: PartitionCache;
  readonly clock: HybridClock;
  readonly indexer: Indexer;
  /** The container's unique keys; undefined if it has none. */
  readonly uniqueKeys: UniqueKeys | undefined;
  /** Interpreters for the update languages other than that of patches. */
  readonly interpreters: Interpreters;
  /** See PartitionRules. */
  readonly replaysUpdates: () => boolean;
  /** Whether the account has no other region, so that no write needs to be merged. */
  readonly isOnlyRegion: () => boolean;
  /** See PartitionRules. */
  readonly correctsRaces: () => boolean;
  readonly decidesConditions?: (() => boolean) | undefined;
  /** See `ContainerModel`. */
  readonly numberedFromMs?: (() => number | undefined) | undefined;
  /** Told of each write that this region sees lose. */
  readonly onLoss?: OnLoss | undefined;
  readonly vectorViews: Pick<VectorViewsOptions, 'runtime' | 'memory' | 'warn'>;
  /** Resolves when the store has caught up enough for these entries; undefined when it has. */
  readonly backpressure: (entries: readonly Uint8Array[]) => Promise<void> | undefined;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  readonly scheduler: Pick<CooperativeScheduler, 'beginBlocking'>;
  /** A commit with at least this many changes runs in steps; see write/long-commit.ts. */
  readonly longCommitChanges: number;
  /**
   * Called before each local write, with the number of this region's writes so far. Throws to throttle the
   * write. Undefined if there is no limit.
   */
  readonly admitWrite: ((partition: PartitionNumber, head: number, isDecided: boolean) => void) | undefined;
  /** Called with the changes of each local write; throws to refuse it. */
  readonly admitEntry?: ((partition: PartitionNumber, changes: readonly Change[]) => void) | undefined;
  /** In the shard's first region, the account's `restoredOrigins`. Undefined in other regions. */
  readonly inheritedOrigins?: (() => readonly Origin[] | undefined) | undefined;
  /** Undefined: no write is ever fenced. */
  readonly fencing?: (() => AccountFences) | undefined;
  /** Called when an append to the log fails. The partition's in-memory state is then invalid. */
  readonly onBroken: (reason: unknown) => void;
}
