import type { Dot } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { peekEntry } from '../codec/entry.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import type { LsnRange } from './positions.ts';

type Searched = Pick<PartitionReader, 'read' | 'durableLsn' | 'vector' | 'positions'>;

/** Bytes of the log read at each place that is looked at, and at most when that tells nothing. */
const PROBE_BYTES = 4 << 10;
const PROBE_BYTES_MAX = 128 << 10;

/**
 * Where a write stands in the log of a partition; undefined when it is not there. Looked for by halves: every
 * entry of its origin, and every one by somebody who had seen it, tells on which side of it one is, and how
 * far off at least, since all writes between the two take a place. Where one region writes that is enough.
 * The write must not lie before `head`.
 */
export async function lsnOf(partition: Searched, dot: Dot, head: Lsn = 1): Promise<Lsn | undefined> {
  const { vector, positions, durableLsn: lsn } = partition;
  if (!vector.covers(dot)) return undefined;
  let stretch = positions.stretchOf(dot, { lsn, vector });
  stretch = { ...stretch, first: Math.max(stretch.first, head) };
  // From the end: those who wrote there had seen the most.
  for (let start = stretch.last; stretch.first < stretch.last; start = middleOf(stretch)) {
    const narrower = await look(partition, dot, start, stretch);
    if (narrower === undefined) return undefined;
    stretch = narrower;
  }
  return stretch.first;
}

function middleOf({ first, last }: LsnRange): Lsn {
  return first + ((last - first) >>> 1);
}

/** Where the write can stand after a look from `start` on; undefined when the log is being dropped. */
async function look(
  partition: Searched,
  { origin, n }: Dot,
  start: Lsn,
  { first, last }: LsnRange,
): Promise<LsnRange | undefined> {
  let lsn = start;
  for (let bytesMax = PROBE_BYTES; lsn <= last; bytesMax = Math.min(2 * bytesMax, PROBE_BYTES_MAX)) {
    const entries = await readRetained(partition, lsn, bytesMax);
    if (entries.length === 0) return undefined;
    for (const bytes of entries) {
      const { dot, context } = peekEntry(bytes);
      // All that its author had seen of the origin stands before it.
      const behind = context.get(origin) - n;
      if (behind >= 0) return { first, last: Math.min(start, lsn - behind) - 1 };
      if (dot.origin === origin) return { first: lsn + n - dot.n, last: dot.n === n ? lsn : last };
      lsn += 1;
    }
  }
  // Nobody there knew of it, and it is not there.
  return { first, last: start - 1 };
}

/** As `Partition.read`, but empty where the log is trimmed. */
export function readRetained(
  partition: Pick<PartitionReader, 'read'>,
  lsn: Lsn,
  bytesMax: number,
): Promise<Uint8Array[]> {
  return partition.read(lsn, bytesMax).catch((error: unknown) => {
    if (error instanceof RangeError) return [];
    throw error;
  });
}
