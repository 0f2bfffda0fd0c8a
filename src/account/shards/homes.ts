/**
 * A transaction writes to one shard, so the unsharded MongoDB collections of a database stay together
 * (decision 133). They are created in the database's home shard, and when one moves, the others follow.
 */
import { hasFeature } from '../features.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { shardsOf } from './shard-state.ts';

/** Whether the container's API commits transactions over several partitions. */
export function hasJointCommits({ definition: { model } }: ContainerRecord): boolean {
  return model?.api === 'mongo' || model?.api === 'cassandra';
}

export function isUnshardedCollection({
  definition,
  dropped,
}: Pick<ContainerRecord, 'definition' | 'dropped'>): boolean {
  return !dropped && definition.model?.api === 'mongo' && definition.partitionKey.systemKey === true;
}

/** Whether every node can serve the container from several shards. */
export function maySpan(state: AccountState, { definition }: Pick<ContainerRecord, 'definition'>): boolean {
  return definition.model?.api !== 'mongo' || hasFeature(state, 'spanningCollections');
}

/** The unsharded collections of each database that has any, by its rid. Oldest first. */
export function collectionsByDatabase({ containers }: AccountState): Map<string, ContainerRecord[]> {
  const groups = new Map<string, ContainerRecord[]>();
  for (const container of Object.values(containers).filter(isUnshardedCollection)) {
    const group = groups.get(container.databaseRid) ?? [];
    groups.set(container.databaseRid, group);
    group.push(container);
  }
  return groups;
}

/** Before the feature `shardBudgets`, one shard enforces shared throughput, and its containers stay there. */
export function isFixed(state: AccountState, { rid }: ContainerRecord): boolean {
  if (hasFeature(state, 'shardBudgets')) return false;
  return !Object.values(state.offers).some(({ resourceRid }) => resourceRid === rid);
}

/** Where a database's unsharded collections belong; undefined if it has none. */
export function homeShard(state: AccountState, group: readonly ContainerRecord[]): number | undefined {
  const [oldest] = group;
  if (oldest === undefined) return undefined;
  const shardOfOne = (container: ContainerRecord) => shardsOf(container)[0] ?? 0;
  const fixed = group.find((container) => isFixed(state, container));
  if (fixed !== undefined) return shardOfOne(fixed);
  const shards = group.flatMap(shardsOf);
  const chosen = state.databases[oldest.databaseRid]?.shard;
  if (chosen !== undefined && shards.includes(chosen)) return chosen;
  const counts = new Map<number, number>();
  for (const shard of shards) counts.set(shard, (counts.get(shard) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}

/** Whether collections of the database that are away from home move there without an operator. */
export function isGathering(state: AccountState, databaseRid: string): boolean {
  if (!hasFeature(state, 'jointCommits')) return false;
  return state.databases[databaseRid]?.shard !== undefined || state.balancing !== false;
}
