/**
 * The forms in which an item keeps the edits of patches, so that it can merge them with concurrent patches
 * that may still arrive. See pending-edit.ts for the rules.
 *
 * Patches merge if they began at the same write, their `base`; they are then a *lineage*. An edit that sets
 * or removes a path is kept as it is (`placed`). Increments of one number are summed in a `Counter`. An
 * upsert that found no item also leaves the *initial value* that it started from. Concurrent upserts each
 * create an incarnation of the item, and a lineage may keep the edits of each apart, as a `part`.
 */

import type { Json, JsonObject } from '../base/index.ts';
import type { Dot, VersionVector } from '../causality/index.ts';
import type { INITIAL_VALUE, TailPart } from '../resource/index.ts';
import type { Incarnation } from './operation.ts';

/** A number that patches have incremented. */
export interface Counter {
  readonly path: readonly string[];
  /** Its exact value, including the value before the first increment: see `exactSum`. */
  readonly terms: readonly number[];
  /** Each origin's last increment, unless that is done (see `withoutDone`). */
  readonly increments: readonly Dot[];
  /** Missing objects along the path are created. */
  readonly makesParents?: true;
  /** Set while the lineage is in parts. `terms` then holds the increments of this part alone. */
  readonly part?: Incarnation;
}

/** A counter on a number of the base. */
export interface CountEdit extends Counter {
  readonly kind: 'count';
  readonly base: Dot;
}

/** A path that a patch set or removed. */
export interface PlacedEdit {
  readonly kind: 'placed';
  readonly base: Dot;
  readonly path: readonly string[];
  /** The value that was set; undefined for a removal. */
  readonly value: Json | undefined;
  /** Set if the edit appended to an array; see appends.ts. */
  readonly tail?: readonly TailPart[];
  /** The counters of later increments to numbers inside this value, sorted by path. */
  readonly counters: readonly Counter[];
  readonly dot: Dot;
  /** The edit's index within its patch. */
  readonly index: number;
  readonly context: VersionVector;
  readonly priority: number | bigint | undefined;
  readonly time: number;
  readonly makesParents?: true;
  /** Set while the lineage is in parts; see lineage-parts.ts. */
  readonly part?: Incarnation;
}

export type PendingEdit = PlacedEdit | CountEdit | PendingInitialValue | DeletedInitialValue;

/**
 * The winning initial value of a lineage, or that of one part. While it is pending, so are the lineage's
 * edits.
 */
export interface PendingInitialValue {
  readonly kind: typeof INITIAL_VALUE;
  readonly base: Dot;
  readonly path: readonly [];
  readonly value: JsonObject;
  readonly uniqueKey: string | undefined;
  readonly dot: Dot;
  readonly time: number;
  readonly part?: Incarnation;
  /** With `part`: the `_rid` and `_self` of that incarnation, which may outlast all of its own bodies. */
  readonly links?: ItemLinks;
  /** See `withLiveCreates`. It is derived, and not stored. */
  readonly isLive?: boolean;
  /** The rank of a create; see ranked-creates.ts. */
  readonly priority?: number | bigint | undefined;
}

export interface ItemLinks {
  readonly rid: string;
  readonly self: string;
}

/**
 * The marker that a deleted part leaves while its tombstone stays. It tells which bodies include that part.
 */
export interface DeletedInitialValue {
  readonly kind: 'deleted';
  readonly base: Dot;
  readonly path: readonly [];
  readonly dot: Dot;
  readonly part: Incarnation;
  /** The concurrent deletes that ended it, sorted by dot. Not all of them need have named it. */
  readonly by: readonly Dot[];
}
