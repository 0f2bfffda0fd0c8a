/**
 * Reports how far each partition of a region has come, for the status routes and for waits such as that of a
 * failover. A write is first *accepted* (`acceptedVector`), then durable in the log (`vector`, `lsn`), and
 * then flushed to the store (`applied`). `trimmed` is the last LSN that the log no longer has. `siblings`,
 * `tombstones` and `conflicts` count the merge state that the partition still keeps.
 */
import type { AccountState } from '../account/index.ts';
import type { PartitionStatus } from '../api/management/index.ts';
import { servingPartition } from '../engine/index.ts';
import type { RangeProgress } from '../monitor/index.ts';
import type { PartitionHost } from '../partition/index.ts';
import type { Levels, Replication } from '../replication/index.ts';

/** The status of every range that the region has open. */
export function partitionStatuses(
  state: AccountState,
  host: PartitionHost,
  replication: Replication | undefined,
  lease: PartitionStatus['lease'],
): PartitionStatus[] {
  return Object.values(state.containers).flatMap((container) =>
    container.partitions.flatMap((range) => {
      const partition = servingPartition(host, range);
      if (partition === undefined) return [];
      const { siblings, tombstones, conflicts } = partition.items.unsettled.counts;
      return {
        container: container.rid,
        pkRangeId: range.id,
        vector: [...partition.vector.entries()],
        ...(partition.applied.lsn > partition.durable.lsn && {
          acceptedVector: [...partition.applied.vector.entries()],
        }),
        ...(partition.prepared.own.length > 0 && { hasPrepared: true }),
        ...(partition.applied.decided.total() > 0 && { decided: [...partition.applied.decided.entries()] }),
        ...(partition.prepared.own.some(({ generation }) => generation !== undefined) && {
          isDeciding: true,
        }),
        lsn: partition.durable.lsn,
        applied: partition.stored.position.lsn,
        trimmed: partition.history.log.head() - 1,
        bytes: partition.applied.itemBytes,
        siblings,
        tombstones,
        conflicts,
        discarded: { ...partition.items.losses.counts },
        conditionRaces: partition.items.losses.races,
        lag: Object.fromEntries(replication?.lag(partition.number) ?? []),
        lease,
      };
    }),
  );
}

/** What the monitor compares to find the lag between regions. It omits the ranges without any write. */
export function rangeProgress(state: AccountState, host: PartitionHost, levels: Levels): RangeProgress[] {
  return Object.values(state.containers).flatMap(({ rid, partitions }) =>
    partitions.flatMap((range) => {
      const partition = servingPartition(host, range);
      const vector = [...(partition?.vector.entries() ?? [])];
      if (partition === undefined || vector.length === 0) return [];
      const unconfirmed = levels.unconfirmed(partition.number);
      return { container: rid, pkRangeId: range.id, vector, ...(unconfirmed.length > 0 && { unconfirmed }) };
    }),
  );
}
