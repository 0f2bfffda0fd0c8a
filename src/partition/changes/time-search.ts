import { type Dot, type HybridTime, VersionVector } from '../../causality/index.ts';
import { peekEntry } from '../codec/entry.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { latestTimeIn } from './change-index.ts';
import { lsnOf, readRetained } from './write-search.ts';

/** The bisection stops when this many entries or fewer remain. */
const NEAR = 512;

/**
 * A vector of writes that were all made before `time`, with as many of them as are cheap to find. A write can
 * have a later time than writes that depend on it, because regions do not follow a clock that is far ahead.
 * Only the times of a single origin always rise, so the last write of each origin is checked.
 */
export async function writesBefore(partition: PartitionReader, time: HybridTime): Promise<VersionVector> {
  const certain = await checkpointedBefore(partition, time);
  const likely = await bisectLog(partition, time);
  for (const [origin, n] of likely.entries()) {
    if (n > certain.get(origin) && !(await isBefore(partition, { origin, n }, time))) return certain;
  }
  likely.join(certain);
  return likely;
}

/** The time of the latest write in the newest sound checkpoint, whatever its clock; 0 if there is none. */
export async function latestCheckpointedTime({ history }: PartitionReader): Promise<HybridTime> {
  for (const checkpoint of history.checkpoints().reverse()) {
    try {
      return await latestTimeIn(checkpoint);
    } catch (error) {
      await history.catalog?.discard(checkpoint, error);
    }
  }
  return 0;
}

async function checkpointedBefore({ history }: PartitionReader, time: HybridTime): Promise<VersionVector> {
  for (const checkpoint of history.checkpoints().reverse()) {
    const { position } = checkpoint;
    try {
      if (position.time < time && (await latestTimeIn(checkpoint)) < time) return position.vector.clone();
    } catch (error) {
      await history.catalog?.discard(checkpoint, error);
    }
  }
  return new VersionVector();
}

/** Some entries from before `time`, with all that they depend on. */
async function bisectLog(partition: PartitionReader, time: HybridTime): Promise<VersionVector> {
  const seen = new VersionVector();
  let [low, high] = [partition.history.base.lsn, partition.durable.lsn];
  while (high - low > NEAR) {
    const middle = Math.floor((low + high) / 2);
    const [bytes] = await readRetained(partition, middle, 1);
    if (bytes === undefined) break;
    const head = peekEntry(bytes);
    if (head.time < time) {
      seen.join(head.context);
      seen.advance(head.dot.origin, head.dot.n);
      low = middle;
    } else high = middle;
  }
  return seen;
}

/** False for a trimmed write, whose time is unknown. */
async function isBefore(partition: PartitionReader, dot: Dot, time: HybridTime): Promise<boolean> {
  const { base } = partition.history;
  const lsn = base.vector.covers(dot) ? undefined : await lsnOf(partition, dot, base.lsn + 1);
  const [bytes] = lsn === undefined ? [] : await readRetained(partition, lsn, 1);
  return bytes !== undefined && peekEntry(bytes).time < time;
}
