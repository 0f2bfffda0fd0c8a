import type { Directory } from '../../account/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Change, decodeEntry, idIn, type PartitionHostOptions } from '../../partition/index.ts';
import type { DiskSpace } from './disk-space.ts';

/**
 * On a full disk, this many bytes of other regions' writes are still accepted, so that the writes in flight
 * do not block the deletions behind them.
 */
const IN_FLIGHT_BYTES = 8 << 20;

/** On a full disk, lets only deletions into a region's logs: its own, and those of other regions. */
export function diskAdmission(
  space: DiskSpace,
  directory: Pick<Directory, 'state'>,
): Pick<PartitionHostOptions, 'admitEntry' | 'awaitSpace'> {
  let receivedBytes = 0;
  const hasCells = (partition: PartitionNumber) =>
    Object.values(directory.state.containers).some(
      ({ definition, partitions }) =>
        definition.model?.mergeRule === 'cells' && partitions.some(({ number }) => number === partition),
    );
  // Two APIs delete by writing an unindexed tombstone: Cassandra for a row, and Gremlin for a vertex.
  const isDeletion = (partition: PartitionNumber, changes: readonly Change[]) =>
    changes.every(
      ({ itemKey, operation }) =>
        operation.kind !== 'put' ||
        (operation.isUnindexed && (idIn(itemKey).startsWith('dropped-') || hasCells(partition))),
    );
  return {
    admitEntry(partition, changes) {
      if (!space.isFull) return;
      if (isDeletion(partition, changes)) void space.spendReserve();
      else space.demandRoom();
    },
    awaitSpace(partition, entries) {
      if (!space.isFull) {
        receivedBytes = 0;
        return undefined;
      }
      const others = entries.filter((entry) => !isDeletion(partition, decodeEntry(entry).changes));
      if (others.length < entries.length) void space.spendReserve();
      for (const { length } of others) receivedBytes += length;
      return others.length > 0 && receivedBytes > IN_FLIGHT_BYTES ? space.awaitRoom() : undefined;
    },
  };
}
