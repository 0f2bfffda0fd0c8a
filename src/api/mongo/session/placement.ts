/**
 * Which shards hold a collection and its documents.
 *
 * A collection's container is divided into partitions by ranges of the hashed shard key (the *effective
 * partition key*, `epk`). Each partition lies in one shard, and can move to another.
 */
import { type ContainerRecord, type PartitionRecord, shardOf } from '../../../account/index.ts';
import { partitionAt, partitionOfKey } from '../../../engine/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import type { Anchor } from '../../protocol/index.ts';
import type { Collection } from '../catalog/collection.ts';

export function shardOfKey(record: ContainerRecord, key: PartitionKey): number {
  return shardOf(record, partitionOfKey(record, key));
}

/**
 * An anchor for each shard that holds these shard key values, or any part of the collection if none are
 * given.
 */
export function anchorsOf({ path, record }: Collection, keys?: readonly PartitionKey[]): Map<number, Anchor> {
  const partitions = keys?.map((key) => partitionOfKey(record, key)) ?? record.partitions;
  return new Map(partitions.map((one) => [shardOf(record, one), { path, epkRange: one.range }]));
}

/** Whether the partition has moved to another shard since `before`, an earlier record of its container. */
export function hasMovedSince(before: ContainerRecord | undefined, partition: PartitionRecord): boolean {
  const movesOf = (one: PartitionRecord | undefined) => one?.formerLineages?.length ?? 0;
  return movesOf(partition) !== movesOf(before && partitionAt(before, partition.range.min));
}
