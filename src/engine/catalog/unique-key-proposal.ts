import type { ContainerRecord } from '../../account/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';
import type { ModelUniqueKey } from '../../resource/index.ts';
import type { Containers } from './containers.ts';
import { throughSplits } from './region-partitions.ts';

/**
 * Runs `commit` once this region's items are known to satisfy the keys, and enforces them meanwhile.
 * Other regions learn nothing of a key that fails.
 *
 * @throws UniqueViolation if two existing items share a value.
 */
export async function withUniqueKeys<R>(
  containers: Containers,
  container: ContainerRecord,
  keys: readonly ModelUniqueKey[],
  commit: () => Promise<R>,
): Promise<R> {
  if (keys.length === 0) return commit();
  // Proposals are told apart by identity.
  const proposal = [...keys];
  const owner = containers.handle(container);
  const asked = new Set<PartitionWriter>();
  try {
    await throughSplits(async () => {
      const handle = containers.present(owner);
      for (const record of handle.record.partitions) {
        const partition = await containers.partition(handle, record);
        asked.add(partition);
        await partition.modelKeys.propose(proposal);
        partition.demandOpen();
      }
    });
    return await commit();
  } finally {
    await Promise.all([...asked].map((partition) => partition.modelKeys.withdraw(proposal)));
  }
}
