/**
 * Removes the highest shards of a running account (decision 177). `removeShards` marks them as *draining*:
 * they get no new range, and the balancer moves theirs away. Once they are empty, `retireShards` takes them
 * out of the account, and nodes erase their logs.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { AccountView } from '../account-view.ts';
import type { Command } from '../commands/command.ts';
import { type Decision, step } from '../commands/decision.ts';
import { isProbeContainer, userContainers } from '../probe-container.ts';
import { rangesOf } from '../ranges.ts';
import { KEPT_DATABASE } from '../restore-window.ts';
import type { AccountState, ContainerRecord } from '../state.ts';
import { homeShard, isUnshardedCollection } from './homes.ts';
import { isBusy, type MoveCommand, moveObstacle, movesOf } from './moves.ts';
import { fieldsOfShards } from './shard-commands.ts';
import {
  isShardDraining,
  rangeCounts,
  shardCountOf,
  shardGoalOf,
  shardNumbers,
  shardOf,
  shardState,
  shardsOf,
} from './shard-state.ts';
import { staysWithKeyspace } from './shared-throughput.ts';

type Account = Pick<AccountView, 'state' | 'offerFor'>;

/** Replaces an earlier removal; a `count` of all shards calls that off. @throws DatabaseError */
export function removeShards(
  state: AccountState,
  { count }: Extract<Command, { kind: 'removeShards' }>,
): Decision<undefined> {
  if (count < 1 || count > shardCountOf(state))
    throw new DatabaseError('BadRequest', `The account has ${shardCountOf(state)} shard(s), and keeps one.`);
  const writers = (state.shards ?? []).map(({ writer }) => writer);
  const apart = writers.findIndex((one, shard) => shard >= count && !writers.slice(0, count).includes(one));
  if (apart >= 0)
    throw new DatabaseError(
      'Conflict',
      `No remaining shard has the write region of shard ${apart}; fail that shard over first.`,
    );
  const shardGoal = count === shardCountOf(state) ? null : count;
  return { change: { ...step(state), fields: { shardGoal } }, result: undefined };
}

/** Whether there are draining shards, and nothing is left in them but the prober's containers. */
export function isDrained(state: AccountState): boolean {
  const isLeaving = (shard: number): boolean => isShardDraining(state, shard);
  return (
    shardGoalOf(state) < shardCountOf(state) &&
    !movesOf(state).some(({ from, to }) => isLeaving(from) || isLeaving(to)) &&
    Object.values(state.containers).every((one) => isProbeContainer(one) || !shardsOf(one).some(isLeaving))
  );
}

/** @throws DatabaseError `Conflict` unless the account `isDrained`, and no failover is in progress. */
export function retireShards(
  state: AccountState,
  { keepers }: Extract<Command, { kind: 'retireShards' }>,
): Decision<undefined> {
  const { shards = [], retiredShards = [] } = state;
  if (!isDrained(state) || [state, ...shards].some(({ handover }) => handover !== null))
    throw new DatabaseError('Conflict', 'The shards cannot be retired now.');
  const count = shardGoalOf(state);
  const retired = shards.slice(count).map(({ logGroup, addedAt }, index) => ({
    shard: count + index,
    ...(logGroup && { logGroup }),
    ...(addedAt && { addedAt }),
  }));
  const seen = shardNumbers(state).flatMap((shard) => (shard < count ? shardState(state, shard) : []));
  const remaining = fieldsOfShards(state, seen);
  const kept = Object.entries(keepers).map(([node, led]) => [node, led.filter((shard) => shard < count)]);
  const fields = {
    ...remaining,
    quorum: { ...remaining.quorum, epoch: Math.max(remaining.quorum.epoch, state.quorum.epoch) },
    shardGoal: null,
    retiredShards: [...retiredShards, ...retired],
    keepers: Object.fromEntries(kept),
  };
  const probes = Object.values(state.containers).filter((one) => shardsOf(one).some((at) => at >= count));
  const containers = { removed: probes.map(({ rid }) => rid) };
  return { change: { ...step(state), fields, containers }, result: undefined };
}

/** The next move of a range out of a draining shard. It overrides pins, and ignores `balancing`. */
export function drainingMove(
  account: Account,
  isServed: (shard: number) => boolean,
): MoveCommand | undefined {
  const { state } = account;
  const isFree = (shard: number): boolean => !isBusy(state, shard) && isServed(shard);
  if (!shardNumbers(state).some((shard) => isShardDraining(state, shard) && isFree(shard))) return undefined;
  const kept = Object.values(state.containers).filter((one) => one.databaseRid === KEPT_DATABASE.rid);
  const containers = [...userContainers(state), ...kept];
  const totals = rangeCounts(state, containers);
  for (const container of containers) {
    for (const { id, partitions } of rangesOf(container)) {
      const from = shardOf(container, partitions[0]);
      if (!isShardDraining(state, from) || !isFree(from)) continue;
      const path = { containerRid: container.rid, source: partitions[0].number, from };
      const to = targetsOf(account, container, totals).find(
        (shard) => isFree(shard) && moveObstacle(state, { ...path, to: shard }) === undefined,
      );
      if (to !== undefined) return { kind: 'beginMove', containerRid: container.rid, rangeId: id, to };
    }
  }
  return undefined;
}

/** The remaining shards that suit a range of the container, the best first. */
function targetsOf(account: Account, container: ContainerRecord, totals: readonly number[]): number[] {
  const { state } = account;
  const group = groupOf(account, container);
  const goals = movesOf(state).filter(({ containerRid }) => group.some(({ rid }) => rid === containerRid));
  const places = [...goals.map(({ to }) => to), homeShard(state, group) ?? [], ...group.map(shardsOf)].flat();
  const home = places.find((shard) => !isShardDraining(state, shard));
  if (home !== undefined) return [home];
  const counts = rangeCounts(state, [container]);
  return shardNumbers(state)
    .slice(0, shardGoalOf(state))
    .sort((a, b) => (counts[a] ?? 0) - (counts[b] ?? 0) || (totals[a] ?? 0) - (totals[b] ?? 0));
}

/** The containers that stay in one shard with this one, itself included. Empty if it spreads freely. */
function groupOf(account: Account, container: ContainerRecord): ContainerRecord[] {
  const isTied = (one: ContainerRecord): boolean =>
    isUnshardedCollection(one) || staysWithKeyspace(account, one);
  if (!isTied(container)) return [];
  return userContainers(account.state).filter(
    (one) => one.databaseRid === container.databaseRid && isTied(one),
  );
}
