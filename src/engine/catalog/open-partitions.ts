/**
 * For a shard's standby, which applies the leader's log to its own store, but serves no requests. It needs
 * the partitions open with their containers' policies, and none of the engine around them.
 */
import type { Directory } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import { Containers } from './containers.ts';
import { RegionPartitions } from './region-partitions.ts';

/**
 * Opens the account's partitions without an engine, and deletes all other partitions' data from the store.
 */
export async function openPartitions(
  host: PartitionHost,
  origin: Origin,
  directory: Directory,
): Promise<void> {
  const records = Object.values(directory.state.containers);
  const partitions = new RegionPartitions(host, origin, directory);
  const containers = new Containers(directory, partitions);
  const numbers = records.flatMap((record) => record.partitions.map(({ number }) => number));
  await host.lifecycle.forgetOthers(new Set(numbers), () => true);
  for (const record of records) await partitions.openAll(record, () => containers.policiesNow(record));
  await host.repairs.releaseSetAside();
}
