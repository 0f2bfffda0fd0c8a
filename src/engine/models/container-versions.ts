/**
 * Gives the visible state of partitions a *version*: a string that changes whenever their items may have. A
 * caller that gets the same version twice knows that all its reads in between saw one state, without holding
 * a snapshot. A partition's version is built from its LSN, the position of the last entry in its log.
 */
import type { PartitionReader } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** An LSN means something only in one region's log, so each opened partition gets a name of its own. */
const names = new WeakMap<PartitionReader, string>();

/** Undefined while a write is in flight, and if the visible items can change without a log entry. */
function versionOfPartition(partition: PartitionReader, runtime: Runtime): string | undefined {
  partition.demandOpen();
  const { lsn, fenceGeneration } = partition.applied;
  if (lsn !== partition.durable.lsn || partition.expiry.hides || partition.rollback.isDue) return undefined;
  const name = names.get(partition) ?? runtime.uuid();
  names.set(partition, name);
  return `${name}:${fenceGeneration}:${lsn}`;
}

/** Undefined if any part has no version. */
export function joinVersions(versions: readonly (string | undefined)[]): string | undefined {
  return versions.includes(undefined) ? undefined : versions.join();
}

export function versionOf(partitions: readonly PartitionReader[], runtime: Runtime): string | undefined {
  return joinVersions(partitions.map((partition) => versionOfPartition(partition, runtime)));
}
