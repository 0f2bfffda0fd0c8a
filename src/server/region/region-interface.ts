/** What a region's node is opened with, and what it then can do. */
import type { Directory } from '../../account/index.ts';
import type { RegionMetrics, RegionStatus } from '../../api/management/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { Engine } from '../../engine/index.ts';
import type { Log } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { Network, Runtime, SpareTime } from '../../runtime/index.ts';
import type { ScriptRunner } from '../../script/index.ts';
import type { Store } from '../../store/index.ts';

export interface RegionOptions {
  readonly runtime: Runtime;
  /** This region's end of the links to the others. */
  readonly network: Network;
  readonly log: Log;
  readonly store: Store;
  readonly directory: Directory;
  readonly region: string;
  /** What runs the scripts of users; not closed by the region. */
  readonly runner: ScriptRunner;
  /** Where this region listens for the others, and where they listen; undefined while unknown. */
  readonly listenAddresses: RegionAddresses;
  readonly addressesOf: (region: string) => RegionAddresses | undefined;
  readonly memory?: RegionMemory;
  /** Upper bound of every operation on items, in milliseconds; 5,000 unless given. */
  readonly operationTimeoutMs?: number;
  /** A range that stores more bytes of items is split; the published 50 GB unless given. */
  readonly rangeBytesMax?: number;
  /** The region's storage life is new: it vouches for nothing before `admit`. */
  readonly awaitsAdmission?: boolean;
  /** For the person who runs the server: what is wrong and goes on. */
  readonly warn?: (line: string) => void;
  /** See PartitionHostOptions. */
  readonly spareTime?: SpareTime | undefined;
  /** The region can go on no longer; it must be closed and opened anew. */
  readonly onFailed: (reason: unknown) => void;
}

export interface RegionAddresses {
  readonly replication: string;
  readonly forwarding: string;
}

export interface RegionMemory {
  readonly cacheBytesMax: number;
  readonly dirtyBytesMax: number;
  /** See PartitionHostOptions. */
  readonly batchItems?: number;
}

/** What a region says of itself; whether it answers clients is for those to say who let them in. */
export type NodeStatus = Omit<RegionStatus, 'isServing'>;
/** What a region counts; its process and its files are known to those who own them. */
export type NodeMetrics = Omit<RegionMetrics, 'process' | 'log'>;

export interface Region {
  readonly name: string;
  readonly origin: Origin;
  readonly engine: Engine;
  /** Of this region's machine, but with a wall clock that is held near those of the other regions. */
  readonly runtime: Runtime;
  readonly partitions: PartitionTable;
  /** Where it really listens, with ports filled in. */
  readonly addresses: RegionAddresses;
  status(): NodeStatus;
  metrics(): NodeMetrics;
  /** Drops merge state that nobody can need any more, by what is known now. */
  collect(): Promise<void>;
  /** The region has learnt what the others knew. */
  admit(): void;
  /** Stops and resumes taking part in replication. */
  pause(): void;
  resume(): void;
  membersChanged(): void;
  /** Feeds the store what is left, then stops. The log and the store stay open, they are the caller's. */
  close(): Promise<void>;
  /** Stops as a crash would: nothing is flushed, nobody is told. */
  abandon(): Promise<void>;
}
