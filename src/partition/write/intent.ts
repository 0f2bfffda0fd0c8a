/**
 * An *intent* is what the engine decides to do with an item: put it or delete it. The partition stamps the
 * intent, and turns it into an operation of the merge module (see put-operation.ts).
 */

import type { Origin } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { PathEdit, UpdateProgram } from '../../resource/index.ts';

/** The identity that a write gets in the log. It is passed to the function that renders the item's text. */
export interface Stamp {
  readonly origin: Origin;
  readonly n: number;
  readonly time: number;
  readonly incarnation: Incarnation;
  /** The partition family of the write. Item numbers are unique only within it. */
  readonly partition: PartitionNumber;
}

/**
 * A write is conditional if it had a `condition` (a filter beyond the key, or an etag), or is part of a
 * client's `transaction`. Either holds only in the region that checks it.
 */
export type Guard = 'condition' | 'transaction';

export interface PutIntent {
  readonly kind: 'put';
  readonly guard?: Guard | undefined;
  /** The complete item as JSON text. It may overwrite `earlier`, its own result for another stamp. */
  readonly render: (stamp: Stamp, earlier?: Uint8Array) => Buffer;
  /** See merge's Put. */
  readonly priority: number | bigint | undefined;
  /** See merge's Put. */
  readonly ttl?: number | undefined;
  /** See merge's Put. */
  readonly keeps?: true | undefined;
  /** See merge's Put. */
  readonly contestsDeletes?: true | undefined;
  /** See merge's Put. */
  readonly isUnindexed?: true | undefined;
  /** See merge's Put. */
  readonly isUpdate?: true | undefined;
  /** See merge's Put. */
  readonly isIdle?: true | undefined;
  /** An upsert of the whole item, which may replace an older item that a unique key hides. */
  readonly replacesHidden?: true | undefined;
  /** Restores an item that a unique key hid, with the texts of its `PreviousValues`. */
  readonly previousValues?: readonly string[] | undefined;
  /** For a patch: its edits to the item that the decision saw. Absent for a full write. */
  readonly edits?: readonly PathEdit[] | undefined;
  /**
   * The patch as a program for replay. If the container replays updates, it is logged in place of `edits`.
   */
  readonly update?: UpdateIntent | undefined;
}

export interface UpdateIntent {
  readonly program: UpdateProgram;
  /** The unique key that the update searched by; see merge's UpdateRole and Acquisition. */
  readonly uniqueKey?: string | undefined;
  /** See merge's UpdateRole: the write number of the update that this one cancels. */
  readonly cancels?: number | undefined;
  /** Logs the item as a compaction of its history. The program is then empty. */
  readonly isCompaction?: true | undefined;
}

/** With `isExpiry`, a concurrent write of another region survives: see merge's Expiry. */
export interface DeleteIntent {
  readonly kind: 'delete';
  readonly guard?: Guard | undefined;
  readonly isExpiry?: boolean | undefined;
}

/** What a write decides to do with the item that it saw. */
export type Intent = PutIntent | DeleteIntent;

export interface WriteOutcome {
  readonly lsn: Lsn;
  /** The write itself; undefined for a delete. Readers may see another sibling if conflicts stand. */
  readonly put: StoredPut | undefined;
}

/** Accompanies the writes of a request that one region decides, to the step that logs them. */
export interface Decision {
  /** The entries are marked as decided, so a takeover cancels them unless a majority has them. */
  readonly isMarked: boolean;
  /** Throws unless this region still decides the request. */
  readonly admit?: (() => void) | undefined;
  /** Set by the partition when it has made an entry for the request. */
  hasEntry?: true;
  /** For a prepared part: the generation of fences under which the region prepared it. */
  readonly generation?: number | undefined;
}
