/**
 * A reader that merges the change feeds of several shards by time must know that a quiet shard will not later
 * show a write with an earlier time. So it sets a *time fence*: the shard advances its hybrid clock to that
 * time, and waits until the writes that it has already accepted can be read.
 */
import type { HybridTime } from '../../causality/index.ts';
import type { PartitionWriter } from '../../partition/index.ts';

/** Makes the shard's later writes follow `time`. Resolves when the partition's earlier ones are durable. */
export function fenceAt(partition: PartitionWriter, time: HybridTime): Promise<void> | undefined {
  partition.writes.follow(time);
  return partition.settled(partition.applied.lsn);
}
