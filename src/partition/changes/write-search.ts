import type { Dot } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { peekEntry } from '../codec/entry.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { LsnRange } from '../state/positions.ts';

type Searched = Pick<PartitionReader, 'read' | 'durable' | 'vector'>;

/** Bytes per read of a probe. The size doubles up to the maximum while the entries give no clue. */
const PROBE_BYTES = 4 << 10;
const PROBE_BYTES_MAX = 128 << 10;

/**
 * Finds the LSN of a write by binary search; undefined if the log lacks it. An entry of the same origin, or
 * one whose context covers the write, shows on which side the write lies. It also gives a minimum distance,
 * since each write of that origin in between takes up an LSN. With a single origin, that distance is exact.
 * The write must not lie before `head`.
 */
export async function lsnOf(partition: Searched, dot: Dot, head: Lsn = 1): Promise<Lsn | undefined> {
  const { vector } = partition;
  const { positions, lsn } = partition.durable;
  if (!vector.covers(dot)) return undefined;
  let stretch = positions.stretchOf(dot, { lsn, vector });
  stretch = { ...stretch, first: Math.max(stretch.first, head) };
  // Probe the end first, because the entries there have the largest causal contexts.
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

/** Narrows the range by reading from `start` on. Undefined if the log is being dropped. */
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
      // Every write in an entry's causal context precedes the entry.
      const behind = context.get(origin) - n;
      if (behind >= 0) return { first, last: Math.min(start, lsn - behind) - 1 };
      if (dot.origin === origin) return { first: lsn + n - dot.n, last: dot.n === n ? lsn : last };
      lsn += 1;
    }
  }
  // No entry from `start` on is the write or depends on it.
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
