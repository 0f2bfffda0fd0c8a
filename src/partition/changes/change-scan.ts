/**
 * Scans a partition's log for the entries that a change feed reader has not seen.
 *
 * A reader's position is the version vector of the writes that it has received. It means the same in every
 * region, so the reader can continue from any region's log. See decision 110.
 */

import { StepCounter } from '../../base/index.ts';
import type { HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { type EntryHead, peekEntry } from '../codec/entry.ts';
import type { LogBase } from '../history/partition-history.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { readRetained } from './write-search.ts';

export interface ChangesRequest {
  /** The writes that the reader has received, all of them applied here. The scan advances it in place. */
  readonly seen: VersionVector;
  /** An LSN of this region's log up to which `seen` covers every entry; 0 if none is known. */
  readonly knownLsn: Lsn;
  /** Only changes to keys in this range are reported. */
  readonly range: EpkRange;
  /** Reads the previous text of every version, not only of a delete. */
  readonly withPrevious?: boolean;
  /** Writes older than this are skipped; 0 skips none. */
  readonly since: HybridTime;
  /** The scan ends before the first unseen entry with a later time. */
  readonly until?: HybridTime | undefined;
  /** A page exceeds this limit rather than split a transaction. */
  readonly itemCountMax: number;
  readonly bytesMax: number;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  /** Whether the page must be returned now, even if it is not full. */
  readonly isOverdue: () => boolean;
}

/** Turns the entries that are new to the reader into a page. Each mode of the feed has one implementation. */
export interface ChangeScan {
  readonly isFull: boolean;
  /** The highest LSN on which the items read so far depend; 0 for none. */
  readonly basedOn: Lsn;
  /** Handles the writes of `base` that the reader has not seen. False when the page ends before they do. */
  takeTrimmed(base: LogBase): Promise<boolean>;
  /** Handles an entry that has just been added to `seen`. Returns how many items it examined. */
  take(bytes: Uint8Array, head: EntryHead, lsn: Lsn): number;
}

export interface Scanned {
  /** How far the log was read: everything up to here is in `seen` now. */
  readonly lsn: Lsn;
  /** Whether the reader has caught up with all changes. */
  readonly isAll: boolean;
  /** Set if the scan has ended at `ChangesRequest.until`. */
  readonly isAtUntil?: true;
}

/** Bytes of the log that are read at once. */
const READ_BYTES = 128 << 10;
/** Units of work between two chances to yield. Each entry that is passed counts as one. */
const WORK_AT_ONCE = 256;
const WORK_OF_ITEM = 8;

/**
 * Passes the unseen entries to `scan` in log order. Resolves once all that the page depends on is durable.
 */
export async function scanChanges(
  partition: PartitionReader,
  request: ChangesRequest,
  scan: ChangeScan,
): Promise<Scanned> {
  const { seen, turn, isOverdue, until = Number.POSITIVE_INFINITY } = request;
  const pace = new StepCounter(WORK_AT_ONCE);
  const { base } = partition.history;
  if (!seen.coversAll(base.vector) && !(await scan.takeTrimmed(base))) {
    await partition.settled(scan.basedOn);
    return { lsn: 0, isAll: false };
  }
  let lsn = Math.max(request.knownLsn, partition.coveredLsn(seen));
  let tail = partition.durable.lsn;
  for (let isLast = false; ; isLast = true) {
    while (lsn < tail && !scan.isFull && !isOverdue()) {
      const entries = await readRetained(partition, lsn + 1, READ_BYTES);
      // The log was trimmed meanwhile, or is being dropped.
      if (entries.length === 0) break;
      for (const bytes of entries) {
        if (lsn === tail || scan.isFull) break;
        const head = peekEntry(bytes);
        const { dot } = head;
        if (head.time > until && !seen.covers(dot)) {
          await partition.settled(scan.basedOn);
          return { lsn, isAll: false, isAtUntil: true };
        }
        lsn += 1;
        pace.add();
        if (!seen.covers(dot)) {
          if (partition.applied.isUnfinished) await partition.applied.unfinished;
          seen.advance(dot.origin, dot.n);
          pace.add(WORK_OF_ITEM * scan.take(bytes, head, lsn));
        }
        if (pace.isDue()) await turn();
      }
    }
    // An item may have been deferred because of a write that a crash could still undo.
    await partition.settled(scan.basedOn);
    const isAll = lsn === tail && scan.basedOn <= tail;
    if (isAll || isLast || lsn < tail || scan.isFull || isOverdue()) return { lsn, isAll };
    // One more round for the deferred items, and no further: a scan would never catch up with busy writers.
    tail = Math.min(scan.basedOn, partition.durable.lsn);
  }
}
