/**
 * Which shards hold the containers that share their database's throughput; see `share-protocol.ts` of
 * `engine`.
 */

import { traitsOf } from '../../resource/index.ts';
import type { AccountView } from '../account-view.ts';
import { userContainers } from '../probe-container.ts';
import type { AccountState, ContainerRecord, OfferRecord } from '../state.ts';
import { shardsOf } from './shard-state.ts';

type Account = Pick<AccountView, 'state' | 'offerFor'>;

const sharing = new WeakMap<AccountState, ReadonlyMap<string, readonly number[]>>();

/** By database rid: the shards that hold containers with its throughput, in ascending order. */
export function sharingShards(account: Account): ReadonlyMap<string, readonly number[]> {
  const { state } = account;
  const known = sharing.get(state);
  if (known !== undefined) return known;
  const shards = new Map<string, number[]>();
  for (const container of userContainers(state)) {
    if (state.serverless || account.offerFor(container.rid) !== undefined) continue;
    const all = new Set([...(shards.get(container.databaseRid) ?? []), ...shardsOf(container)]);
    shards.set(
      container.databaseRid,
      [...all].sort((a, b) => a - b),
    );
  }
  sharing.set(state, shards);
  return shards;
}

/**
 * Whether it is a Cassandra table with its keyspace's throughput. A logged batch is atomic within a shard, so
 * such tables are created together, and only an operator moves them.
 */
export function staysWithKeyspace(account: Account, { rid, definition }: ContainerRecord): boolean {
  return traitsOf(definition.model).staysWithDatabase === true && account.offerFor(rid) === undefined;
}

/** The offer that decides how many ranges a container needs: its database's, where ranges can spread it. */
export function sizingOffer(account: Account, container: ContainerRecord): OfferRecord | undefined {
  const { state } = account;
  const own = account.offerFor(container.rid);
  if (own !== undefined || (state.shards === undefined && state.shard === undefined)) return own;
  const isWhole =
    container.definition.partitionKey.systemKey === true || staysWithKeyspace(account, container);
  return isWhole ? undefined : account.offerFor(container.databaseRid);
}
