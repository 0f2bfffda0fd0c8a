/** Work that a region has yet to finish, for its status. */
import { type AccountState, hubOf } from '../account/index.ts';
import type { Origin } from '../causality/index.ts';
import { servingPartition } from '../engine/index.ts';
import { awaitsCorrection, type PartitionHost } from '../partition/index.ts';

/**
 * Whether this region is the hub and has conflicts to resolve. A new hub may not be allowed to resolve them
 * yet. It soon will be, unless it has to wait for an offline region.
 */
export function owesDecisions(state: AccountState, region: string, host: PartitionHost): boolean {
  if (hubOf(state).region !== region || state.regions.some(({ phase }) => phase === 'offline')) return false;
  const merged = Object.values(state.containers).filter(
    ({ definition }) => definition.conflictResolutionPolicy.conflictResolutionProcedure !== '',
  );
  return merged.some(({ partitions }) =>
    partitions.some((range) => {
      const partition = servingPartition(host, range);
      return (
        partition !== undefined &&
        (partition.applied.isUnfinished || partition.items.unsettled.counts.undecided > 0)
      );
    }),
  );
}

/**
 * Whether this is the first region, and a race for a unique value or a retry awaits its correction. While a
 * region is offline no race is stable, so none is due.
 */
export function owesCorrections(
  { regions, containers }: AccountState,
  region: string,
  host: PartitionHost,
): boolean {
  if (regions[0]?.name !== region || regions.some(({ phase }) => phase === 'offline')) return false;
  return Object.values(containers).some(({ partitions }) =>
    partitions.some((range) => {
      const partition = servingPartition(host, range);
      return partition !== undefined && (partition.applied.isUnfinished || awaitsCorrection(partition));
    }),
  );
}

/** Whether one of this region's own writes is prepared, or applied but not yet durable. */
export function isWriting(host: PartitionHost, origin: Origin): boolean {
  if (host.parts.partitions.some(({ prepared }) => prepared.own.length > 0)) return true;
  return [...host.numbers()].some((number) => {
    const partition = host.get(number);
    return partition !== undefined && partition.applied.vector.get(origin) > partition.vector.get(origin);
  });
}
