/**
 * A merged range has several partitions, but a numeric ETag has one count for all. If a region forgets the
 * position behind that count, it must still tell whether the reader has missed versions that were trimmed
 * from the logs. A plain sum would not say that, since the reader may be far ahead in one partition and
 * behind in another. So the count includes only the writes that are older than every unread one.
 */
import type { Dot, HybridTime, VersionVector } from '../../causality/index.ts';
import { lsnOf, type PartitionReader, peekEntry, readRetained } from '../../partition/index.ts';
import type { ChangePosition } from './change-position.ts';

/** The position of a reader of all versions that has not caught up with a merged range. */
export interface Backlog {
  /**
   * How many writes are older than every unread one. A region that has forgotten the position can tell from
   * this count alone whether the reader has had all trimmed versions.
   */
  readonly count: number;
  /** Ordered by their oldest unread write. Reading in this order keeps `count` near the consumed writes. */
  readonly places: readonly ChangePosition[];
}

interface Reached {
  readonly partition: PartitionReader;
  readonly place: ChangePosition;
}

/** Later than any write. */
const NEVER = Number.MAX_SAFE_INTEGER;

export async function backlogOf(reached: readonly Reached[]): Promise<Backlog> {
  const timed = await Promise.all(reached.map(async (one) => ({ ...one, time: await oldestUnread(one) })));
  timed.sort((a, b) => a.time - b.time);
  const oldest = timed[0]?.time ?? NEVER;
  let count = 0;
  for (const { partition, place } of timed) count += await countBefore(partition, place.seen, oldest);
  return { count, places: timed.map(({ place }) => place) };
}

/** How many of `writes` are trimmed or older than `time`. Quick when few of them are newer. */
export async function countBefore(
  partition: PartitionReader,
  writes: VersionVector,
  time: HybridTime,
): Promise<number> {
  let count = 0;
  // The times of one origin's writes rise.
  for (const [origin, last] of writes.entries()) {
    let [low, high] = [0, Math.min(last, partition.vector.get(origin))];
    for (let stride = 1; low < high; stride *= 2) {
      const n = Math.max(high - stride + 1, Math.ceil((low + high) / 2));
      if ((await timeOf(partition, { origin, n })) < time) low = n;
      else high = n - 1;
    }
    count += low;
  }
  return count;
}

async function oldestUnread({ partition, place }: Reached): Promise<HybridTime> {
  let oldest = NEVER;
  for (const [origin, last] of partition.vector.clone().entries()) {
    const n = place.seen.get(origin) + 1;
    if (n <= last) oldest = Math.min(oldest, await timeOf(partition, { origin, n }));
  }
  return oldest;
}

/** -1 for a trimmed write. */
async function timeOf(partition: PartitionReader, dot: Dot): Promise<HybridTime> {
  const { base } = partition.history;
  const lsn = base.vector.covers(dot) ? undefined : await lsnOf(partition, dot, base.lsn + 1);
  const [bytes] = lsn === undefined ? [] : await readRetained(partition, lsn, 1);
  return bytes === undefined ? -1 : peekEntry(bytes).time;
}
