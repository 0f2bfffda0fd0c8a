/**
 * The operations on an item, as the log holds them and regions exchange them.
 *
 * The region that makes a write is its *origin*. Each write has a *dot*, the origin's id and a counter, that
 * identifies it, and a causal context that names the writes which its origin had seen. Two writes are
 * *concurrent* if neither had seen the other. A write is *stable* once every region has it.
 *
 * A `Put` always carries the whole resulting item, and is one of three kinds:
 * - A *full write* is a create or a replace. Of two concurrent ones, one wins and the other is a *loser*.
 * - A `Patch` also lists the paths that it changed, so that concurrent patches can be combined.
 * - An `Update` also has its operators, so that regions can *replay* concurrent updates in one order.
 *
 * `Delete` and `Expiry` remove an item. `Settle` and `Refer` record what became of a loser.
 */

import type { Dot, HybridTime, VersionVector } from '../causality/index.ts';
import type { PathEdit, UpdateProgram } from '../resource/index.ts';

/**
 * The item number: it identifies an item from its create to its delete, uniquely within its partition in all
 * regions. A create assigns a new number, and a replace keeps it. It is also the low half of the item's
 * resource id, and increases in insertion order.
 */
export type Incarnation = number;

/** What decides whether a takeover cancels a write; see fence.ts. */
export interface TermMark {
  /** The reply to the write waits for a majority of the write regions. */
  readonly isDecided?: true | undefined;
  /** The generation of the fences that the origin knew. Set in a decided write, and after a takeover. */
  readonly generation?: number | undefined;
}

interface Operation extends TermMark {
  readonly dot: Dot;
  /**
   * The causal context: the origin's version vector at the time of the write. Includes the origin's earlier
   * writes, but not this one.
   */
  readonly context: VersionVector;
  readonly time: HybridTime;
  /** The write depended on what its origin saw of the item. Regions count races by it; no merge reads it. */
  readonly isConditional?: true | undefined;
}

/** A create (new incarnation), or a replace or partial update (existing incarnation). */
export interface Put extends Operation {
  readonly kind: 'put';
  readonly incarnation: Incarnation;
  /**
   * The number at the container's conflict resolution path; undefined when it holds none, or the path is
   * `/_ts`.
   */
  readonly priority: number | bigint | undefined;
  /** The item's own time to live in seconds, -1 for never; undefined when it has none. */
  readonly ttl?: number | undefined;
  /** Set for an update that regions merge by path. A full write has neither this nor `update`. */
  readonly patch?: Patch | undefined;
  /** Set for an update that regions merge by replay. */
  readonly update?: Update | undefined;
  /** Set for a full write whose origin still kept updates of the item for replay. */
  readonly overwrite?: Overwrite | undefined;
  /** Keep this write as a conflict if it loses: its container has no automatic resolution rule. */
  readonly keeps?: true | undefined;
  /** Keep this write as a conflict if it loses to a concurrent delete, so that resolution can restore it. */
  readonly contestsDeletes?: true | undefined;
  /** Excludes this version of the item from indexes; queries skip it. */
  readonly isUnindexed?: true | undefined;
  /** The body keeps the `_etag` and `_ts` of an earlier write; see replay/idle.ts. */
  readonly isIdle?: true | undefined;
  /** A full write that change streams report as an update. Only the log keeps it; no merge reads it. */
  readonly isUpdate?: true | undefined;
  /** Set for an update that no other region could meet, and that is logged whole: see `Update.assigned`. */
  readonly assigned?: readonly (readonly string[])[] | undefined;
  /** A patch that change streams report as a replacement. Only the log keeps it; no merge reads it. */
  readonly isReplacement?: true | undefined;
  /** Set where the container has unique keys and several regions; see acquisition.ts. */
  readonly acquisition?: Acquisition | undefined;
  /** The losers that the origin had seen and that this write supersedes; see conflict.ts. */
  readonly losers?: readonly Loser[] | undefined;
  /** The complete item as JSON text, as visible at the origin after the write. */
  readonly body: Uint8Array;
}

/** The write that gave an item its present unique values. Later writes that keep the values copy this. */
export interface Acquisition {
  readonly dot: Dot;
  readonly context: VersionVector;
  /** Always later than the time of the item's previous acquisition. */
  readonly time: HybridTime;
  readonly isInsert: boolean;
  /** Since cluster version 3, under every policy but `Custom`. */
  readonly race?: {
    /** What the item goes back to if it loses a value, newest first. */
    readonly previous: readonly PreviousValues[];
    /** The acquisitions of the rivals that were hidden when the origin wrote. */
    readonly beaten: readonly Dot[];
    /** An update does not beat an insert: the container's policy ranks both alike. */
    readonly ranksByPolicy: boolean;
    /** Since cluster version 4: one region has decided the write, so it beats a concurrent local one. */
    readonly isDecided?: boolean | undefined;
    /** For an update of a new item: the unique key that it searched by. Later writes do not copy it. */
    readonly searchedKey?: string | undefined;
  };
}

/** An item's unique values before the write `by`; see previous-values.ts. */
export interface PreviousValues {
  readonly by: Dot;
  readonly text: string;
}

/** A write that lost to a concurrent write and is kept for conflict resolution. */
export interface Loser {
  readonly dot: Dot;
  readonly time: HybridTime;
  readonly incarnation: Incarnation;
  /** Whether its incarnation differs from the winner's: two concurrent creates of one item. */
  readonly isCreate: boolean;
  /** Whether a merge procedure failed to resolve the conflict, leaving it to manual resolution; see Refer. */
  readonly isReferred?: true | undefined;
  /** Whether it lost against a delete. */
  readonly isTombstone?: true | undefined;
  /**
   * The kind of the write, if a failover or a takeover cancelled (*fenced*) it. The body of a delete holds
   * only the item's id.
   */
  readonly fenced?: 'put' | 'delete' | undefined;
  readonly body: Uint8Array;
}

/** The edits of a partial update, recorded so that concurrent patches can be merged. */
export interface Patch {
  /** The write that the patched item descends from. Only patches with the same base merge. */
  readonly base: Dot;
  /** In the order in which they were applied. */
  readonly edits: readonly PathEdit[];
}

/**
 * What other regions need to run an update again; see replay/history.ts. Regions keep an update until it is
 * stable, since a concurrent one may be ordered before it. To keep that list short, an origin's consecutive
 * updates of the same shape, such as increments, form one *update run*.
 */
export interface Update {
  readonly program: UpdateProgram;
  /** Orders the item's updates: the write's time, or more if the origin had seen a later time on the item. */
  readonly turn: HybridTime;
  /** For each path of each instruction, the hash of the value that the origin found. Empty if unknown. */
  readonly foundHashes: readonly number[];
  /** The paths that change streams report. Only the log keeps them. */
  readonly assigned: readonly (readonly string[])[];
  readonly role: UpdateRole;
}

export type UpdateRole =
  | { readonly kind: 'plain' }
  /** An upsert that found no item. `uniqueKey` names the key that it searched by, if it generated the id. */
  | { readonly kind: 'creation'; readonly uniqueKey: string | undefined }
  /**
   * Joins the run that its origin began with its write number `first`, which may be this write. With
   * `isInTrail`, the run keeps this update's turn and amounts.
   */
  | { readonly kind: 'run'; readonly first: number; readonly isInTrail: boolean }
  /** Closes the runs that it has seen. Replay can start from its body. */
  | { readonly kind: 'checkpoint' }
  /** Cancels an earlier update of its origin. */
  | { readonly kind: 'cancellation'; readonly target: number };

/**
 * What a full write records about its origin's unstable updates, so that concurrent ones can apply on top.
 */
export interface Overwrite {
  /** What this write and the unstable full writes before it changed. Undefined for a create. */
  readonly changes: readonly PathChange[] | undefined;
  /** The prefix of each run that the origin had, and that the body therefore includes. */
  readonly runs: readonly RunPrefix[];
  /** The unstable updates that the body includes. Entries of cluster version 2 lack them. */
  readonly included: readonly IncludedUpdate[] | undefined;
  /** The origin kept too many updates, and all regions drop those that it had seen. */
  readonly isCompaction: boolean;
}

export interface PathChange {
  readonly path: readonly string[];
  readonly by: Dot;
}

/**
 * An origin's last update of a path that assigned it, may have moved its elements, or did neither. The empty
 * path stands for its last create or replace, which only compaction.ts reads.
 */
export interface IncludedUpdate extends PathChange {
  readonly turn: HybridTime;
  readonly kind: 'assignment' | 'move' | 'other';
}

export interface RunPrefix {
  readonly first: Dot;
  /** The sum so far of each instruction; empty text for those that do not add. */
  readonly amounts: readonly string[];
}

/** Deletes the incarnations that its origin had observed. */
export interface Delete extends Operation {
  readonly kind: 'delete';
  readonly incarnations: readonly Incarnation[];
  /** See `Put.losers`. */
  readonly losers?: readonly Loser[] | undefined;
}

/** Marks conflicts as resolved: the losing writes stop being conflicts and can no longer win. */
export interface Settle extends Operation {
  readonly kind: 'settle';
  /** The losing writes. */
  readonly conflicts: readonly Dot[];
}

/** Marks conflicts for manual resolution: they stay unresolved and appear in the conflicts feed. */
export interface Refer extends Operation {
  readonly kind: 'refer';
  /** The losing writes. */
  readonly conflicts: readonly Dot[];
}

/**
 * A TTL expiry: removes the expired versions that its origin had observed. It ends no incarnation, so any
 * concurrent write survives.
 */
export interface Expiry extends Operation {
  readonly kind: 'expire';
  /** Regions keep the item until the expiry is stable, because replay may need it for a concurrent update. */
  readonly isRevocable?: true | undefined;
  /** See `Put.losers`. */
  readonly losers?: readonly Loser[] | undefined;
}

export type ItemOperation = Put | Delete | Expiry | Settle | Refer;

/** @internal */
export type PatchPut = Put & { readonly patch: Patch };
