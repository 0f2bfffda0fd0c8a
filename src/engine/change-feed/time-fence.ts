/** Lets a reader of several shards learn that one of them has no further write up to some time. */
import type { HybridTime } from '../../causality/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';

/** Makes the shard's later writes follow `time`. Resolves when the partition's earlier ones are durable. */
export function fenceAt(partition: PartitionWriter, time: HybridTime): Promise<void> | undefined {
  partition.writes.follow(time);
  return partition.settled(partition.applied.lsn);
}
