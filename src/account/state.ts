/**
 * The types of the account's metadata, which the account directory keeps and all regions share.
 * `AccountState` is the root.
 *
 * A *rid* is a system-assigned resource id. An *origin* is the id under which a region numbers its writes. A
 * *position* is a version vector: the highest write number of each origin. An *offer* is the provisioned
 * throughput of a database or container. A *shard* is a group of partitions with its own log.
 */
import type { HybridTime, Origin } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Fence } from '../merge/index.ts';
import type {
  AccessDefinition,
  ContainerDefinition,
  EpkRange,
  Model,
  ScriptDefinition,
  Throughput,
  ThroughputBucket,
} from '../resource/index.ts';
import type { FailoverReport } from './failover-report.ts';
import type { IndexBuild, IndexGap } from './index-progress.ts';
import type { GeoFence } from './security/geo-fence.ts';
import type { Security } from './security/security.ts';
import type { Topology } from './topology/topology-kinds.ts';

export type { Topology };

export type ConsistencyLevel = 'Strong' | 'BoundedStaleness' | 'Session' | 'ConsistentPrefix' | 'Eventual';

export interface RegionRecord {
  readonly name: string;
  /** The region's current replica id. A wipe assigns a new one and increments the account's `epoch`. */
  readonly origin: Origin;
  /** A zero-based slot, unique among the account's current regions. Determines the region's port. */
  readonly place: number;
  /** Undefined while the region is serving and advertised to clients. */
  readonly phase?: RegionPhase;
  /**
   * The region served until its removal began, and is still leaving, or is rejoining after a failed removal.
   * It may hold acknowledged, unreplicated writes whose loss has not been accepted.
   */
  readonly isInterrupted?: true;
  /** Undefined for the role that the account's write mode implies; read it through `roleOf`. */
  readonly role?: Exclude<RegionRole, 'read-write'>;
  /** Set while the role changes. */
  readonly nextRole?: RegionRole;
}

/** Which of their requests clients send to a region. */
export type RegionRole = 'read' | 'write' | 'read-write';

/** Why a region is not serving. In every phase it still holds the account's data and replicates. */
export type RegionPhase =
  /** Catching up with the other regions. */
  | 'joining'
  /** Draining: rejects writes, and is removed once the other regions have replicated its writes. */
  | 'leaving'
  /** Declared lost. It may return with writes that no other region has. */
  | 'offline';

/** A change of write region, by region name. `from` stays the first region until `to` has caught up. */
export interface Handover {
  readonly from: string;
  readonly to: string;
}

/** A period in which one of several write regions decides; see deciders/terms.ts. */
export interface Term {
  readonly region: string;
  /** By shard: the region that decides where the copy of `region` does not serve. */
  readonly standIns?: Readonly<Record<number, string>>;
  /** The revision of the account at which the term began. */
  readonly revision: number;
  /** The regions that decided before. `region` decides only once it has their writes, and this is empty. */
  readonly predecessors: readonly string[];
  /** The predecessors whose term has ended by force. A takeover stands in for their writes. */
  readonly deposed?: readonly string[];
  /** No home has decided yet, so a removal of the home needs no handover. */
  readonly isFirst?: true;
  /** The home is being removed: the term ends as soon as its predecessors are drained. */
  readonly isLast?: true;
}

/** The writes that failovers at Strong and takeovers have cancelled; see fencing.ts and takeovers.ts. */
export interface Fencing {
  /** The write region was lost, and its successor has not set its fences yet: nothing is committed. */
  readonly isDue: boolean;
  /** How often a successor has set fences. */
  readonly generation: number;
  /** While a takeover runs: the revision at which it began. */
  readonly deposedAt?: number;
  /** By origin: the generation of the last takeover that has ended without it. */
  readonly outvoted?: Readonly<Record<Origin, number>>;
  /** The origins whose fences are open. */
  readonly origins: readonly Origin[];
  /** By partition; one that came from a split goes by the number of its oldest ancestor. */
  readonly fences: Readonly<Record<PartitionNumber, readonly Fence[]>>;
}

/** The region that decides all writes, or false if no region decides any, so that all of them merge. */
export type Home = string | false;

export interface DatabaseRecord {
  readonly id: string;
  readonly rid: string;
  readonly etag: string;
  /** Unix seconds. */
  readonly ts: number;
  /** The number of containers ever created in this database, so that container rids are never reused. */
  readonly containersMade: number;
  /** Undefined for a database of the SQL API. */
  readonly model?: Model;
  /** Where one of its unsharded MongoDB collections has last moved to; see shards/homes.ts. */
  readonly shard?: number;
  /** The home of those of its containers that have none of their own. */
  readonly home?: Home;
}

/** One partition set: the same range in every region. */
export interface PartitionRecord {
  /** '0', '1', … within its container. Also the id of its range on the wire, unless it has a `listing`. */
  readonly id: string;
  readonly number: PartitionNumber;
  readonly range: EpkRange;
  /** Ids of the retired ranges that this partition was split from, oldest first. */
  readonly parents: readonly string[];
  /** The partition numbers of `parents`, back to the last move; undefined if empty. */
  readonly ancestors?: readonly PartitionNumber[];
  /** For each move of the partition or an ancestor, oldest first: its `ancestors` and `number` before. */
  readonly formerLineages?: readonly (readonly PartitionNumber[])[];
  /**
   * Which of 2^parents.length equal shares of the item number space this partition allocates from;
   * zero-based, 0 by default. Keeps item numbers unique among all descendants of one partition.
   */
  readonly share?: number;
  /**
   * The range that clients see once this partition or an ancestor has been merged. Adjacent partitions with
   * the same listing id form one range.
   */
  readonly listing?: {
    readonly id: string;
    /** The ranges that the partition previously belonged to, oldest first. */
    readonly parents: readonly string[];
  };
  /** At most one for each region; undefined if empty. See commands/trims.ts. */
  readonly trims?: readonly AnnouncedTrim[];
}

/** A region's log may begin after the writes of `base`, although another region lacks some of them. */
export interface AnnouncedTrim {
  /** By name, because a restored region keeps its log under a new origin. */
  readonly region: string;
  readonly base: readonly (readonly [Origin, number])[];
  /** The account's revision, which identifies the announcement. */
  readonly revision: number;
}

/** Version vector entries, keyed by partition id. */
export type Positions = Readonly<Record<string, readonly (readonly [Origin, number])[]>>;

/** A merge of two adjacent ranges. Both keep serving until it completes. See commands/merges.ts. */
export interface MergeRecord {
  /** Id of the merged range. */
  readonly id: string;
  /** Ids of the ranges being merged, the lower range first. */
  readonly parents: readonly [string, string];
  /** The membership epoch in which the rounds so far ran. */
  readonly epoch: number;
  readonly round: 'heard' | 'told' | 'reached';
  /** Origins of the regions that have completed this round. */
  readonly ready: readonly Origin[];
  /** The union of the positions that the regions have reported. */
  readonly goal: Positions;
}

/** A split in progress. The parent keeps serving until the regions have prepared its children. */
export interface SplitRecord {
  /** Id of the partition being split. */
  readonly parent: string;
  /** In ascending range order. */
  readonly children: readonly PartitionRecord[];
  /** Origins of the regions that are ready. */
  readonly ready: readonly Origin[];
  /** How many times regions that are not ready have asked to delay the split; undefined if never. */
  readonly holds?: number;
}

export interface ContainerRecord {
  readonly databaseRid: string;
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  readonly definition: ContainerDefinition;
  /** Covers the whole key space, in ascending range order. */
  readonly partitions: readonly PartitionRecord[];
  /** The container's own home; read it through `homeOf` and `mergesAll`. */
  readonly home?: Home;
  /** Set while a home is in effect, also an inherited one; read it through `deciderOf`. */
  readonly term?: Term;
  /** Splits in progress; undefined if empty. */
  readonly splits?: readonly SplitRecord[];
  /** Undefined if no merge was ever started. */
  readonly merges?: readonly MergeRecord[];
  /** The shard in which each initial partition was created; read it through `shardOf`. Undefined: 0. */
  readonly shards?: readonly number[];
  /** Where partitions have moved to, by their ids. Undefined until the first move begins. */
  readonly placements?: Readonly<Record<string, { readonly shard: number; readonly isPinned: boolean }>>;
  /** Set once the container has been truncated, which changes its rid: the rid that it was created with. */
  readonly firstRid?: string;
  /** For a MongoDB collection: the names that it had before recent renames or its drop, oldest first. */
  readonly formerNames?: readonly FormerName[];
  /** Set while the container is dropped but kept: see dropped-containers.ts and restore-window.ts. */
  readonly dropped?: { readonly database: string; readonly keptUntilMs: number; readonly isView?: true };
  /** Set while a restore fills the container: what it becomes then. See commands/restores.ts. */
  readonly staged?: { readonly databaseRid: string; readonly definition: ContainerDefinition };
  /** For a global secondary index: what its builder has last reported. */
  readonly build?: IndexBuild;
  /** For a global secondary index: at most one for each region. */
  readonly gaps?: readonly IndexGap[];
}

/** How far back the account can restore by itself; see restore-window.ts. */
export interface RestoreWindow {
  /** 0 once the policy has been turned off. */
  readonly keepMs: number;
  /** Nothing is kept from before this Unix millisecond. */
  readonly sinceMs: number;
}

/** A container without its partitions, which only the present record has. */
export type PastContainer = Pick<
  ContainerRecord,
  'rid' | 'databaseRid' | 'etag' | 'ts' | 'definition' | 'home'
>;

/** The records as they were before a change, and the rids of those that it created. */
export type Undoing<T> = { readonly put: readonly T[]; readonly removed: readonly string[] };

/** The edits that undo one change. */
export interface PastStep {
  /** The revision of the change, in digits, so that a table of steps has their order. */
  readonly rid: string;
  readonly atMs: number;
  readonly databases?: Undoing<DatabaseRecord>;
  readonly containers?: Undoing<PastContainer>;
  readonly offers?: Undoing<OfferRecord>;
  readonly scripts?: Undoing<ScriptRecord>;
  readonly access?: Undoing<AccessRecord>;
}

/** A name that a container had, and the writes that it got under that name. */
export interface FormerName {
  readonly id: string;
  /** When the name ended. Rises within the account, so it also identifies the rename or drop. */
  readonly untilMs: number;
  /** The origins that could write then, and those of them that have not reported their last write. */
  readonly writers: readonly Origin[];
  readonly awaited: readonly Origin[];
  /** By awaited origin: the partitions that some of its shards have reported, while others have yet to. */
  readonly reported?: Readonly<Record<Origin, readonly string[]>>;
  /** By writer: the partitions whose shard had another write region. */
  readonly unwritten?: Readonly<Record<Origin, readonly string[]>>;
  /** Complete once no origin is awaited. */
  readonly writes: Positions;
  /** No reported write is later than this. Undefined if the name ended before cluster version 2. */
  readonly lastTime?: HybridTime;
}

/** A former name of a container whose data is deleted. */
export interface PurgedName extends Pick<FormerName, 'id' | 'untilMs' | 'lastTime'> {
  readonly rid: string;
  readonly database: string;
  /** Set for the name that the drop ended, if all regions had reported. */
  readonly writes?: Positions;
  /** Only a stream of expanded events reports a view. From cluster version 4 on. */
  readonly isView?: true;
}

export interface OfferRecord {
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  /** rid of the database or container it belongs to. */
  readonly resourceRid: string;
  readonly throughput: Throughput;
  readonly maxThroughputEverProvisioned: number;
  /** Only in a container's offer, and from cluster version 4 on. */
  readonly buckets?: readonly ThroughputBucket[];
}

/** A stored procedure, trigger or function of a container. */
export interface ScriptRecord {
  readonly containerRid: string;
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  readonly definition: ScriptDefinition;
}

/** A user, a permission or a client encryption key. */
export interface AccessRecord extends AccessDefinition {
  readonly databaseRid: string;
  /** The user of a permission; otherwise the database. */
  readonly ownerRid: string;
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  /** Unix seconds of the creation; absent until the first replace. */
  readonly createdTs?: number;
}

/** The metadata that all regions share. Plain data: it is stored and sent as JSON. */
export interface AccountState {
  /** Counts the commands applied. */
  readonly revision: number;
  readonly id: string;
  /** A random, immutable secret with which any region verifies the tokens that any region issued. */
  readonly tokenSecret: string;
  /** Of a restored account: the original's `tokenSecret`, so that revoked keys stay revoked. */
  readonly keySecret?: string;
  /** The stored form of the cluster version; read it through `clusterVersionOf`. */
  readonly features?: readonly string[];
  /** The membership epoch: increases when the set of origins changes. Also the session token version. */
  readonly epoch: number;
  readonly multipleWriteRegions: boolean;
  readonly consistency: {
    readonly level: ConsistencyLevel;
    readonly stalenessOperations: number;
    readonly stalenessSeconds: number;
  };
  /**
   * The quorum set: the origins that must hold a Strong write durably before it is acknowledged. Its epoch
   * increases with each change.
   */
  readonly quorum: { readonly epoch: number; readonly origins: readonly Origin[] };
  readonly topology: Topology;
  /**
   * Serving regions come first, in failover-priority order. The first is the write region of a single-write
   * account, or the hub of a multi-write account, whose write regions precede its read regions.
   */
  readonly regions: readonly RegionRecord[];
  /** The regions that the account was created with; their origins are 1, 2, … */
  readonly foundingRegions: readonly string[];
  /** The user's spellings that differ from `foundingRegions`, such as `westus` for `West US`. */
  readonly regionSpellings?: readonly string[];
  /** Set while a single-write account changes its write region. No region accepts writes meanwhile. */
  readonly handover: Handover | null;
  /** One for each planned failover, oldest first. */
  readonly writerTerms?: readonly WriterTerm[];
  readonly fencing: Fencing;
  /** Undefined until the serial region first moves; read it through `serialTermOf`. */
  readonly serial?: Term;
  /** The write regions that get no term. One that is only `silent` keeps those that it has. */
  readonly absent?: Readonly<Record<string, 'silent' | 'deposed'>>;
  /** How often takeovers have raised `epoch`. */
  readonly takeoverEpochs?: number;
  /** While a home changes: the database or container, and the home that it gets back after a failure. */
  readonly homeChange?: {
    readonly rid: string;
    readonly former: Home | null;
    readonly revision: number;
  } | null;
  /** The containers whose home is about to move, and whether new long requests on them wait for that. */
  readonly homeNotice?: {
    readonly paths: readonly { readonly database: string; readonly container: string }[];
    readonly isHolding: boolean;
    readonly revision: number;
  } | null;
  /** Undefined until a setting is changed; read it through `securityOf`. */
  readonly security?: Security;
  /** A region can be added only if every fence allows it. */
  readonly geoFences?: readonly GeoFence[];
  /** Undefined for an account with one shard. */
  readonly shards?: readonly ShardRecord[];
  /** While shards are being removed: how many remain. Read it through `shardGoalOf`. */
  readonly shardGoal?: number | null;
  /** The shards that were removed, oldest first. */
  readonly retiredShards?: readonly ShardLog[];
  /** By node address: the shards that it led when their number last changed. It gets the first choice. */
  readonly keepers?: Readonly<Record<string, readonly number[]>>;
  /** Only in a shard's view of the account, which has no `shards`: that shard's number. */
  readonly shard?: number;
  /** Only in a shard's view: how many shards the account has. */
  readonly shardCount?: number;
  /** Only in a shard's view: see ShardRecord. */
  readonly logGroup?: string;
  readonly addedAt?: number;
  /** Undefined until the first move begins, and then null. Below cluster version 1, the only move. */
  readonly move?: MoveRecord | null;
  /** At most one for each shard. Read both fields through `movesOf`. */
  readonly moves?: readonly MoveRecord[];
  /** Whether partitions move by themselves to even out the shards; true if undefined. */
  readonly balancing?: boolean;
  /** The latest forced failovers, oldest first. */
  readonly failovers?: readonly FailoverReport[];
  /** Whether a lost write region is replaced without operator action. */
  readonly automaticFailover: boolean;
  /** From cluster version 4 on; read it through `failsOverByRange`. */
  readonly perPartitionFailover?: boolean;
  /** Whether provisioned throughput is enforced; undefined leaves that to `--rate-limit`. */
  readonly rateLimit?: boolean;
  /** See commands/serverless.ts. */
  readonly serverless?: boolean;
  /** Whether a range may spend throughput that it left unused. */
  readonly burstCapacity?: boolean;
  /** The most RU/s of all offers in all regions together; -1 or undefined for no limit. */
  readonly totalThroughputLimit?: number;
  /** For how long every NoSQL container keeps all versions of its items; 0 or undefined for not at all. */
  readonly historyMinutes?: number;
  /** What the backup policy keeps; see restore-window.ts. Both are undefined until there is a policy. */
  readonly restoreWindow?: RestoreWindow;
  readonly past?: Readonly<Record<string, PastStep>>;
  /** In a cluster: the regions that were wiped, and serve no client until they have caught up. */
  readonly wiped?: readonly string[];
  /** The MongoDB databases that were dropped recently, oldest first. */
  readonly droppedDatabases?: readonly Pick<FormerName, 'id' | 'untilMs'>[];
  /** The latest `untilMs` of a former name or a dropped database. */
  readonly lastNameEndMs?: number;
  /** Tells a change stream what it has missed. Names that ended up to `forgottenMs` may be left out. */
  readonly purged?: { readonly names: readonly PurgedName[]; readonly forgottenMs: number };
  /** Origins no longer in use. Their writes remain in the logs of other regions. */
  readonly retiredOrigins: readonly Origin[];
  /**
   * In a restored account: the origins that served at the restored time. The first region finishes the
   * transactions that they had prepared (decision 197).
   */
  readonly restoredOrigins?: readonly Origin[];
  /** A restore has one shard, until its first start or import adds as many as the backup had. Then 1. */
  readonly restoredShards?: number;
  /** The next unused database, partition, offer, origin and script numbers. */
  readonly next: {
    readonly database: number;
    readonly partition: PartitionNumber;
    readonly offer: number;
    readonly origin: Origin;
    readonly script: number;
  };
  /** Keyed by rid. */
  readonly databases: Readonly<Record<string, DatabaseRecord>>;
  readonly containers: Readonly<Record<string, ContainerRecord>>;
  readonly offers: Readonly<Record<string, OfferRecord>>;
  readonly scripts: Readonly<Record<string, ScriptRecord>>;
  /** Undefined until the first one is created. */
  readonly access?: Readonly<Record<string, AccessRecord>>;
}

/** Where a region began to write after a planned failover. */
export interface WriterTerm {
  readonly origin: Origin;
  /** The length of each partition's log at the failover, by partition number. */
  readonly afterLsns: Readonly<Record<PartitionNumber, number>>;
}

/** One partition of a moving range. */
export interface MovePart {
  /** The partition's number in the source shard. */
  readonly source: PartitionNumber;
  /** The partition as it will be in the target shard, with a new number. */
  readonly copy: PartitionRecord;
  /** The union of the sealed positions. */
  readonly goal: Position;
}

/** A move in progress, identified by the copy of its first partition. A shard takes part in at most one. */
export interface MoveRecord extends MovePart {
  readonly containerRid: string;
  /** The further partitions of a merged range. */
  readonly others?: readonly MovePart[];
  readonly from: number;
  readonly to: number;
  readonly isPinned: boolean;
  readonly step: 'copying' | 'sealing' | 'draining';
  /** The regions that have completed the step. */
  readonly ready: readonly Origin[];
  /** How often a region has reported that it is still copying. */
  readonly heartbeats: number;
}

/** The part of the account state that each shard has separately. */
export interface ShardRecord extends Pick<AccountState, 'quorum' | 'fencing' | 'handover'> {
  /** The PostgreSQL group of the shard's log in every region, unless it is the default. Never changes. */
  readonly logGroup?: string;
  /** The revision that added it, if shards had been removed before. Tells shards of one number apart. */
  readonly addedAt?: number;
  /** The shard's write region, if that is not the account's. */
  readonly writer?: string | undefined;
  /** The regions that serve the account, but not this shard. */
  readonly phases: Readonly<Record<Origin, RegionRecord['phase']>>;
}

/** Identifies the log of a shard within a region. */
export type ShardLog = Pick<ShardRecord, 'logGroup' | 'addedAt'> & { readonly shard: number };

export type Position = readonly (readonly [Origin, number])[];
