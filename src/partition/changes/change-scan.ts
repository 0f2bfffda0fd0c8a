/**
 * What a partition's log has that somebody was not told of yet.
 *
 * A reader's place is the set of writes that it has been told of, as a version vector, so it means the same
 * in every region, and any region's log can be read on from it. See decision 110.
 */

import { StepCounter } from '../../base/index.ts';
import type { HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { LogBase } from '../checkpoint/partition-history.ts';
import { type EntryHead, peekEntry } from '../codec/entry.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import { readRetained } from './write-search.ts';

export interface ChangesRequest {
  /** What the reader was told of, all of it applied here. Grows by what is read. */
  readonly seen: VersionVector;
  /** Everything up to here in this region's log is in `seen`; 0 when nobody knows better. */
  readonly knownLsn: Lsn;
  /** Only changes of these keys are shown. */
  readonly range: EpkRange;
  /** Reads the previous text of every version, not only of a delete. */
  readonly withPrevious?: boolean;
  /** Writes that were made before are passed by; 0 for none. */
  readonly since: HybridTime;
  /** A page has more when a transaction would be torn otherwise. */
  readonly itemCountMax: number;
  readonly bytesMax: number;
  /** Lets others have their turn. */
  readonly turn: () => Promise<void>;
  /** Whether it is time to answer, with whatever there is. */
  readonly isOverdue: () => boolean;
}

/** What becomes of entries that are new to the reader. */
export interface ChangeScan {
  readonly isFull: boolean;
  /** The last entry of the log that what was looked at rests on; 0 for none. */
  readonly basedOn: Lsn;
  /** Handles the writes of `base` that the reader has not seen. False when the page ends before they do. */
  takeTrimmed(base: LogBase): Promise<boolean>;
  /** `seen` has the entry already. How many items were looked at. */
  take(bytes: Uint8Array, head: EntryHead, lsn: Lsn): number;
}

export interface Scanned {
  /** How far the log was read: everything up to here is in `seen` now. */
  readonly lsn: Lsn;
  /** Whether nothing more had changed by then. */
  readonly isAll: boolean;
}

/** Bytes of the log that are read at once. */
const READ_BYTES = 128 << 10;
/** Pieces of work between two looks at whether others wait: an entry passed by is one. */
const WORK_AT_ONCE = 256;
const WORK_OF_ITEM = 8;

/** Hands over what is new, in the order of the log; by the end all that it rests on is durable here. */
export async function scanChanges(
  partition: PartitionReader,
  request: ChangesRequest,
  scan: ChangeScan,
): Promise<Scanned> {
  const { seen, turn, isOverdue } = request;
  const pace = new StepCounter(WORK_AT_ONCE);
  const { base } = partition.history;
  if (!seen.coversAll(base.vector) && !(await scan.takeTrimmed(base))) {
    await partition.settled(scan.basedOn);
    return { lsn: 0, isAll: false };
  }
  let lsn = Math.max(request.knownLsn, partition.coveredLsn(seen));
  let tail = partition.durableLsn;
  for (let isLast = false; ; isLast = true) {
    while (lsn < tail && !scan.isFull && !isOverdue()) {
      const entries = await readRetained(partition, lsn + 1, READ_BYTES);
      // The log was trimmed meanwhile, or is being dropped.
      if (entries.length === 0) break;
      for (const bytes of entries) {
        if (lsn === tail || scan.isFull) break;
        lsn += 1;
        pace.add();
        const head = peekEntry(bytes);
        const { dot } = head;
        if (!seen.covers(dot)) {
          seen.advance(dot.origin, dot.n);
          pace.add(WORK_OF_ITEM * scan.take(bytes, head, lsn));
        }
        if (pace.isDue()) await turn();
      }
    }
    // An item may have been left for later because of a write that a crash could still take back.
    await partition.settled(scan.basedOn);
    const isAll = lsn === tail && scan.basedOn <= tail;
    if (isAll || isLast || lsn < tail || scan.isFull || isOverdue()) return { lsn, isAll };
    // One more round, for what was left for later and no further: busy writers are never caught up with.
    tail = Math.min(scan.basedOn, partition.durableLsn);
  }
}
