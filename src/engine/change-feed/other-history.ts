/**
 * Refuses a position that names writes which this account does not have. When an older copy of the data
 * directory is put back, new writes get the dots of the lost ones, and a reader would skip them as consumed.
 *
 * Once there are enough new writes, the counts no longer show that, but the writes' times do. A sealed token
 * has a time that none of its writes exceeds (`checkedMs`). An ETag that is a number has no room for it.
 * A write that is trimmed has no time, and passes.
 */
import { type Origin, unixMs, type VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  latestCheckpointedTime,
  lsnOf,
  type PartitionReader,
  peekEntry,
  readRetained,
} from '../../partition/index.ts';
import type { ChangePosition } from './change-position.ts';

/** A cache: a reader that has caught up polls with the same position. */
const lastFound = new WeakMap<PartitionReader, { writes: VersionVector; ms: number | undefined }>();

/** A cache of `openedMsOf`. */
const firstFound = new WeakMap<PartitionReader, number>();

/** A region has all of its own writes. @throws DatabaseError `BadRequest` */
export function demandOwnWrites(partition: PartitionReader, place: ChangePosition, own: Origin): void {
  const { demand, checkedMs } = place;
  // A client may have made up a plain LSN, or taken it from another range.
  if (checkedMs === undefined) return;
  if (demand.get(own) > partition.vector.get(own)) throw otherHistory();
}

/** For a partition that has reached the position. @throws DatabaseError `BadRequest` */
export async function demandSameHistory(partition: PartitionReader, place: ChangePosition): Promise<void> {
  const { demand, checkedMs } = place;
  if (checkedMs === undefined || unixMs(partition.applied.time) <= checkedMs) return;
  if (((await newestMsOf(partition, demand)) ?? 0) > checkedMs) throw otherHistory();
}

/** The `checkedMs` of a position in the partition as it is now. */
export async function checkedMsOf(partition: PartitionReader, nowMs: number): Promise<number> {
  const firstMs = firstFound.get(partition) ?? (await openedMsOf(partition));
  firstFound.set(partition, firstMs);
  const { time, untrustedTime } = partition.applied;
  return Math.ceil(Math.max(nowMs, firstMs, unixMs(time), unixMs(untrustedTime)));
}

/** No write from before the opening is later. A stored position ignores clocks that were far ahead. */
async function openedMsOf(partition: PartitionReader): Promise<number> {
  if (partition.applied.openedLsn === 0) return 0;
  const loggedMs = (await newestMsOf(partition, partition.vector.clone())) ?? 0;
  return Math.max(loggedMs, unixMs(await latestCheckpointedTime(partition)));
}

/** The time of the newest of the writes that the log still has. */
async function newestMsOf(partition: PartitionReader, writes: VersionVector): Promise<number | undefined> {
  const last = lastFound.get(partition);
  if (last?.writes.equals(writes)) return last.ms;
  const { base } = partition.history;
  let ms: number | undefined;
  for (const [origin, n] of writes.entries()) {
    if (base.vector.covers({ origin, n })) continue;
    const lsn = await lsnOf(partition, { origin, n }, base.lsn + 1);
    const [bytes] = lsn === undefined ? [] : await readRetained(partition, lsn, 1);
    if (bytes === undefined) return undefined;
    ms = Math.max(ms ?? 0, unixMs(peekEntry(bytes).time));
  }
  lastFound.set(partition, { writes: writes.clone(), ms });
  return ms;
}

function otherHistory(): DatabaseError {
  return new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: the etag names changes that this container does not have. An older copy ' +
      'of the data was put back, or the container was created again. Read the feed anew.',
  );
}
