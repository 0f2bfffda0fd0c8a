import type { JsonObject } from '../base/index.ts';
import type { Origin } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { ContainerDefinition, EpkRange, ScriptDefinition, Throughput } from '../resource/index.ts';

export type ConsistencyLevel = 'Strong' | 'BoundedStaleness' | 'Session' | 'ConsistentPrefix' | 'Eventual';

/** Which regions replicate with which directly; everything else is relayed. */
export type Topology =
  /** Chosen by the account's level and the distances. */
  | { readonly kind: 'auto' }
  | { readonly kind: 'mesh' }
  /** All with one; the first region unless named. */
  | { readonly kind: 'star'; readonly hub?: string }
  /** Each with the next, in failover-priority order. */
  | { readonly kind: 'chain' }
  /** The shortest links that join all, by distance where the regions' places are known. */
  | { readonly kind: 'tree' };

export interface RegionRecord {
  readonly name: string;
  /** The region's present storage life; a wipe gives it a new one and raises the account's `epoch`. */
  readonly origin: Origin;
  /** Of those that the account has at one time no two have the same; from 0 on. Decides the region's port. */
  readonly place: number;
  /** Undefined: clients are told of it, and it does its part. */
  readonly phase?: RegionPhase;
  /**
   * It served until its removal began, and is leaving still, or joining because that failed. It may have
   * acknowledged writes that nobody else has, and nobody has given them up.
   */
  readonly isInterrupted?: true;
}

/** What keeps a region from doing its part. It holds the account's data all the same, and replicates. */
export type RegionPhase =
  /** It has yet to learn what the others know. */
  | 'joining'
  /** It takes no more writes, and is taken away when the others have what it wrote. */
  | 'leaving'
  /** Somebody said that it is lost. It may well come back, with writes that nobody else has. */
  | 'offline';

/** The write region moves; by name of region. The first region is `from` until `to` has everything. */
export interface Handover {
  readonly from: string;
  readonly to: string;
}

export interface DatabaseRecord {
  readonly id: string;
  readonly rid: string;
  readonly etag: string;
  /** Unix seconds. */
  readonly ts: number;
  /** Counts containers ever made in this database; container rids never repeat. */
  readonly containersMade: number;
}

/** One partition set: the same range in every region. */
export interface PartitionRecord {
  /** '0', '1', … within its container. Also the id of its range on the wire, unless it has a `listing`. */
  readonly id: string;
  readonly number: PartitionNumber;
  readonly range: EpkRange;
  /** Ranges that it came from by splits, oldest first; they are gone. */
  readonly parents: readonly string[];
  /** Their numbers; undefined for none. */
  readonly ancestors?: readonly PartitionNumber[];
  /**
   * Which of 2^ancestors.length equal shares of the numbers of new items is its own, from 0: so that items of
   * all that came from one partition have different ones. Undefined: 0.
   */
  readonly share?: number;
  /**
   * The range that clients know it by, once it or an ancestor was merged. Neighbours with the same id are one
   * range.
   */
  readonly listing?: {
    readonly id: string;
    /** Ranges that it was a part of before, oldest first. */
    readonly parents: readonly string[];
  };
}

/** By id of partition, the entries of a version vector. */
export type Positions = Readonly<Record<string, readonly (readonly [Origin, number])[]>>;

/** Two neighbouring ranges that are to become one; they serve until then. See merges.ts. */
export interface MergeRecord {
  /** Of the range that takes their place. */
  readonly id: string;
  /** Their ids, the lower range first. */
  readonly parents: readonly [string, string];
  /** The membership that the rounds so far were for. */
  readonly epoch: number;
  readonly round: 'heard' | 'told' | 'reached';
  /** Origins of the regions that have done their part in this round. */
  readonly ready: readonly Origin[];
  /** All that the regions have told of. */
  readonly goal: Positions;
}

/** A range that is being split: it serves until the regions have made ready what takes its place. */
export interface SplitRecord {
  /** Id of its partition. */
  readonly parent: string;
  /** By rising range. */
  readonly children: readonly PartitionRecord[];
  /** Origins of the regions that are ready. */
  readonly ready: readonly Origin[];
  /** How often regions that are not asked to be waited for; undefined for never. */
  readonly holds?: number;
}

export interface ContainerRecord {
  readonly databaseRid: string;
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  readonly definition: ContainerDefinition;
  /** Complete, by rising range. */
  readonly partitions: readonly PartitionRecord[];
  /** Undefined for none. */
  readonly splits?: readonly SplitRecord[];
  /** Undefined when none was ever begun. */
  readonly merges?: readonly MergeRecord[];
}

export interface OfferRecord {
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  /** rid of the database or container it belongs to. */
  readonly resourceRid: string;
  readonly throughput: Throughput;
  readonly maxThroughputEverProvisioned: number;
}

/** A stored procedure, trigger or function of a container. */
export interface ScriptRecord {
  readonly containerRid: string;
  readonly rid: string;
  readonly etag: string;
  readonly ts: number;
  readonly definition: ScriptDefinition;
}

/** Everything that is decided once for all regions. Plain data: it is stored and sent as JSON. */
export interface AccountState {
  /** Counts the commands applied. */
  readonly revision: number;
  readonly id: string;
  /** Random text that never changes: by it every region knows the tokens that one of them made. */
  readonly tokenSecret: string;
  /** Membership epoch: rises whenever the set of origins changes; the version of session tokens. */
  readonly epoch: number;
  readonly multipleWriteRegions: boolean;
  readonly consistency: {
    readonly level: ConsistencyLevel;
    readonly stalenessOperations: number;
    readonly stalenessSeconds: number;
  };
  /**
   * The regions (by origin) that must hold a write durably before a Strong account answers it. Its epoch
   * rises with each change.
   */
  readonly quorum: { readonly epoch: number; readonly origins: readonly Origin[] };
  readonly topology: Topology;
  /**
   * Those that do their part first, in failover-priority order. The first is the write region of a
   * single-write account, and the hub of any other.
   */
  readonly regions: readonly RegionRecord[];
  /** The regions that the account was made with: their origins are 1, 2, … */
  readonly foundingRegions: readonly string[];
  /** Set while the write region of a single-write account moves: until then nobody takes writes. */
  readonly handover: Handover | null;
  /** Whether a write region that is lost is replaced without anybody's saying so. */
  readonly automaticFailover: boolean;
  /** Origins of storage lives that ended; their writes live on in the logs of others. */
  readonly retiredOrigins: readonly Origin[];
  /** Never used before: the next database, partition, offer, origin and script number. */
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
}

/** Offer text on the wire, echoed through `replaceOffer`. */
export type OfferBody = JsonObject;
