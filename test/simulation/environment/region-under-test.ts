import type { ConsistencyLevel, Topology } from '../../../src/account/index.ts';
import type { Origin, VersionVector } from '../../../src/causality/index.ts';
import type { RegionChanges } from '../../../src/deployment/index.ts';
import type { Items } from '../../../src/engine/index.ts';
import type { Lsn, PartitionNumber } from '../../../src/log/index.ts';
import type { Fence, ItemState, StoredPut } from '../../../src/merge/index.ts';
import type { UniqueValues } from '../checks/unique-model.ts';
import type { PatchShape } from '../workloads/patch-shapes.ts';
import type { SimulatedDisk } from './simulated-disk.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';
import type { SimulatedStore } from './simulated-store.ts';

/** An item as clients name it. */
export interface ItemName {
  readonly partitionKey: string;
  readonly id: string;
}

export type RequestKind = 'create' | 'upsert' | 'replace' | 'patch' | 'delete' | 'read';

export interface ClientRequest {
  readonly kind: RequestKind;
  readonly item: ItemName;
  /** The member `value` of the body: unique in a simulation, so that every version can be told by it. */
  readonly value: string | undefined;
  /** The member `priority` of the body, for containers that resolve conflicts by it. */
  readonly priority: number | undefined;
  /** Members that are unique; undefined in worlds without. */
  readonly unique: UniqueValues | undefined;
  /** The member `ttl` of the body, in seconds. */
  readonly ttl?: number | undefined;
  readonly ifMatch: string | undefined;
  readonly sessionToken: string | undefined;
  /** Number of the client, and of its session: those that follow one another pass no tokens on. */
  readonly client: number;
  readonly session: number;
  /** Requests with one number are one transaction. */
  readonly batch: number | undefined;
  /** Of a read that asks for less than the account's. */
  readonly level?: ConsistencyLevel | undefined;
  /** Of a patch that does more than all do. */
  readonly shape?: PatchShape | undefined;
}

export interface ClientResult {
  readonly etag: string | undefined;
  /** JSON text. */
  readonly body: string | undefined;
  readonly sessionToken: string;
}

/** What the checkers look at in one physical partition of one region, without disturbing it. */
export interface InspectedPartition {
  readonly number: PartitionNumber;
  /** Whether the item is in it: entries may be about others as well. Undefined: they are not. */
  readonly holds?: (key: string) => boolean;
  /** Durable and applied. */
  readonly vector: VersionVector;
  tail(): Lsn;
  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]>;
  /** The newest state of an item, possibly ahead of `vector`: see `isQuiet`. */
  lookup(key: string): { readonly state: ItemState; readonly visible?: StoredPut | undefined } | undefined;
  /** Whether `lookup` shows exactly what `vector` says: nothing is between memory and log. */
  isQuiet(): boolean;
}

/** An entry of the conflicts feed. */
export interface Conflict {
  readonly id: string;
  /** Of the losing write: its dot. */
  readonly name: string;
}

/** What has changed since somebody looked last. */
export interface ChangePage {
  /** JSON texts; undefined for the end of an item. */
  readonly items: readonly { readonly key: string; readonly text: string | undefined }[];
  /** Where to go on. */
  readonly place: string;
  /** False at the end. */
  readonly isModified: boolean;
}

/** One life of one region: from its opening to its close or crash. */
export interface RegionUnderTest {
  readonly origin: Origin;
  /** The engine's own operations, for workloads on other containers. */
  readonly items?: Items;
  /** Rejects with DatabaseError as the engine does. */
  call(request: ClientRequest): Promise<ClientResult>;
  /** All of them happen, or none, and then it rejects; undefined: there are no transactions here. */
  batch?(requests: readonly ClientRequest[]): Promise<ClientResult[]>;
  /** Bodies (JSON text) of all items, or of those whose member `value` is `value`, as a query finds them. */
  find(value?: string): Promise<string[]>;
  /** The entries of the conflicts feed; undefined: there is none here. */
  conflicts?(): Promise<Conflict[]>;
  /** Deals with an entry of the feed, by taking it away. */
  settle?(id: string): Promise<void>;
  /**
   * Changes from `place` on, or from the beginning; in mode `all`, from now. Undefined: there is no change
   * feed here.
   */
  changes?(mode: 'latest' | 'all', place: string | undefined, itemCountMax: number): Promise<ChangePage>;
  partitionNumbers(): Iterable<PartitionNumber>;
  partition(number: PartitionNumber): InspectedPartition | undefined;
  /** Where an item lives: its partition set, its key in entries, and the range that session tokens name. */
  locate(item: ItemName): {
    readonly partition: PartitionNumber;
    readonly key: string;
    readonly rangeId: string;
  };
  /** Drops what is safe to drop, at once. */
  collect(): Promise<void>;
  close(): Promise<void>;
}

/** How regions that come and go are powered on, and taken away with all they have. */
export interface RegionPower {
  start(region: string): Promise<void>;
  takeAway(region: string): Promise<void>;
}

/**
 * All regions of one account and what outlives their processes: disks, the directory. The simulation starts,
 * crashes and restarts regions through this face and knows nothing else of them.
 */
export interface DeploymentUnderTest {
  /** See SimulatedBackup.restore; undefined without a backup. `before`: the hybrid time of the cut. */
  restore?(
    name: string,
    share: number | undefined,
  ): Promise<{ region: RegionUnderTest; before: number; fences: readonly Fence[] } | undefined>;
  /** Tells when a checkpoint of another region replaces a region's log, whose order may differ. */
  onSeeded?(listener: (region: string, lastWrite?: { origin: number; n: number }) => void): void;
  /** All that there are now; where only one writes it is the first. */
  readonly regions: readonly string[];
  /** Whether clients are told of the region; they are of all unless given. */
  serves?(region: string): boolean;
  /** Whether the region has the role `read`; none has unless given. */
  isReadRegion?(region: string): boolean;
  /** Whether the region was given up, though it may come back; none is unless given. */
  isOffline?(region: string): boolean;
  /** The fences that failovers at Strong have set; none unless given. */
  fences?(): readonly Fence[];
  /** Calls `listener` each time that the account has changed; it never does unless given. */
  onChange?(listener: () => void): void;
  /** Whether no other region has to have a Strong write before it is answered; false unless given. */
  isQuorumAlone?(region: string): boolean;
  /** Each time that another region came to be the first; never unless given. */
  readonly successions?: readonly Succession[];
  /**
   * Regions that come and go; undefined: they stay. Called anew, it forgets what was under way, as a server
   * does that ends in the middle, and `resume` goes on.
   */
  changes?(power: RegionPower): RegionChanges;
  /**
   * Opens a region on `machine`, with what its disk still holds. `onFailed`: it says that it cannot go on.
   */
  open(
    region: string,
    machine: SimulatedMachine,
    onFailed: (reason: unknown) => void,
  ): Promise<RegionUnderTest>;
  /**
   * The region's machine has just lost power: its disk keeps what was synced, and perhaps some of the rest.
   * After a failure of the disk it may be the process alone that ended.
   */
  crash(region: string): void;
  /** The region's disk, when it has one that can fail. */
  disk?(region: string): SimulatedDisk | undefined;
  /** Begins to split a range of the container, anyone; false when there are enough. `chance`: from 0 to 1. */
  split?(chance: number): Promise<boolean>;
  /** The same for a merge of two; false when no neighbours are at rest. */
  merge?(chance: number): Promise<boolean>;
  /** Changes which regions replicate with which. */
  relink?(topology: Topology['kind']): Promise<unknown>;
  /** How often a merge procedure was run for a loser with this value. */
  runsOver?(value: string): number;
  /** What else happened, and how often. */
  tally?(): ReadonlyMap<string, number>;
  /** The region, which has no power, loses what it can make anew from its logs. */
  loseStore?(region: string): void;
  store?(region: string): SimulatedStore;
  damageCheckpoints?(region: string, chance: number): void;
  /**
   * Copies what is safely on the region's disk; what it returns puts the copy in the place of the disk, once,
   * when the region has no power.
   */
  copyDisk?(region: string): () => void;
  /** The region, which has no power, gets an empty disk: its next life writes under another origin. */
  wipe(region: string): Promise<void>;
}

/** The first region of the account, which writes where only one does, makes way for another. */
export interface Succession {
  readonly atMs: number;
  readonly from: string;
  /** It was given up, with whatever it had not passed on. */
  readonly isForced: boolean;
}
