import type { Origin } from '../../causality/index.ts';
import type {
  ContainerDefinition,
  Model,
  ScriptDefinition,
  Throughput,
  ThroughputBucket,
} from '../../resource/index.ts';
import type { HomeCommand } from '../deciders/home-commands.ts';
import type { TakeoverCommand } from '../deciders/takeovers.ts';
import type { FailoverReport } from '../failover-report.ts';
import type { IndexBuild, IndexGap } from '../index-progress.ts';
import type { MoveCommand } from '../shards/moves.ts';
import type {
  AccessRecord,
  AccountState,
  ContainerRecord,
  DatabaseRecord,
  Handover,
  MergeRecord,
  MoveRecord,
  OfferRecord,
  RegionRecord,
  RegionRole,
  ScriptRecord,
  Topology,
} from '../state.ts';
import type { DrainedPartition } from '../topology/writer-terms.ts';
import type { AccessCommand } from './access.ts';
import type { TakeOverCommand } from './fencing.ts';
import type { FormerNameCommand } from './former-names.ts';
import type { MergeReport } from './merges.ts';
import type { RestoreWindowCommand } from './past.ts';
import type { PolicyCommand } from './policies.ts';
import type { RestoreCommand } from './restores.ts';
import type { RoleCommand } from './role-commands.ts';
import type { TrimCommand } from './trims.ts';

/**
 * A directory command, as plain data. Commands carry their own timestamp (`timeMs`, Unix milliseconds), so
 * applying one is deterministic. They identify records by rid, because a name could refer to a re-created
 * record by the time the command applies.
 */
export type Command =
  /** Raises the cluster version; see cluster-version.ts. */
  | { readonly kind: 'enableFeatures'; readonly features: readonly string[] }
  | {
      readonly kind: 'addShards';
      /** How many shards the account has afterwards. */
      readonly count: number;
      /** The log group of each new shard; the default group for those beyond the list. */
      readonly logGroups?: readonly string[];
      /** The account's regions are running. */
      readonly isOnline?: boolean;
      /** See `AccountState.keepers`. */
      readonly keepers?: Readonly<Record<string, readonly number[]>>;
    }
  /** `count` shards are to remain; see shards/removal.ts. */
  | { readonly kind: 'removeShards'; readonly count: number }
  | { readonly kind: 'retireShards'; readonly keepers: Readonly<Record<string, readonly number[]>> }
  | { readonly kind: 'inShard'; readonly shard: number; readonly command: Command }
  | HomeCommand
  | TakeoverCommand
  | { readonly kind: 'reportFailover'; readonly report: FailoverReport }
  | {
      readonly kind: 'createDatabase';
      readonly id: string;
      readonly model?: Model | undefined;
      /** Shared by the containers without dedicated throughput. */
      readonly throughput?: Throughput | undefined;
      readonly timeMs: number;
    }
  | {
      readonly kind: 'replaceDatabase';
      readonly rid: string;
      readonly model: Model;
      readonly ifMatch?: string | undefined;
      readonly timeMs: number;
    }
  | {
      /** Deletes the database and all its containers. */
      readonly kind: 'deleteDatabase';
      readonly rid: string;
      readonly ifMatch?: string | undefined;
      /** Refuses a database that has containers. */
      readonly ifEmpty?: boolean | undefined;
      /**
       * MongoDB's `dropDatabase`: refuses a database that has containers of another API, and tells change
       * streams.
       */
      readonly isMongoDrop?: true;
      /** As in `deleteContainer`. */
      readonly timeMs?: number | undefined;
    }
  | {
      readonly kind: 'createContainer';
      readonly databaseRid: string;
      readonly definition: ContainerDefinition;
      readonly throughput?: Throughput | undefined;
      /** Set by the coordinator: shards that get no range, unless it must lie with other containers. */
      readonly avoidedShards?: readonly number[];
      /** Hides the container until `publishRestored`. */
      readonly isStaged?: boolean;
      readonly timeMs: number;
    }
  | {
      readonly kind: 'replaceContainer';
      readonly rid: string;
      readonly definition: ContainerDefinition;
      readonly ifMatch?: string | undefined;
      readonly timeMs: number;
    }
  | {
      /** Gives a container another id in its database, and deletes other containers in the same step. */
      readonly kind: 'renameContainer';
      readonly rid: string;
      readonly id: string;
      /** Must include the container that has the id now, if there is one. */
      readonly deletedRids: readonly string[];
      /** For a copy: the only region that has written to it. */
      readonly filledBy?: string | undefined;
      readonly timeMs: number;
    }
  | { readonly kind: 'truncateContainer'; readonly rid: string; readonly timeMs: number }
  | {
      readonly kind: 'deleteContainer';
      readonly isView?: true;
      readonly rid: string;
      readonly ifMatch?: string | undefined;
      /** With a time, a MongoDB collection is kept for its change streams; see dropped-containers.ts. */
      readonly timeMs?: number | undefined;
    }
  | {
      /** Leaves ranges unchanged: splitting is a separate command. */
      readonly kind: 'replaceOffer';
      readonly rid: string;
      readonly throughput: Throughput;
      /** Undefined keeps those that the offer has. */
      readonly buckets?: readonly ThroughputBucket[] | undefined;
      readonly ifMatch?: string | undefined;
      /** The resource's storage size in GB, which raises its minimum throughput. */
      readonly storedGb?: number;
      readonly timeMs: number;
    }
  | {
      readonly kind: 'createScript';
      readonly containerRid: string;
      readonly definition: ScriptDefinition;
      readonly timeMs: number;
    }
  | {
      readonly kind: 'replaceScript';
      readonly rid: string;
      readonly definition: ScriptDefinition;
      readonly ifMatch?: string | undefined;
      readonly timeMs: number;
    }
  | { readonly kind: 'deleteScript'; readonly rid: string; readonly ifMatch?: string | undefined }
  /** Adds a region to `AccountState.wiped`, or removes it. */
  | { readonly kind: 'markWiped'; readonly region: string; readonly isWiped: boolean }
  | {
      /** Assigns a new origin to a region that lost its storage, and increments the membership epoch. */
      readonly kind: 'renewOrigin';
      readonly region: string;
    }
  | {
      /**
       * Follows a restore of the whole deployment, account included, from an older copy: every region
       * continues from its log under a new origin.
       */
      readonly kind: 'renewAllOrigins';
    }
  | {
      /** Sets the quorum set for Strong writes. Rejected unless `expectedEpoch` is the current one. */
      readonly kind: 'changeQuorum';
      readonly expectedEpoch: number;
      readonly origins: readonly Origin[];
    }
  | {
      /** Sets the level and staleness bounds for later requests. Clients notice once re-created. */
      readonly kind: 'changeConsistency';
      readonly consistency: AccountState['consistency'];
      /** Permits bounds below the published minimum, for tests. */
      readonly isUnsafe?: boolean;
    }
  | { readonly kind: 'changeTopology'; readonly topology: Topology }
  | {
      /** Starts splitting a range in two. The split completes once the regions are ready. */
      readonly kind: 'beginSplit';
      readonly containerRid: string;
      readonly rangeId: string;
      /** The effective partition key at which the second child starts; by default the range's midpoint. */
      readonly at?: string | undefined;
    }
  | {
      /**
       * Reports that a region has prepared the children; the last report completes the split. Here and in
       * `holdSplit` and `finishSplit`, `rangeId` is the split's `parent`.
       */
      readonly kind: 'reportSplit';
      readonly containerRid: string;
      readonly rangeId: string;
      readonly origin: Origin;
    }
  | {
      /** Delays the split for a region that is still preparing the children. */
      readonly kind: 'holdSplit';
      readonly containerRid: string;
      readonly rangeId: string;
    }
  | {
      /** Splits the range without waiting for the regions that are not ready. */
      readonly kind: 'finishSplit';
      readonly containerRid: string;
      readonly rangeId: string;
    }
  | {
      /** Starts merging a range with the next higher one. Completes once the regions are ready. */
      readonly kind: 'beginMerge';
      readonly containerRid: string;
      readonly rangeId: string;
    }
  | { readonly kind: 'createProbeContainer'; readonly timeMs: number; readonly shard?: number }
  | {
      readonly kind: 'changeRateLimiting';
      readonly setting: 'rateLimit' | 'burstCapacity' | 'serverless';
      readonly isOn: boolean;
    }
  | ({ readonly kind: 'reportMerge'; readonly containerRid: string } & MergeReport)
  | { readonly kind: 'reportIndexBuild'; readonly rid: string; readonly build: IndexBuild }
  | {
      readonly kind: 'reportIndexGap';
      readonly rid: string;
      readonly region: string;
      readonly gap: IndexGap | undefined;
    }
  | { readonly kind: 'changeBalancing'; readonly isOn: boolean }
  | MoveCommand
  | TrimCommand
  | FormerNameCommand
  | RestoreCommand
  | RestoreWindowCommand
  | AccessCommand
  | PolicyCommand
  | RegionCommand;

/** Commands that change region membership or the write region. They identify regions by name. */
export type RegionCommand =
  | RoleCommand
  | {
      /** Adds a region under a new origin. It must catch up before it is admitted. */
      readonly kind: 'addRegion';
      readonly region: string;
      /** The maximum number of regions. */
      readonly placesMax?: number;
      /** By default, the role that the account's write mode implies. */
      readonly role?: RegionRole | undefined;
    }
  | {
      /** Admits a joining region that has caught up. */
      readonly kind: 'admitRegion';
      readonly region: string;
      readonly origin: Origin;
    }
  | { readonly kind: 'beginRemoval'; readonly region: string }
  | {
      /** Lets a leaving region that served until then serve again, at this index of the failover order. */
      readonly kind: 'cancelRemoval';
      readonly region: string;
      readonly priority: number;
    }
  | {
      /** Removes a leaving region once its writes are replicated or their loss is accepted. */
      readonly kind: 'completeRemoval';
      readonly region: string;
    }
  | {
      /** Must list all serving regions. The write region of a single-write account must stay first. */
      readonly kind: 'changePriorities';
      readonly regions: readonly string[];
    }
  | {
      /** Stops writes in the write region, so that `to` can catch up. */
      readonly kind: 'beginHandover';
      readonly to: string;
      /** At Strong: also stops commits, even if the write region is cut off. `takeOffline` follows. */
      readonly isForced?: boolean;
    }
  | {
      /** Makes the caught-up target the write region. It does not accept writes yet. */
      readonly kind: 'passHandover';
      readonly drained?: readonly DrainedPartition[];
    }
  | {
      /** Enables writes in the new write region, once the old one has acknowledged or is unable to act. */
      readonly kind: 'completeHandover';
    }
  | { readonly kind: 'cancelHandover' }
  | TakeOverCommand
  | {
      /**
       * Declares a region lost. If it was the write region, `successor` takes that role at once and accepts
       * writes after `completeHandover`.
       */
      readonly kind: 'takeOffline';
      readonly region: string;
      readonly successor?: string | undefined;
      /** After a forced `beginHandover`: the origins whose writes the successor has, its own included. */
      readonly caughtUpWith?: readonly Origin[];
      /** An estimate of the writes at risk, which the account keeps if the command moves a home. */
      readonly estimate?: FailoverReport | undefined;
    }
  | {
      /** Makes an offline or leaving region rejoin. */
      readonly kind: 'bringOnline';
      readonly region: string;
    }
  | { readonly kind: 'changeAutomaticFailover'; readonly isOn: boolean };

export interface CommandResults {
  readonly enableFeatures: undefined;
  readonly addShards: undefined;
  readonly removeShards: undefined;
  readonly retireShards: undefined;
  readonly inShard: unknown;
  readonly reportFailover: undefined;
  readonly setHome: undefined;
  readonly setHomeNotice: undefined;
  readonly setAbsent: undefined;
  readonly endTakeover: undefined;
  readonly endHomeChange: undefined;
  readonly openTerm: undefined;
  readonly createDatabase: DatabaseRecord;
  readonly createProbeContainer: undefined;
  readonly changeRateLimiting: undefined;
  readonly replaceDatabase: DatabaseRecord;
  readonly deleteDatabase: undefined;
  readonly createContainer: ContainerRecord;
  readonly replaceContainer: ContainerRecord;
  readonly renameContainer: ContainerRecord;
  readonly reportIndexBuild: undefined;
  readonly reportIndexGap: undefined;
  readonly truncateContainer: ContainerRecord;
  readonly deleteContainer: undefined;
  readonly replaceOffer: OfferRecord;
  readonly createScript: ScriptRecord;
  readonly replaceScript: ScriptRecord;
  readonly deleteScript: undefined;
  readonly putAccess: { readonly record: AccessRecord; readonly isNew: boolean };
  readonly deleteAccess: undefined;
  readonly changeSecurity: undefined;
  readonly changeGeoFences: undefined;
  readonly changeThroughputLimit: undefined;
  readonly changeHistory: undefined;
  readonly changePerPartitionFailover: undefined;
  readonly beginWriteModeChange: undefined;
  readonly changeWriteMode: undefined;
  readonly markWiped: undefined;
  readonly renewOrigin: RegionRecord;
  readonly renewAllOrigins: undefined;
  readonly changeQuorum: AccountState['quorum'];
  readonly changeConsistency: AccountState['consistency'];
  readonly changeTopology: Topology;
  /** Ids of the child ranges. */
  readonly beginSplit: readonly string[];
  readonly reportSplit: ContainerRecord;
  readonly holdSplit: ContainerRecord;
  readonly finishSplit: ContainerRecord;
  readonly beginMerge: MergeRecord;
  readonly reportMerge: undefined;
  readonly reportFormerName: undefined;
  readonly reportFormerNames: undefined;
  readonly keepDropped: undefined;
  readonly purgeDropped: undefined;
  readonly moveRestoreWindow: undefined;
  readonly publishRestored: undefined;
  readonly discardRestored: undefined;
  readonly announceTrim: undefined;
  readonly retractTrim: undefined;
  readonly beginMove: MoveRecord;
  readonly reportMove: MoveRecord;
  readonly extendMove: MoveRecord;
  readonly abortMove: MoveRecord;
  readonly changeBalancing: undefined;
  readonly addRegion: RegionRecord;
  readonly admitRegion: RegionRecord;
  readonly beginRemoval: RegionRecord;
  readonly completeRemoval: undefined;
  readonly changePriorities: undefined;
  readonly beginHandover: Handover;
  readonly passHandover: undefined;
  readonly completeHandover: undefined;
  readonly cancelHandover: undefined;
  readonly takeOver: undefined;
  readonly takeOffline: RegionRecord;
  readonly bringOnline: RegionRecord;
  readonly cancelRemoval: RegionRecord;
  readonly changeAutomaticFailover: undefined;
  readonly beginRoleChange: undefined;
  readonly completeRoleChange: undefined;
  readonly cancelRoleChange: undefined;
}

export type CommandResult<C extends Command> = CommandResults[C['kind']];
