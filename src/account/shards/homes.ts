/**
 * A transaction writes to one shard, so the unsharded MongoDB collections of a database stay together
 * (decision 133). They are created in the database's home shard, and when one moves, the others follow.
 */

import { traitsOf } from '../../resource/index.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { shardsOf } from './shard-state.ts';

/** Whether the container's API commits transactions over several partitions. */
export function hasJointCommits({ definition: { model } }: ContainerRecord): boolean {
  return traitsOf(model).hasJointCommits === true;
}

export function isUnshardedCollection({
  definition,
  dropped,
  staged,
}: Pick<ContainerRecord, 'definition' | 'dropped' | 'staged'>): boolean {
  return (
    !dropped &&
    !staged &&
    traitsOf(definition.model).mayBeUnsharded === true &&
    definition.partitionKey.systemKey === true
  );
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

/** The collections that follow a container to the shard `to`, because they stay together with it. */
export function followersOf(state: AccountState, container: ContainerRecord, to: number): ContainerRecord[] {
  const group = isUnshardedCollection(container) && collectionsByDatabase(state).get(container.databaseRid);
  return (group || []).filter((one) => one.rid !== container.rid && shardsOf(one).some((at) => at !== to));
}

/** The shard in which a database's unsharded collections belong; undefined if it has none. */
export function homeShard(state: AccountState, group: readonly ContainerRecord[]): number | undefined {
  const [oldest] = group;
  if (oldest === undefined) return undefined;
  const shards = group.flatMap(shardsOf);
  const chosen = state.databases[oldest.databaseRid]?.shard;
  if (chosen !== undefined && shards.includes(chosen)) return chosen;
  const counts = new Map<number, number>();
  for (const shard of shards) counts.set(shard, (counts.get(shard) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}

/** Whether the database's collections move to its home shard automatically. */
export function isGathering(state: AccountState, databaseRid: string): boolean {
  return state.databases[databaseRid]?.shard !== undefined || state.balancing !== false;
}
