/**
 * A change stream must get every write to a MongoDB collection before its rename or drop. So each region
 * reports the last write that it took under the former name, and a dropped collection goes on replicating for
 * a while in a hidden database.
 *
 * A region takes that version vector in the step in which it learns of the change, and from then on refuses
 * requests that had found the collection by the former name. The directory also remembers the names and last
 * writes of recently deleted collections, so a resumed stream can tell whether it has missed a write.
 * Containers of the other APIs are deleted at once, unless a backup policy keeps them (restore-window.ts).
 *
 * Rejected:
 * - Reading ahead just before the drop: it serves only the open streams of the dropping region.
 * - Waiting for all regions before a drop: one that is down would block it.
 * - Ordering by time: a region's last write under the old name can be later than another's first under the
 *   new one.
 */
import { type Origin, VersionVector } from '../causality/index.ts';
import { databaseRid, RID_NUMBER_MAX } from '../resource/index.ts';
import { clusterVersionOf } from './cluster-version.ts';
import type { AccountState, FormerName, PartitionRecord } from './state.ts';

/** Users cannot create an id that contains '#'. A dropped container's id in this database is its rid. */
export const DROPPED_DATABASE = { id: '#dropped', rid: databaseRid(RID_NUMBER_MAX - 1) } as const;
/** How long a dropped container is kept after the last report, or the last request of a stream. */
export const DROPPED_KEEP_MS = 60_000;
/** The longest that a container is kept after its drop, and that a stream waits for a region's writes. */
export const DROPPED_KEEP_MS_MAX = 5 * 60_000;

/** Whether the ids name the partition, or one that it was split from. */
export function isAmong(ids: readonly string[] | undefined, { id, parents }: PartitionRecord): boolean {
  return ids?.some((one) => one === id || parents.includes(one)) === true;
}

/** Whether the region has yet to report its last write to the partition. Each shard reports its own. */
export function owesReport(name: FormerName, origin: Origin, partition: PartitionRecord): boolean {
  const { awaited, reported, unwritten } = name;
  return (
    awaited.includes(origin) &&
    !isAmong(reported?.[origin], partition) &&
    !isAmong(unwritten?.[origin], partition)
  );
}

/** The writes that a partition got under the name, as far as they are reported. */
export function writesUnder(
  { writes }: FormerName,
  { id, parents }: Pick<PartitionRecord, 'id' | 'parents'>,
): VersionVector {
  const vector = new VersionVector();
  for (const one of [id, ...parents]) vector.join(new VersionVector(writes[one] ?? []));
  return vector;
}

/** Whether a dropped MongoDB view is kept too. An older node would take its name for that of a collection. */
export function keepsDroppedViews(state: AccountState): boolean {
  return clusterVersionOf(state) >= 4;
}
