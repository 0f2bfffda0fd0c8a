/**
 * Chooses which partition key range to move to another shard next, by counting ranges. (weights.ts balances
 * by load and size.) A *balance gap* is the difference between the counts of two shards.
 *
 * Some ranges are not free to move. An operator may have *pinned* one to its shard. Cassandra tables that
 * share their keyspace's throughput stay together. So do the unsharded MongoDB collections of a database:
 * when one moves, the others are *gathered* in its new shard.
 */
import type { AccountView } from '../account-view.ts';
import { userContainers } from '../probe-container.ts';
import { rangesOf } from '../ranges.ts';
import type { ContainerRecord } from '../state.ts';
import { collectionsByDatabase, homeShard, isGathering, isUnshardedCollection } from './homes.ts';
import { isBusy, isPinnedRange, type MoveCommand, moveObstacle, movesOf } from './moves.ts';
import { isShardDraining, rangeCounts, shardNumbers, shardOf, shardsOf } from './shard-state.ts';
import { staysWithKeyspace } from './shared-throughput.ts';

export type RangeMove = Pick<Extract<MoveCommand, { kind: 'beginMove' }>, 'containerRid' | 'rangeId' | 'to'>;

/**
 * The move that best evens out the shards' ranges: first those of each container, then their totals.
 * Every proposal reduces one of these imbalances and never raises the first, so balancing ends.
 * It leaves out shards that are not served, and those of moves in progress, whose counts are about to change.
 */
export function balancingMove(
  account: Pick<AccountView, 'state' | 'offerFor'>,
  isServed: (shard: number) => boolean = () => true,
  mayMove: (move: RangeMove) => boolean = () => true,
): MoveCommand | undefined {
  const { state } = account;
  const free = new Set(shardNumbers(state).filter((shard) => !isBusy(state, shard) && isServed(shard)));
  const containers = userContainers(state);
  const totals = rangeCounts(state, containers);
  const groups = collectionsByDatabase(state);
  const candidates = containers.flatMap((container) => {
    if (staysWithKeyspace(account, container)) return [];
    // The database's other unsharded collections follow, so they must be together, unpinned, and fit into the
    // gap.
    const group = (isUnshardedCollection(container) && groups.get(container.databaseRid)) || undefined;
    const size = group?.flatMap(rangesOf).length ?? 1;
    if (group && size > 1 && (container !== group[0] || !isFreeToMove(group))) return [];
    // The ranges of an unsharded collection stay together, and so count as one.
    const counts = rangeCounts(state, [container]).map((count) => (group ? Math.min(count, 1) : count));
    const [to = 0] = [...free].sort((a, b) => gap(counts, a, b) || gap(totals, a, b));
    return rangesOf(container).flatMap((range) => {
      const [partition] = range.partitions;
      if (isPinnedRange(container, range)) return [];
      const from = shardOf(container, partition);
      const [ownGap, totalGap] = [gap(counts, from, to), gap(totals, from, to)];
      if (!free.has(from) || ownGap < 1 || Math.max(ownGap, totalGap) <= size) return [];
      return {
        containerRid: container.rid,
        rangeId: range.id,
        source: partition.number,
        from,
        to,
        ownGap,
        totalGap,
      };
    });
  });
  // Among equals the highest range goes first, which tends to leave neighbours together.
  candidates.sort((a, b) => a.ownGap - b.ownGap || a.totalGap - b.totalGap);
  const best = candidates.findLast((one) => mayMove(one) && moveObstacle(state, one) === undefined);
  return best && { kind: 'beginMove', containerRid: best.containerRid, rangeId: best.rangeId, to: best.to };
}

/** The next move that brings an unsharded MongoDB collection to the others of its database. */
export function gatheringMove(account: Pick<AccountView, 'state' | 'offerFor'>): MoveCommand | undefined {
  const { state } = account;
  for (const [databaseRid, group] of collectionsByDatabase(state)) {
    const to = homeShard(state, group);
    const isTogether = group.flatMap(shardsOf).every((shard) => shard === to);
    if (to === undefined || isTogether || !isGathering(state, databaseRid)) continue;
    if (isShardDraining(state, to)) continue;
    // A move in progress may be giving the database another home.
    if (movesOf(state).some(({ containerRid }) => group.some(({ rid }) => rid === containerRid))) continue;
    const [move] = group.flatMap((container) => movesTo(account, container, to));
    if (move !== undefined) return move;
  }
  return undefined;
}

/** The moves of the container's ranges that could begin now. */
function movesTo(
  account: Pick<AccountView, 'state' | 'offerFor'>,
  container: ContainerRecord,
  to: number,
): MoveCommand[] {
  return rangesOf(container).flatMap((range): MoveCommand[] => {
    const [partition] = range.partitions;
    const from = shardOf(container, partition);
    const path = { containerRid: container.rid, source: partition.number, from, to };
    if (from === to || isBusy(account.state, from) || isBusy(account.state, to)) return [];
    if (moveObstacle(account.state, path)) return [];
    return [{ kind: 'beginMove', containerRid: container.rid, rangeId: range.id, to }];
  });
}

/** Whether a database's unsharded collections are together, and none is pinned. */
export function isFreeToMove(group: readonly ContainerRecord[]): boolean {
  const isFree = (container: ContainerRecord) =>
    !rangesOf(container).some((range) => isPinnedRange(container, range));
  return new Set(group.flatMap(shardsOf)).size === 1 && group.every(isFree);
}

function gap(counts: readonly number[], one: number, other: number): number {
  return (counts[one] ?? 0) - (counts[other] ?? 0);
}
