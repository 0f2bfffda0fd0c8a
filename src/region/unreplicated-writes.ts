/**
 * After a forced failover, the lost region counts its writes that its successor lacked. Version vectors count
 * log entries, and an entry can hold many writes or none, so the region reads those entries.
 */
import { type AccountState, isInShard, type ReplicatedEntries, userContainers } from '../account/index.ts';
import type { WriteCount } from '../api/management/index.ts';
import { type Dot, type Origin, VersionVector } from '../causality/index.ts';
import { servingPartition } from '../engine/index.ts';
import { decodeEntry, type PartitionHost, peekDot } from '../partition/index.ts';
import type { EpkRange } from '../resource/index.ts';

const READ_BYTES = 1 << 20;

/** Counts each item that an entry puts or deletes. Rows of secondary indexes are no client's writes. */
export async function countUnreplicated(
  state: AccountState,
  host: PartitionHost,
  origin: Origin,
  replicated: ReplicatedEntries,
): Promise<WriteCount> {
  const total = { writes: 0, isExact: true };
  for (const container of userContainers(state)) {
    if (container.definition.secondaryIndex !== undefined) continue;
    for (const record of container.partitions.filter((one) => isInShard(state, container, one))) {
      // The children of a later split go on from their parent's count.
      const n = Math.max(
        ...[record.id, ...record.parents].map((id) => replicated[`${container.rid} ${id}`] ?? 0),
      );
      const partition = servingPartition(host, record);
      const count = partition && (await countAfter(partition, { origin, n }, record.range));
      total.writes += count?.writes ?? 0;
      total.isExact &&= count?.isExact === true;
    }
  }
  return total;
}

async function countAfter(
  partition: NonNullable<ReturnType<PartitionHost['get']>>,
  { origin, n }: Dot,
  { min, max }: EpkRange,
): Promise<WriteCount> {
  const others = [...partition.vector.entries()].filter(([one]) => one !== origin);
  const covered = partition.coveredLsn(new VersionVector(n > 0 ? [...others, [origin, n]] : others));
  let entriesLeft = partition.vector.get(origin) - n;
  let writes = 0;
  for (let lsn = Math.max(covered + 1, partition.history.log.head()); entriesLeft > 0;) {
    // The log may be trimmed or split meanwhile.
    const entries = await partition
      .read(lsn, READ_BYTES)
      .catch((error: unknown) => (error instanceof RangeError ? [] : Promise.reject(error)));
    if (entries.length === 0) break;
    lsn += entries.length;
    for (const bytes of entries) {
      const dot = peekDot(bytes);
      if (dot.origin !== origin || dot.n <= n) continue;
      const written = decodeEntry(bytes).changes.filter(
        ({ itemKey, operation: { kind } }) =>
          (kind === 'put' || kind === 'delete') && itemKey >= min && itemKey < max,
      );
      writes += new Set(written.map(({ itemKey }) => itemKey)).size;
      entriesLeft--;
    }
  }
  return { writes: writes + Math.max(0, entriesLeft), isExact: entriesLeft <= 0 };
}
