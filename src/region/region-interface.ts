/** The options and the interface of a region's node. */

import type { Directory } from '../account/index.ts';
import type { RegionMetrics, RegionStatus } from '../api/management/index.ts';
import type { Settings } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Engine, OtherShards, SharedBudgets } from '../engine/index.ts';
import type { Log } from '../log/index.ts';
import type { PartitionTable } from '../partition/index.ts';
import type { Network, Runtime, SpareTime } from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import type { Store } from '../store/index.ts';
import type { MoveLinks } from './moves/shard-moves.ts';
import type { PartsQuestion, ShardLinks } from './part-arrivals.ts';
import type { RegionStorage } from './storage/region-storage.ts';
import type { StorageOptions } from './storage/storage-options.ts';

export interface RegionOptions {
  /** All three are absent in an account with one shard. */
  readonly shardLinks?: ShardLinks;
  readonly otherShards?: OtherShards;
  /** With several shards: the engine that routes to all of them. */
  readonly accountEngine?: Engine;
  readonly sharedBudgets?: SharedBudgets;
  /** Absent: every setting is off. */
  readonly settings?: Settings | undefined;
  readonly runtime: Runtime;
  /** The transport to the other regions. */
  readonly network: Network;
  readonly log: Log;
  readonly store: Store;
  /** Absent: the region keeps its whole log, and can be neither seeded nor backed up. */
  readonly storage?: StorageOptions | undefined;
  readonly directory: Directory;
  /** Absent in an account with one shard. */
  readonly moves?: MoveLinks;
  readonly region: string;
  /** Runs user scripts. The region does not close it. */
  readonly runner: ScriptRunner;
  /** This region's listen addresses. `addressesOf` gives a peer's, or undefined while they are unknown. */
  readonly listenAddresses: RegionAddresses;
  readonly addressesOf: (region: string) => RegionAddresses | undefined;
  readonly memory?: RegionMemory;
  /** The timeout of every item operation, in milliseconds; 5,000 by default. */
  readonly operationTimeoutMs?: number;
  /** The item bytes above which a range is split; by default the published limit of 50 GB. */
  readonly rangeBytesMax?: number;
  /** The region has a new origin: its data is not authoritative until `admit` is called. */
  readonly awaitsAdmission?: boolean;
  /** The leases of a cluster's node. `demandWrite` throws without the write lease; see also LevelsOptions. */
  readonly leases?: { demandWrite(): void; mayVouch(): boolean };
  /** Reports non-fatal problems to the operator. */
  readonly warn?: (line: string) => void;
  /** See PartitionHostOptions. */
  readonly spareTime?: SpareTime | undefined;
  /** Called on a fatal failure: the region must be closed and reopened. */
  readonly onFailed: (reason: unknown) => void;
}

export interface RegionAddresses {
  readonly replication: string;
  readonly forwarding: string;
}

export interface RegionMemory {
  readonly cacheBytesMax: number;
  readonly vectorBytesMax?: number;
  readonly dirtyBytesMax: number | (() => number);
  /** See PartitionHostOptions. */
  readonly batchItems?: number;
}

/** The status that a region reports itself. The layer that admits client requests adds `isServing`. */
export type NodeStatus = Omit<RegionStatus, 'isServing'>;
/** The metrics that a region collects itself. The owner of its process and log files adds the rest. */
export type NodeMetrics = Omit<RegionMetrics, 'process' | 'log'>;

export interface Region {
  readonly name: string;
  readonly origin: Origin;
  readonly engine: Engine;
  /** The host's runtime, with the wall clock corrected to stay close to those of the other regions. */
  readonly runtime: Runtime;
  readonly storage: Pick<RegionStorage, 'backup' | 'holdLog' | 'serveCopy' | 'tally'> | undefined;
  readonly partitions: PartitionTable;
  /** The bound addresses, with their actual ports. */
  readonly addresses: RegionAddresses;
  status(): NodeStatus;
  metrics(): NodeMetrics;
  /** Garbage-collects the merge state that, by current knowledge, no region can still need. */
  collect(): Promise<void>;
  /** Answers another shard of the account; see `ShardLinks`. */
  answerParts(question: PartsQuestion): Promise<unknown> | undefined;
  /** Marks the region as caught up with its peers. */
  admit(): void;
  /** Suspends replication until `resume`. */
  pause(): void;
  resume(): void;
  membersChanged(): void;
  /** Flushes dirty items to the store, then stops. The caller owns the log and the store, which stay open. */
  close(): Promise<void>;
  /** Stops like a crash, without flushing or sending notifications. */
  abandon(): Promise<void>;
}
