import type { Dot, HybridTime, VersionVector } from '../causality/index.ts';
import type { PathEdit } from '../resource/index.ts';

/**
 * Identifies one life of an item, uniquely within its partition set: a create assigns a new number, a replace
 * keeps it. It is also the low half of the item's resource id, and increases in insertion order.
 */
export type Incarnation = number;

interface Operation {
  readonly dot: Dot;
  /**
   * The causal context: the origin's version vector at the time of the write. Includes the origin's earlier
   * writes, but not this one.
   */
  readonly context: VersionVector;
  readonly time: HybridTime;
}

/** A create (new incarnation) or a replace (existing incarnation). Both carry the full body. */
export interface Put extends Operation {
  readonly kind: 'put';
  readonly incarnation: Incarnation;
  /**
   * The number at the container's conflict resolution path; undefined when it holds none, or the path is
   * `/_ts`.
   */
  readonly priority: number | undefined;
  /** The item's own time to live in seconds, -1 for never; undefined when it has none. */
  readonly ttl?: number | undefined;
  /** Set for a partial update; undefined for a full write. */
  readonly patch?: Patch | undefined;
  /** Keep this write as a conflict if it loses: its container has no automatic resolution rule. */
  readonly keeps?: true | undefined;
  /** Keep this write as a conflict if it loses to a concurrent delete, so that resolution can restore it. */
  readonly contestsDeletes?: true | undefined;
  /** Excludes this version of the item from indexes; queries skip it. */
  readonly isUnindexed?: true | undefined;
  /** A full write that change streams report as an update. Only the log keeps it; no merge reads it. */
  readonly isUpdate?: true | undefined;
  /** The losers that the origin had seen and that this write supersedes; see conflict.ts. */
  readonly losers?: readonly Loser[] | undefined;
  /** The complete item as JSON text, as visible at the origin after the write. */
  readonly body: Uint8Array;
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
  /** The kind of the write, if a fence cancelled it. The body of a delete holds only the item's id. */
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
  /** See `Put.losers`. */
  readonly losers?: readonly Loser[] | undefined;
}

export type ItemOperation = Put | Delete | Expiry | Settle | Refer;
