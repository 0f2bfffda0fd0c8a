import type { Origin } from '../../causality/index.ts';
import type { ContainerDefinition, ScriptDefinition, Throughput } from '../../resource/index.ts';
import type {
  AccountState,
  ContainerRecord,
  DatabaseRecord,
  Handover,
  MergeRecord,
  OfferRecord,
  RegionRecord,
  ScriptRecord,
  Topology,
} from '../state.ts';
import type { MergeReport } from './merges.ts';

/**
 * What can be asked of the directory, as plain data. Time comes inside (`timeMs`, Unix milliseconds), so that
 * a command has one outcome for one state wherever and whenever it is applied. Records are named by rid: a
 * name could by then mean a recreated one.
 */
export type Command =
  | {
      readonly kind: 'createDatabase';
      readonly id: string;
      /** Shared by the containers that have none of their own. */
      readonly throughput?: Throughput | undefined;
      readonly timeMs: number;
    }
  | {
      /** With all its containers. */
      readonly kind: 'deleteDatabase';
      readonly rid: string;
      readonly ifMatch?: string | undefined;
    }
  | {
      readonly kind: 'createContainer';
      readonly databaseRid: string;
      readonly definition: ContainerDefinition;
      readonly throughput?: Throughput | undefined;
      readonly timeMs: number;
    }
  | {
      readonly kind: 'replaceContainer';
      readonly rid: string;
      readonly definition: ContainerDefinition;
      readonly ifMatch?: string | undefined;
      readonly timeMs: number;
    }
  | { readonly kind: 'deleteContainer'; readonly rid: string; readonly ifMatch?: string | undefined }
  | {
      /** Ranges stay as they are: splitting them is a command of its own. */
      readonly kind: 'replaceOffer';
      readonly rid: string;
      readonly throughput: Throughput;
      readonly ifMatch?: string | undefined;
      /** What the resource stores, in GB; raises the minimum. */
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
  | {
      /** The region lost its storage: its new life gets a new origin, and the membership epoch rises. */
      readonly kind: 'renewOrigin';
      readonly region: string;
    }
  | {
      /**
       * An older copy of everything was put back, this account with it: all regions go on under new origins,
       * with what their logs hold.
       */
      readonly kind: 'renewAllOrigins';
    }
  | {
      /**
       * Which regions must hold a Strong write from here on; refused unless `expectedEpoch` is the
       * present.
       */
      readonly kind: 'changeQuorum';
      readonly expectedEpoch: number;
      readonly origins: readonly Origin[];
    }
  | {
      /** Level and bounds for all requests from here on; clients notice when they are made anew. */
      readonly kind: 'changeConsistency';
      readonly consistency: AccountState['consistency'];
      /** Permits bounds below the published minimum, for tests. */
      readonly isUnsafe?: boolean;
    }
  | { readonly kind: 'changeTopology'; readonly topology: Topology }
  | {
      /** Two ranges are to take the place of one, once the regions are ready. */
      readonly kind: 'beginSplit';
      readonly containerRid: string;
      readonly rangeId: string;
      /** Effective partition key at which the second one begins; the middle of the range unless given. */
      readonly at?: string | undefined;
    }
  | {
      /**
       * A region has made ready what takes the range's place; the last one's word splits it. Here and in the
       * next two, `rangeId` is the split's `parent`.
       */
      readonly kind: 'reportSplit';
      readonly containerRid: string;
      readonly rangeId: string;
      readonly origin: Origin;
    }
  | {
      /** A region that is not ready is at it still, and is to be waited for. */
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
      /** One range is to take the place of this one and the one above it, once the regions are ready. */
      readonly kind: 'beginMerge';
      readonly containerRid: string;
      readonly rangeId: string;
    }
  | ({ readonly kind: 'reportMerge'; readonly containerRid: string } & MergeReport)
  | RegionCommand;

/** Commands that change which regions there are, and which of them writes. All name regions. */
export type RegionCommand =
  | {
      /** It gets a new origin and has to learn what the others know before it is admitted. */
      readonly kind: 'addRegion';
      readonly region: string;
      /** How many regions there is room for. */
      readonly placesMax?: number;
    }
  | {
      /** A joining region has learnt what the others knew. */
      readonly kind: 'admitRegion';
      readonly region: string;
      readonly origin: Origin;
    }
  | { readonly kind: 'beginRemoval'; readonly region: string }
  | {
      /** The others have what a leaving region wrote, or are to do without. */
      readonly kind: 'completeRemoval';
      readonly region: string;
    }
  | {
      /** Names all regions that do their part; the write region of a single-write account stays the first. */
      readonly kind: 'changePriorities';
      readonly regions: readonly string[];
    }
  | {
      /** The write region takes no more writes, so that `to` can come to have all of them. */
      readonly kind: 'beginHandover';
      readonly to: string;
    }
  | {
      /** `to` has them: it is the write region, though it does not write yet. */
      readonly kind: 'passHandover';
    }
  | {
      /** The old write region is known to have heard, or to be able to do nothing: the new one writes. */
      readonly kind: 'completeHandover';
    }
  | { readonly kind: 'cancelHandover' }
  | {
      /**
       * The region is given up as lost. If it was the write region, `successor` is that from here on, and
       * writes after `completeHandover`.
       */
      readonly kind: 'takeOffline';
      readonly region: string;
      readonly successor?: string | undefined;
    }
  | {
      /** A region that was offline, or was to leave, joins the others again. */
      readonly kind: 'bringOnline';
      readonly region: string;
    }
  | { readonly kind: 'changeAutomaticFailover'; readonly isOn: boolean };

export interface CommandResults {
  readonly createDatabase: DatabaseRecord;
  readonly deleteDatabase: undefined;
  readonly createContainer: ContainerRecord;
  readonly replaceContainer: ContainerRecord;
  readonly deleteContainer: undefined;
  readonly replaceOffer: OfferRecord;
  readonly createScript: ScriptRecord;
  readonly replaceScript: ScriptRecord;
  readonly deleteScript: undefined;
  readonly renewOrigin: RegionRecord;
  readonly renewAllOrigins: undefined;
  readonly changeQuorum: AccountState['quorum'];
  readonly changeConsistency: AccountState['consistency'];
  readonly changeTopology: Topology;
  /** Ids of the ranges that take its place. */
  readonly beginSplit: readonly string[];
  readonly reportSplit: ContainerRecord;
  readonly holdSplit: ContainerRecord;
  readonly finishSplit: ContainerRecord;
  readonly beginMerge: MergeRecord;
  readonly reportMerge: undefined;
  readonly addRegion: RegionRecord;
  readonly admitRegion: RegionRecord;
  readonly beginRemoval: RegionRecord;
  readonly completeRemoval: undefined;
  readonly changePriorities: undefined;
  readonly beginHandover: Handover;
  readonly passHandover: undefined;
  readonly completeHandover: undefined;
  readonly cancelHandover: undefined;
  readonly takeOffline: RegionRecord;
  readonly bringOnline: RegionRecord;
  readonly changeAutomaticFailover: undefined;
}

export type CommandResult<C extends Command> = CommandResults[C['kind']];
