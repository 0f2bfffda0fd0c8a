import type { Directory, Home, RegionRole, ReplicatedEntries, ShownRole } from '../../account/index.ts';
import type { HistogramSnapshot } from '../../base/index.ts';
import type { ClockSkew, Origin } from '../../causality/index.ts';
import type { RegionUsage } from '../../engine/index.ts';
import type {
  Lag,
  LedgerMode,
  ListenerCounts,
  RangeProgress,
  RecordedCosts,
  ReplicationLags,
  RunningOperation,
  SlowOperation,
} from '../../monitor/index.ts';
import type { LinkFault } from '../../replication/index.ts';
import type { RequestFault } from '../protocol/index.ts';
import type { ItemLoad, LoadOutcome } from './restore-protocol.ts';
import type { SeedingWatch } from './seeding-watch.ts';
import type { BackupRequest, StorageStatus } from './storage-protocol.ts';

/** Management operations on a deployment, however its regions are hosted. Callers validate region names. */
export interface Deployment {
  readonly regions: readonly string[];
  readonly directory: Pick<Directory, 'state' | 'execute' | 'onChange'>;
  readonly faults: Faults;
  readonly changes: RegionChanges;
  /** Keeps the last progress that the monitor or a request has read of each region. */
  readonly lags: ReplicationLags;
  /** The same operations on one shard. Absent or empty where shards cannot fail over alone. */
  readonly shards?: readonly Deployment[];
  /** Absent where a running account cannot gain shards. */
  readonly growth?: Growth | undefined;
  readonly seeding?: SeedingWatch;
  /**
   * @throws DatabaseError `Conflict` when the region is down already (kill, collect), up already (start), or
   * not down (wipe).
   */
  kill(region: string): Promise<void>;
  /**
   * Resolves once the region serves clients, or once it is running if it will take long to start serving.
   *
   * @throws DatabaseError `ServiceUnavailable` if its data on disk is unusable.
   */
  start(region: string): Promise<void>;
  wipe(region: string): Promise<void>;
  collect(region: string): Promise<void>;
  /** Passes a backup's request to a region. Undefined if the region is down. */
  backup?(region: string, request: BackupRequest): Promise<Buffer | undefined>;
  /** Has a region write the items of a restore. Undefined if the region is down. */
  load?(region: string, load: ItemLoad): Promise<LoadOutcome | undefined>;
  /** Counts the region's own writes beyond `replicated`. Undefined if the region is down. */
  countUnreplicated?(region: string, replicated: ReplicatedEntries): Promise<WriteCount | undefined>;
  /** Whether the region's live processes have applied that revision of the account; cheaper than `status`. */
  hasRevision?(region: string, revision: number): Promise<boolean>;
  /** Undefined if the region is down or unresponsive. */
  status(region: string): Promise<RegionStatus | undefined>;
  /** Undefined if the region is down or unresponsive. */
  metrics(region: string): Promise<RegionMetrics | undefined>;
  /** The region's requests since the previous call, from each process that answers. */
  takeCounts(region: string): Promise<ListenerCounts[]>;
  /** The slow operations that the region's processes list; nothing from one that does not answer. */
  slowOperations(region: string): Promise<readonly SlowOperation[]>;
  /** The requests under way in the region's processes that answer. */
  runningOperations(region: string): Promise<readonly RunningOperation[]>;
  /** False unless one of those processes has cancelled the request. */
  cancelOperation(region: string, id: string): Promise<boolean>;
  /** The ledger of each of the region's processes; undefined for one that has none or does not answer. */
  costs(region: string, mode: LedgerMode): Promise<readonly (RecordedCosts | undefined)[]>;
  /** Describes the disk corruption that keeps a region down, if any. */
  damage(region: string): string | undefined;
}

/**
 * Online membership changes and failover. Each method rejects with a DatabaseError if the change is refused,
 * or with `ServiceUnavailable` if it times out, in which case it is rolled back.
 */
export interface RegionChanges {
  /** Resolves with the region's name once it serves, or once it is running if catching up will take long. */
  add(region: string, role?: RegionRole): Promise<string>;
  /**
   * Resolves once the region is removed. `isForced` removes it even if its last writes cannot be replicated;
   * `isDrained` reports whether they were.
   */
  remove(region: string, how: { readonly isForced: boolean }): Promise<{ readonly isDrained: boolean }>;
  /** Planned failover: makes `to` the write region without losing writes. */
  failOver(to: string): Promise<void>;
  /** Forced failover: declares the region lost, and another region takes over its write role. */
  takeOffline(region: string): Promise<void>;
  /** Like `add`, for an offline region. */
  bringOnline(region: string): Promise<void>;
  /** Changes a region's role without losing writes. */
  changeRole(region: string, role: RegionRole): Promise<void>;
  /** Sets, moves or removes the home of a database or container without losing writes. */
  setHome(rid: string, region: Home | null): Promise<void>;
  /** Moves a home without waiting for its present region, which is deposed. */
  forceHome(rid: string, region: string): Promise<void>;
  /** Switches between one and several write regions without losing writes. */
  changeWriteMode(isMultiple: boolean): Promise<void>;
  /** Makes the reports of forced failovers exact, for each lost region that answers again. */
  completeReports(): Promise<void>;
}

/** Adds and removes the shards of a running cluster, and reports on its log groups. */
export interface Growth {
  /**
   * Resolves with the new shards' numbers and log groups once the account has them. Without a `group`, each
   * goes to the group with the fewest. @throws DatabaseError
   */
  add(count: number, group: string | undefined): Promise<{ added: number[]; logGroups: string[] }>;
  /** Begins to remove the `count` highest shards, and resolves with their numbers. @throws DatabaseError */
  remove(count: number): Promise<number[]>;
  logGroups(): LogGroupStatus[];
  /** Whether a node leads the shard in every serving region. */
  isLed(shard: number): boolean;
}

export type LogGroupStatus = {
  readonly name: string;
  readonly shards: number[];
  /** `missedBy`: the running nodes that lack the group's URL, or do not reach its logs. */
  readonly regions: { readonly region: string; readonly leaderless: number[]; readonly missedBy: string[] }[];
};

/** The active injected faults, each removable by its id. */
export interface Faults {
  list(): readonly { readonly id: string; readonly fault: Fault }[];
  /** Resolves with the fault's id once the fault is active. */
  add(fault: Fault): Promise<string>;
  /** False when there is no such fault. */
  remove(id: string): Promise<boolean>;
  clear(): Promise<void>;
}

export type Fault =
  LinkFault | { readonly kind: 'pause'; readonly region: string } | ClockFault | RequestFault;

export type ClockFault =
  /** Sets the region's wall clock ahead by `ms`. */
  | { readonly kind: 'skew'; readonly region: string; readonly ms: number }
  /** Makes all of the region's clocks run fast by `ppm` parts per million. */
  | { readonly kind: 'drift'; readonly region: string; readonly ppm: number };

export interface RegionStatus {
  readonly region: string;
  readonly origin: Origin;
  readonly role: ShownRole;
  /** Whether the region serves clients; false while it catches up under a new origin. */
  readonly isServing: boolean;
  /** The revision of the account state that the region has applied. */
  readonly revision: number;
  /** Whether every write that the region accepted is in its log, and therefore reflected in `partitions`. */
  readonly isSettled: boolean;
  /** Set while the region runs a request of its own clients, or one that another region has forwarded. */
  readonly isAnswering?: boolean;
  /** Set while a planned move of a home has to wait for a request in this region. */
  readonly hasLongRequests?: boolean;
  /** Whether nothing waits to be sent, received or applied. */
  readonly isIdle: boolean;
  /** The regions from which it pulls now. */
  readonly sources: readonly string[];
  readonly partitions: readonly PartitionStatus[];
  readonly storage?: StorageStatus | undefined;
  readonly clockSkews?: readonly ClockSkew[] | undefined;
}

export interface WriteCount {
  readonly writes: number;
  /** False if some log entries could not be read. Each of those counts as one write. */
  readonly isExact: boolean;
}

export interface PartitionStatus {
  readonly container: string;
  readonly pkRangeId: string;
  readonly vector: readonly (readonly [Origin, number])[];
  /** While writes are in flight: `vector` with those writes. */
  readonly acceptedVector?: PartitionStatus['vector'];
  /** The region has prepared a transaction across shards here, and may yet commit it. */
  readonly hasPrepared?: boolean;
  /** The last decided write of each origin, including those in flight; absent if there is none. */
  readonly decided?: PartitionStatus['vector'];
  /** One of the prepared transactions is a decided one. */
  readonly isDeciding?: boolean;
  /** The LSN of the last durable entry; `applied` is the last LSN flushed to the store. */
  readonly lsn: number;
  readonly applied: number;
  /** The LSN up to which the log is trimmed. */
  readonly trimmed?: number;
  /** The total size of the visible items as JSON text. */
  readonly bytes: number;
  readonly siblings: number;
  readonly tombstones: number;
  readonly conflicts: number;
  /**
   * By cause, the acknowledged writes that lost to other writes since the range opened.
   */
  readonly discarded?: Readonly<Record<string, number>>;
  /** The conditional writes that found a concurrent write of their item since the range opened. */
  readonly conditionRaces?: number;
  /** The read lease: whether, and for how long, the region may serve reads locally at the account's level. */
  readonly lease: { readonly held: boolean; readonly expiresInMs: number };
  /** By peer, as in `PeerMetrics`. */
  readonly lag: Readonly<Record<string, Lag>>;
}

/** A region's metrics since it was opened, as plain data. */
export interface RegionMetrics {
  readonly region: string;
  readonly usage: RegionUsage;
  readonly peers: readonly PeerMetrics[];
  readonly progress?: readonly RangeProgress[] | undefined;
  readonly exposure?: readonly Exposure[];
  /** The read lease; undefined at consistency levels that need none. */
  readonly lease: { readonly held: boolean; readonly expiresInMs: number } | undefined;
  /** The quorum set of a Strong account: the regions that every write waits for. */
  readonly quorum: { readonly epoch: number; readonly size: number } | undefined;
  /** How far the wall clock is ahead of the corrected time; see PeerClocks. */
  readonly clockCorrectionMs: number;
  /** The number of remote timestamps not adopted because they exceeded the drift limit. */
  readonly clockRefusals: number;
  /** The number of writes that waited for a lagging region. */
  readonly pacedWrites: number;
  /** Bytes of items in the read cache; `dirtyBytes` counts those awaiting a flush. */
  readonly cachedBytes: number;
  readonly dirtyBytes: number;
  /** The log's size on disk, and the number of corrupt segments found by the last scrub. */
  readonly log: { readonly sizeBytes: number; readonly damagedSegments: number };
  readonly storage?: StorageStatus | undefined;
  /** The process that hosts the region, possibly along with other regions. */
  readonly process: { readonly id: number; readonly residentBytes: number; readonly heapBytes: number };
}

/** The writes that a region would lose if a peer were lost now. */
export interface Exposure {
  readonly region: string;
  /** The peer's writes that the region knew of, but lacked, at their last contact. */
  readonly writes: number;
  /** The region has all of the peer's writes that are older than this. */
  readonly windowMs: number;
}

export interface PeerMetrics {
  readonly region: string;
  readonly isConnected: boolean;
  /** The topology has no link between the two regions. */
  readonly isRelayed?: boolean;
  /** Only the peer's writes that this region has heard of and lacks. `ReplicationLags` has the whole lag. */
  readonly lag: Lag;
  readonly roundTripMs: number | undefined;
  readonly unacknowledgedBytes: number;
  /** Milliseconds from a write becoming durable in this region to becoming durable in the peer. */
  readonly visibility: HistogramSnapshot | undefined;
  /** Like `visibility`, measured up to now, for the writes that the peer still lacks. */
  readonly missing: HistogramSnapshot;
}
