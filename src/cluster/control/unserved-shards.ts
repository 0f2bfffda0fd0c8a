import { type AccountState, servingRegions, shardNumbers } from '../../account/index.ts';
import type { LiveMembers } from '../members.ts';

/**
 * The shards that a new container should avoid: those that lack a leader in more regions than others do, as
 * when the database with their logs is down. A region that is down altogether counts against all shards
 * alike, so some shard always remains.
 */
export function unservedShards(state: AccountState, members: LiveMembers): number[] {
  const regions = servingRegions(state);
  const gaps = shardNumbers(state).map(
    (shard) => regions.filter(({ origin }) => members.leaderOf(origin, shard) === undefined).length,
  );
  const least = Math.min(...gaps);
  return gaps.flatMap((count, shard) => (count > least ? shard : []));
}
