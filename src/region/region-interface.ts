/** The interface of a region's node. */

import type { ReplicatedEntries } from '../account/index.ts';
import type { RegionMetrics, RegionStatus, WriteCount } from '../api/management/index.ts';
import type { Origin } from '../causality/index.ts';
import type { Engine, PartitionLoad } from '../engine/index.ts';
import type { PartitionHost, PartitionTable } from '../partition/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { PartsQuestion } from './part-arrivals.ts';
import type { RegionAddresses } from './region-options.ts';
import type { RegionStorage } from './storage/region-storage.ts';

/** The status that a region reports itself. The layer that admits client requests adds `isServing`. */
export type NodeStatus = Omit<RegionStatus, 'isServing'>;
/** The metrics that a region collects itself. The owner of its process and log files adds the rest. */
export type NodeMetrics = Omit<RegionMetrics, 'process' | 'log'>;

/** The regions that a region does not hear, each with the milliseconds since it last did; 0 if unknown. */
export type Silences = Readonly<Record<string, number>>;

export interface Region {
  readonly name: string;
  readonly origin: Origin;
  readonly engine: Engine;
  /** The host's runtime, with the wall clock corrected to stay close to those of the other regions. */
  readonly runtime: Runtime;
  readonly storage:
    | Pick<RegionStorage, 'backup' | 'holdLog' | 'repairLog' | 'scrub' | 'serveCopy' | 'tally'>
    | undefined;
  readonly partitions: PartitionTable;
  /** The part of the item cache that the MongoDB API fills. */
  readonly wireForms: PartitionHost['wireForms'];
  /** The bound addresses, with their actual ports. */
  readonly addresses: RegionAddresses;
  status(): NodeStatus;
  metrics(): NodeMetrics;
  /** Undefined unless the region serves. Cheap enough to ask every second. */
  silences(): Silences | undefined;
  /** See `ApiContext.peerLagsMs`. A lag of unknown length counts from 1970. */
  peerLagsMs(): Record<string, number>;
  /** For the report of a forced failover: this region's own writes beyond `replicated`. */
  countUnreplicated(replicated: ReplicatedEntries): Promise<WriteCount>;
  /** For the balancer: the loads of the partitions since the previous call. */
  takeLoads(): PartitionLoad[];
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
  /** Lets the writes that other regions have forwarded end. Call it before the APIs close. */
  drain(): Promise<void>;
  /** Flushes dirty items to the store, then stops. The caller owns the log and the store, which stay open. */
  close(): Promise<void>;
  /** Stops like a crash, without flushing or sending notifications. */
  abandon(): Promise<void>;
}
