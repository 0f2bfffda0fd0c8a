import { type AccountState, servingRegions, shardNumbers } from '../../account/index.ts';
import type { Members } from '../members.ts';

/**
 * The shards that a new container should avoid: those that lack a leader in more regions than others do, as
 * when the database with their logs is down. A region that is down altogether counts against all shards
 * alike, so some shard always remains.
 */
export function unservedShards(state: AccountState, members: Pick<Members, 'leaseholderOf'>): number[] {
  const regions = servingRegions(state);
  const gaps = shardNumbers(state).map(
    (shard) => regions.filter(({ origin }) => members.leaseholderOf(origin, shard) === undefined).length,
  );
  const least = Math.min(...gaps);
  return gaps.flatMap((count, shard) => (count > least ? shard : []));
}
