/**
 * What `createEngine` needs from the region that it runs in: storage, the account's metadata, links to other
 * regions and shards, and timeouts. A *shard* is a group of partitions with its own log and store.
 */
import type { Directory } from '../account/index.ts';
import type { Settings } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { PartitionHost, PartitionReader } from '../partition/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import type { Peer } from './conflicts/conflict-barrier.ts';
import type { ShardLease } from './consistency/lease-gate.ts';
import type { LevelGate } from './consistency/level-gate.ts';
import type { ItemOperationsOptions } from './items/item-operations.ts';
import type { OtherShards } from './items-interface.ts';
import type { Forwarder } from './links/forwarder.ts';
import type { VoteLinks } from './links/votes.ts';
import type { RefusalLog } from './strict-refusals.ts';
import type { SharedBudgets } from './throughput/shared-budgets.ts';

export interface EngineOptions {
  /** Reports a problem that the operator should know of. */
  readonly warn?: ((line: string) => void) | undefined;
  /** Absent: every setting is off. */
  readonly settings?: Settings | undefined;
  readonly slowLog?: RefusalLog | undefined;
  readonly runtime: Runtime;
  readonly region: string;
  /** The origin that this region stamps on its writes. */
  readonly origin: Origin;
  readonly directory: Directory;
  readonly host: PartitionHost;
  readonly forwarder: Forwarder;
  /**
   * Links to the region's other shards: for commits across shards, for reads, and for dividing a database's
   * throughput. All three are absent where the account can have only one shard.
   */
  readonly shardLinks?: VoteLinks | undefined;
  readonly otherShards?: OtherShards | undefined;
  readonly sharedBudgets?: SharedBudgets | undefined;
  /** Tells the engine when the account's consistency level lets a read or write proceed. */
  readonly gate: LevelGate;
  /** Runs stored procedures, triggers and user-defined functions. */
  readonly runner: ScriptRunner;
  /** Whether this region is now the one that runs the merge procedure for the partition's conflicts. */
  readonly decidesConflicts: (partition: PartitionReader) => boolean;
  /** The other regions of the account, and their progress in the partition. */
  readonly peersOf: (partition: PartitionReader) => ReadonlyMap<Origin, Peer>;
  /** Whether this region has a live replication session with that one. */
  readonly isConnected: (region: string) => boolean;
  /** Reports a failure that the region cannot survive. */
  readonly onFailed: (reason: unknown) => void;
  /** How long a request waits for its session token before another region is asked, in milliseconds. */
  readonly sessionTimeoutMs: number;
  /** When a request stops waiting for its session token: just below `operationTimeoutMs`. */
  readonly sessionDeadlineMs: number;
  /** How long a write waits while the store lags too far behind, in milliseconds. */
  readonly backpressureTimeoutMs: number;
  /** Slows writers while another region cannot keep up with them. */
  readonly pacer?: ItemOperationsOptions['pacer'];
  /**
   * A failover at Strong and a takeover cancel unconfirmed writes. Resolves when this region has rolled them
   * back; undefined when none has to be.
   */
  readonly rolledBack?: (() => Promise<void> | undefined) | undefined;
  /**
   * Whether the partition lacks its part of a cross-partition transaction that another partition has applied.
   * Without an argument: whether any partition does.
   */
  readonly lacksParts?: ((partition?: number) => boolean) | undefined;
  /** Resolves when the region has checked its clock and finished a takeover; undefined if it already has. */
  readonly readyToWrite?: () => Promise<void> | undefined;
  /** False while the shard is paused or catching up, and so decides nothing for other regions. */
  readonly isServing?: () => boolean;
  readonly lease?: Pick<ShardLease, 'extraMs'> | undefined;
  /** Upper bound of every operation on items, in milliseconds. */
  readonly operationTimeoutMs: number;
}
