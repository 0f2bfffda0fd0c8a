/**
 * The types of an item's merge state. The terms:
 *
 * - A *dot* (origin, counter) names one write. A write has *seen* or *observed* another if its origin had
 *   applied that one before. Two writes of which neither has seen the other are *concurrent*.
 * - A *put* writes the item: a *full write* gives only the new body, and a *patch* also lists its edits by
 *   path.
 * - An *incarnation* is one life of the item, from a create to a delete.
 * - A patch's *merge base* is the write at which the patching began. All patches with one base are a
 * *lineage*, and
 *   merge with each other. Its *lineage heads* are the patches that no other patch of it has seen.
 * - A write is *stable* once every write that can still arrive has seen it.
 *
 * For example, after a create W, region A patches /x and region B concurrently patches /y. Both patches have
 * the base W and are heads of its lineage, so the item shows both edits.
 */
import type { Dot, VersionVector } from '../causality/index.ts';
import type { PendingEdit } from './edit-kinds.ts';
import type { Incarnation, Loser, Put } from './operation.ts';

/**
 * The CRDT state of one item: the minimum, from all regions' writes, that determines the visible version.
 *
 * Comparing each incoming write with the current winner would diverge: causal order and priority order form
 * cycles, so the result would depend on arrival order. Like a multi-value register, the state therefore keeps
 * every causally maximal put (a sibling: no known operation follows it), and the winner is a function of that
 * set. Deleted incarnations remain as tombstones, because a concurrent put may still arrive and must not
 * resurrect them.
 *
 * Requires causal delivery: the caller applies each operation exactly once, after its causal context and all
 * earlier operations of its origin. No incoming operation can then precede a sibling, so siblings need not
 * store their contexts: only the incoming operation's context is consulted.
 */
export interface Register {
  /** The causally maximal puts of live incarnations, winner first (see `sorted`). */
  readonly siblings: readonly StoredPut[];
  /** Sorted by incarnation, ascending. No sibling has such an incarnation, but see lineage-parts.ts. */
  readonly tombstones: readonly Tombstone[];
  /** Patch edits that may still have to be merged with a concurrent patch; undefined if empty. */
  readonly pending?: readonly PendingEdit[] | undefined;
  /**
   * Full writes that are no longer siblings and that no other full write has observed, sorted by dot;
   * undefined if empty. A patch that had not observed one of them merges with no other patch.
   */
  readonly wholes?: readonly Dot[] | undefined;
  /** Lineage heads that can no longer win, sorted by dot; undefined if empty. See apply-write.ts. */
  readonly withdrawn?: readonly WithdrawnHead[] | undefined;
  /** Lineages with conflicting patches, sorted by base; undefined if empty. */
  readonly contested?: readonly ContestedLineage[] | undefined;
  /** Unresolved conflicts whose losing writes have since been superseded; undefined if empty. */
  readonly conflicts?: readonly Loser[] | undefined;
  /**
   * The causally maximal puts of deleted incarnations, kept for conflict resolution. Sorted by dot; undefined
   * if empty.
   */
  readonly buried?: readonly Loser[] | undefined;
  /** Resolved conflicts; undefined if empty. */
  readonly settled?: readonly Settlement[] | undefined;
  /** Conflicts marked for manual resolution, with the operations that marked them; undefined if empty. */
  readonly referred?: readonly Referral[] | undefined;
}

/** An applied put. Its causal context is dropped, since only a patch still needs one. */
export interface StoredPut
  extends Omit<Put, 'kind' | 'context' | 'patch' | 'losers' | 'update' | 'overwrite'> {
  readonly patch?: StoredPatch | undefined;
}

/** The metadata stored for a patch, in addition to its pending edits. */
export interface StoredPatch {
  /** The base of the patch's lineage. A patch outside any lineage has its own dot here and never merges. */
  readonly base: Dot;
  /** The patch's causal context; undefined once no concurrent operation can arrive. */
  readonly context: VersionVector | undefined;
  /** The concurrent patches merged into the body, sorted by dot; undefined for the body of a single write. */
  readonly merged: readonly Dot[] | undefined;
}

/** A superseded or settled patch that no other patch of its lineage has observed. */
export interface WithdrawnHead {
  readonly put: StoredPut;
  /** Each origin's first operation that superseded or settled the patch, sorted by origin. */
  readonly by: readonly Dot[];
}

/** A lineage in which two patches edited the same path, which requires conflict resolution. */
export interface ContestedLineage {
  readonly base: Dot;
  readonly incarnation: Incarnation;
  /** Sorted by dot. Once the heads are stable, no more patches with this base can arrive. */
  readonly heads: readonly Dot[];
}

/** Records a resolved conflict. Kept until every `settle` that named the conflict is stable. */
export interface Settlement {
  readonly conflict: Dot;
  /** Sorted by dot. */
  readonly settles: readonly Dot[];
}

/**
 * Records that a conflict needs manual resolution. Kept until the referral is stable, and for as long as the
 * write exists, whether or not that write is currently a conflict.
 */
export interface Referral {
  readonly conflict: Dot;
  /** Sorted by dot. */
  readonly refers: readonly Dot[];
}

/** An incarnation that was deleted. */
export interface Tombstone {
  readonly incarnation: Incarnation;
  /** Every delete of the incarnation, sorted by dot. The tombstone is collectible once they are stable. */
  readonly deletes: readonly Dot[];
}
