/** What a region's node is opened with. */
import type { Directory } from '../account/index.ts';
import type { Settings } from '../base/index.ts';
import type { Engine, OtherShards, RefusalLog, ShardLease, SharedBudgets } from '../engine/index.ts';
import type { Log } from '../log/index.ts';
import type { OnLoss } from '../partition/index.ts';
import type { Network, Runtime } from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import type { Store } from '../store/index.ts';
import type { MoveLinks } from './moves/shard-moves.ts';
import type { ShardLinks } from './part-arrivals.ts';
import type { StorageOptions } from './storage/storage-options.ts';

export interface RegionOptions {
  /** The machine's wall clock, without injected faults, if all regions run on this machine. */
  readonly sharedClockMs?: (() => number) | undefined;
  /** All three are absent in an account with one shard. */
  readonly shardLinks?: ShardLinks;
  readonly otherShards?: OtherShards;
  /** With several shards: the engine that routes to all of them. */
  readonly accountEngine?: Engine;
  readonly sharedBudgets?: SharedBudgets;
  readonly slowLog?: RefusalLog | undefined;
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
  /** The lease of a log that another node may take over. */
  readonly lease?: ShardLease;
  /** Reports non-fatal problems to the operator. */
  readonly warn?: (line: string) => void;
  /** Told of each write that this region sees lose. */
  readonly onLoss?: OnLoss | undefined;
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
