/**
 * At the start of a region, compares the partitions on its disk with the account.
 *
 * A partition keeps its items and indexes if it serves, or is being filled by a split or a move. Its log is
 * also kept if it is an ancestor of such a partition, whose history begins in that log, or if its number is
 * newer than this state of the account.
 */
import { type AccountState, DIRECTORY_PARTITION, movesOf, partsOf } from '../account/index.ts';
import { numbersOf } from '../engine/index.ts';
import { type BlobStore, type Log, LogDamagedError } from '../log/index.ts';
import { type PartitionHost, parseCheckpointName, storedPartitions } from '../partition/index.ts';
import type { Store } from '../store/index.ts';
import { DataDirectoryError } from './storage/data-directory.ts';

interface RegionFiles {
  readonly directory: { readonly state: AccountState };
  readonly paths: { readonly root: string; readonly log: string; readonly data?: string };
  readonly log: Log;
  readonly store: Store;
  readonly blobs: BlobStore;
}

/**
 * Refuses files that show more history than the account or the log has. Call it before anything is deleted.
 * @throws DataDirectoryError if the account never made a partition that the region has. That must stop all
 *   regions, because the next container would get the partition's number, and with it the items.
 * @throws LogDamagedError if a checkpoint is ahead of the log, and for such a partition in a cluster.
 */
export async function demandOneHistory({ directory, paths, log, store, blobs }: RegionFiles): Promise<void> {
  const checkpoints = (await blobs.list()).flatMap((name) => {
    const parts = parseCheckpointName(name);
    return parts?.stage === 'checkpoint' ? { name, ...parts } : [];
  });
  const numbers = [...(await storedPartitions(store)), ...checkpoints.map(({ partition }) => partition)];
  const { containers, next } = directory.state;
  const unknown = [...log.partitions(), ...numbers].find((number) => number >= next.partition);
  // In a cluster, a shard's log has its own copy of the account.
  if (unknown !== undefined && log.tail(DIRECTORY_PARTITION) > 0)
    throw new LogDamagedError(`${paths.root} holds partition ${unknown}, whose creation the log has lost`);
  if (unknown !== undefined) {
    const { data = paths.root } = paths;
    throw new DataDirectoryError(
      `${paths.root} holds partition ${unknown}, which the account never made: the account's log has lost ` +
        `its last changes. Put the newest ${data}/account back, restore a backup, or run ` +
        `orrery salvage --data ${data}`,
    );
  }
  const records = new Map(
    Object.values(containers).flatMap(({ partitions }) =>
      partitions.map((one) => [one.number, one] as const),
    ),
  );
  for (const { name, partition, lsn } of checkpoints) {
    const record = records.get(partition);
    const tail = (record?.ancestors ?? []).reduce((sum, one) => sum + log.tail(one), log.tail(partition));
    if (record !== undefined && lsn > tail)
      throw new LogDamagedError(
        `the log in ${paths.log} ends at entry ${tail}, before the checkpoint ${name}`,
      );
  }
}

/** Deletes what remains of partitions that were deleted, split or moved while the region was down. */
export function dropForgotten(host: PartitionHost, state: AccountState): Promise<void> {
  const { containers, next } = state;
  const serving = new Set(
    movesOf(state)
      .flatMap(partsOf)
      .map(({ copy }) => copy.number),
  );
  const kept = new Set(serving);
  for (const container of Object.values(containers)) {
    const { partitions, splits = [] } = container;
    const growing = splits.flatMap(({ children }) => children);
    for (const { number } of [...partitions, ...growing]) serving.add(number);
    for (const number of numbersOf(container)) kept.add(number);
  }
  return host.lifecycle.forgetOthers(serving, (number) => kept.has(number) || number >= next.partition);
}
