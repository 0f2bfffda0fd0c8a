/** Turns a count of writes, such as the LSN in an etag, into a version vector. */
import { VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import { lsnOf, type PartitionReader, peekEntry, readRetained } from '../../partition/index.ts';

const READ_BYTES = 32 << 10;

/**
 * The first `lsn` writes of this region's log. If the log is trimmed, only those that are certainly among
 * them.
 */
export async function firstWrites(partition: PartitionReader, lsn: Lsn): Promise<VersionVector> {
  const { base } = partition.history;
  if (lsn <= base.lsn) return without(base.vector, base.lsn - lsn);
  const [end = { lsn: partition.durable.lsn, vector: partition.vector }] = partition.durable.positions.after(
    lsn - 1,
  );
  const counts = new Map(end.vector.entries());
  // An origin's first write after `lsn` tells how many of its writes lie before.
  const unmet = new Set(counts.keys());
  const certain = without(end.vector, end.lsn - lsn);
  if (unmet.size <= 1) return certain;
  for (let next = lsn + 1; next <= end.lsn && unmet.size > 0;) {
    const entries = await readRetained(partition, next, READ_BYTES);
    if (entries.length === 0) return certain;
    for (const bytes of entries.slice(0, end.lsn - next + 1)) {
      const { dot, context } = peekEntry(bytes);
      if (next++ === lsn + 1 && context.total() === lsn) return context;
      if (unmet.delete(dot.origin)) counts.set(dot.origin, dot.n - 1);
    }
  }
  return new VersionVector(counts);
}

/**
 * The writes that certainly remain when `count` of the newest are removed, whichever origins those came from.
 */
export function without(writes: VersionVector, count: number): VersionVector {
  const lacking = Math.max(0, count);
  return new VersionVector([...writes.entries()].map(([origin, n]) => [origin, Math.max(0, n - lacking)]));
}

/**
 * Adds the causal dependencies of `writes`. They precede them in every log, so every reader has consumed
 * them.
 */
export async function withDependencies(
  partition: PartitionReader,
  writes: VersionVector,
): Promise<VersionVector> {
  const { base } = partition.history;
  const closed = writes.clone();
  for (const [origin, n] of writes.entries()) {
    if (base.vector.covers({ origin, n })) continue;
    const lsn = await lsnOf(partition, { origin, n }, base.lsn + 1);
    const [bytes] = lsn === undefined ? [] : await readRetained(partition, lsn, 1);
    if (bytes !== undefined) closed.join(peekEntry(bytes).context);
  }
  return closed;
}
