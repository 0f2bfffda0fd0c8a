import type { AccountView } from '../account-view.ts';
import { userContainers } from '../probe-container.ts';
import { rangesOf } from '../ranges.ts';
import { type MoveCommand, moveObstacle, whyImmovable } from './moves.ts';
import { partitionCounts, shardOf } from './shard-state.ts';

/**
 * The move that best evens out the shards' partitions: first those of each container, then their totals.
 * Every proposal reduces one of these imbalances and never raises the first, so balancing ends.
 */
export function balancingMove(account: Pick<AccountView, 'state' | 'offerFor'>): MoveCommand | undefined {
  const { state } = account;
  const containers = userContainers(state);
  const totals = partitionCounts(state, containers);
  const candidates = containers.flatMap((container) => {
    const counts = partitionCounts(state, [container]);
    const [to = 0] = [...counts.keys()].sort((a, b) => gap(counts, a, b) || gap(totals, a, b));
    return rangesOf(container).flatMap((range) => {
      const [partition] = range.partitions;
      if (container.placements?.[partition.id]?.isPinned || whyImmovable(account, container, range))
        return [];
      const from = shardOf(container, partition);
      const [ownGap, totalGap] = [gap(counts, from, to), gap(totals, from, to)];
      if (ownGap < 1 || Math.max(ownGap, totalGap) < 2) return [];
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
  const best = candidates.findLast((candidate) => moveObstacle(state, candidate) === undefined);
  return best && { kind: 'beginMove', containerRid: best.containerRid, rangeId: best.rangeId, to: best.to };
}

function gap(counts: readonly number[], one: number, other: number): number {
  return (counts[one] ?? 0) - (counts[other] ?? 0);
}
