import type { HybridClock, Origin } from '../../causality/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { ChunkIndex, Log, PartitionNumber } from '../../log/index.ts';
import type { Interpreters, ModelUniqueKey, UniqueKeys } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Store } from '../../store/index.ts';
import type { OnLoss } from '../cache/losses.ts';
import type { Change } from '../codec/entry.ts';
import type { GarbageCollectorOptions } from '../gc/garbage-collector.ts';
import type { CheckpointCatalog } from '../history/checkpoint-catalog.ts';
import type { SplitLineage } from '../history/split-lineage.ts';
import type { AccountFences } from '../partition-options.ts';
import type { ExpiryOptions } from '../ttl/expiry.ts';

export interface PartitionHostOptions
  extends Pick<GarbageCollectorOptions, 'mayExpire'>,
    Partial<ExpiryOptions> {
  readonly runtime: Runtime;
  readonly log: Log;
  readonly store: Store;
  /** Undefined where the log is never trimmed. */
  readonly checkpoints?: CheckpointCatalog | undefined;
  /** Replaces Log.drop, so that a backup can finish copying a deleted container. */
  readonly dropLog?: (partition: PartitionNumber) => Promise<void>;
  /** Resolves when the disk has room for these entries of other regions; undefined when it has. */
  readonly awaitSpace?: (
    partition: PartitionNumber,
    entries: readonly Uint8Array[],
  ) => Promise<void> | undefined;
  /** Whether the disk can spare this many bytes for work that can wait. */
  readonly hasRoomFor?: (bytes: number) => boolean;
  /** Resolves when trimming has caught up enough for another write; undefined when it has. */
  readonly awaitTrim?: () => Promise<void> | undefined;
  /** Called with the size of each append to a partition's log. */
  readonly onAppend?: (bytes: number) => void;
  /** See `ChunkSharing`. */
  readonly chunkIndex?: ChunkIndex;
  /** Called with the changes of each local write; throws to refuse it. */
  readonly admitEntry?: (partition: PartitionNumber, changes: readonly Change[]) => void;
  readonly clock: HybridClock;
  /** Interpreters for the update languages other than that of patches. Default: none. */
  readonly interpreters?: Interpreters;
  /** Bytes of cached items and index blocks, over all partitions. */
  readonly cacheBytesMax: number;
  /** Writes wait while the store lags by more than this many bytes. */
  readonly dirtyBytesMax: number | (() => number);
  /**
   * A flush starts when this many items are dirty, two seconds after the first, or sooner if many are new.
   * A commit of this many changes runs in steps. Default 1024.
   */
  readonly batchItems?: number;
  /** See PartitionOptions. Called for each write, because the consistency level can change. */
  readonly admitWrite?: (partition: PartitionNumber, head: number, isDecided: boolean) => void;
  /** The memory for the vector indexes of all partitions, in bytes. Default 256 MiB. */
  readonly vectorBytesMax?: number;
  readonly warn?: ((message: string) => void) | undefined;
  /** See PartitionOptions. */
  readonly fencing?: () => AccountFences;
  /** See PartitionOptions. */
  readonly inheritedOrigins?: () => readonly Origin[] | undefined;
  /** See PartitionOptions. */
  readonly onLoss?: OnLoss | undefined;
  /** Called when an open partition is suspended for a repair, and when it serves again. */
  readonly onSuspension?: (partition: PartitionNumber) => void;
  /** Called when the store or an append fails. The node must then be reopened. */
  readonly onFailed: (reason: unknown) => void;
}

/** The container's policies for a partition, and the partition's split ancestry. */
export interface PartitionRules {
  /** How messages call the partition, such as `range 0 of shop/orders`. */
  readonly name?: string;
  /** In seconds. With -1, only items that have their own time to live expire. */
  readonly defaultTtl?: number | undefined;
  /** The property from which the time to live counts, in place of the last write. */
  readonly ttlPath?: string | undefined;
  readonly uniqueKeys?: UniqueKeys | undefined;
  /** The unique keys of the container's model. */
  readonly modelKeys?: readonly ModelUniqueKey[] | undefined;
  /** Undefined for a partition that was created with its container. */
  readonly descent?: SplitLineage | undefined;
  /** See `ContainerModel`. */
  readonly numberedFromMs?: () => number | undefined;
  /** Whether entries record the versions that they replace. */
  readonly keepsHistory?: boolean;
  /** Whether this region now logs updates for replay (decision 054). Default: it merges them by path. */
  readonly replaysUpdates?: () => boolean;
  /** See PartitionOptions. Default: false. */
  readonly isOnlyRegion?: () => boolean;
  /** Whether writes record what gc/corrector.ts needs. Default: they do not. */
  readonly correctsRaces?: () => boolean;
  /** See ReplayRules. */
  readonly decidesConditions?: () => boolean;
}

/** A partition that will take over part of another partition's key range. */
export interface SplitChild {
  readonly number: PartitionNumber;
  readonly origin: Origin;
  readonly indexer: Indexer;
  readonly rules: PartitionRules & { readonly descent: SplitLineage };
}
