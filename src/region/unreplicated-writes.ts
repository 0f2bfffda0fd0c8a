/**
 * After a forced failover, the lost region counts its writes that its successor lacked. Version vectors count
 * log entries, and an entry can hold many writes or none, so the region reads those entries.
 */
import { type AccountState, isInShard, type ReplicatedEntries, userContainers } from '../account/index.ts';
import type { WriteCount } from '../api/management/index.ts';
import type { Origin } from '../causality/index.ts';
import { servingPartition } from '../engine/index.ts';
import type { PartitionHost } from '../partition/index.ts';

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
      let entriesLeft = (partition?.vector.get(origin) ?? 0) - n;
      for await (const { items } of partition?.writesAfter({ origin, n }) ?? []) {
        total.writes += items;
        entriesLeft--;
      }
      total.writes += Math.max(0, entriesLeft);
      total.isExact &&= partition !== undefined && entriesLeft <= 0;
    }
  }
  return total;
}
