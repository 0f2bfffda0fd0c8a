/**
 * Gives the visible state of each partition a *version*, which counts the changes of its items. A cache sends
 * the versions that it has, and gets the changes since then.
 */
import type { PartitionReader } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { PartitionVersion } from '../model-operations.ts';

const names = new WeakMap<PartitionReader, string>();

/** Whether the visible items can change without a write to each. */
function changesSilently({ expiry, rollback, deletions }: PartitionReader): boolean {
  return expiry.hides || rollback.isDue || deletions.inForce.length > 0;
}

/** Resolves once the versions are durable. `known` has the caller's counts by name. */
export async function versionsOf(
  partitions: readonly PartitionReader[],
  known: Readonly<Record<string, number>>,
  runtime: Runtime,
): Promise<PartitionVersion[] | undefined> {
  for (const partition of partitions) partition.demandOpen();
  if (partitions.some(changesSilently)) return undefined;
  const versions = partitions.map((partition) => {
    if (!names.has(partition)) names.set(partition, runtime.uuid());
    const name = `${names.get(partition)}:${partition.applied.fenceGeneration}`;
    const { count } = partition.recent;
    return { name, count, changes: partition.recent.after(known[name] ?? count) };
  });
  await Promise.all(partitions.map((partition) => partition.settled(partition.applied.lsn)));
  return versions;
}
