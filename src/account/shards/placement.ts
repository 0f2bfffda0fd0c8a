/**
 * Chooses the shards of a new container. Two kinds stay with the others of their database, so that one shard
 * can commit a write to several of them: Cassandra tables that share their keyspace's throughput
 * (`isShared`), and unsharded MongoDB collections. All others spread over the shards with the fewest ranges.
 */
import { traitsOf } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import type { Command } from '../commands/command.ts';
import { STAGING_DATABASE, withStaged } from '../commands/restores.ts';
import { userContainers } from '../probe-container.ts';
import type { ContainerRecord } from '../state.ts';
import { homeShard, isUnshardedCollection } from './homes.ts';
import { isShardDraining, rangeCounts, shardsOf } from './shard-state.ts';
import { staysWithKeyspace } from './shared-throughput.ts';

/** The shard of each of a new container's `count` ranges: contiguous runs over the emptiest shards. */
export function placeContainer(
  view: AccountView,
  { databaseRid, definition, avoidedShards }: Extract<Command, { kind: 'createContainer' }>,
  count: number,
  isShared: boolean,
): number[] {
  const { state } = view;
  const others = withStaged(view, databaseRid);
  const sibling = others.find(
    (one) => traitsOf(definition.model).staysWithDatabase && staysWithKeyspace(view, one),
  );
  if (isShared && sibling !== undefined) return Array(count).fill(shardsOf(sibling)[0]);
  const isUnsharded = (one: ContainerRecord) => isUnshardedCollection({ definition: one.definition });
  const home = homeShard(state, isUnshardedCollection({ definition }) ? others.filter(isUnsharded) : []);
  if (home !== undefined) return Array(count).fill(home);
  const width = isUnshardedCollection({ definition }) ? 1 : count;
  const avoided = new Set(avoidedShards);
  const chosen = rangeCounts(state, [...userContainers(state), ...view.containersOf(STAGING_DATABASE.rid)])
    .flatMap((load, shard) => (avoided.has(shard) || isShardDraining(state, shard) ? [] : { shard, load }))
    .sort((a, b) => a.load - b.load)
    .slice(0, width);
  return Array.from(
    { length: count },
    (_, index) => chosen[Math.floor((index * chosen.length) / count)]?.shard ?? 0,
  );
}
