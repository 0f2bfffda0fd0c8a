/** A shard's metrics name every range of its containers. Sent whole, they would grow with the cluster. */
import { type AccountState, isInShard, rangesOf } from '../../account/index.ts';
import type { RegionMetrics } from '../../api/management/index.ts';
import type { ContainerConsumption } from '../../engine/index.ts';

/** Without the ranges of other shards for which this one has counted nothing. `view` is the shard's. */
export function withOwnRanges(metrics: RegionMetrics, view: AccountState): RegionMetrics {
  return withRanges(metrics, ({ rid, ranges }) => {
    const record = view.containers[rid];
    if (record === undefined) return ranges;
    const own = rangesOf(record)
      .filter(({ partitions }) => partitions.some((one) => isInShard(view, record, one)))
      .map(({ id }) => id);
    return ranges.filter((one) => own.includes(one.id) || one.peak + one.throttled + one.bytes > 0);
  });
}

/** Puts the ranges in a sum of shards back into key order. */
export function withOrderedRanges(metrics: RegionMetrics, { containers }: AccountState): RegionMetrics {
  return withRanges(metrics, ({ rid, ranges }) => {
    const record = containers[rid];
    const places = new Map((record ? rangesOf(record) : []).map(({ id }, place) => [id, place]));
    return ranges.toSorted((a, b) => (places.get(a.id) ?? places.size) - (places.get(b.id) ?? places.size));
  });
}

function withRanges(
  metrics: RegionMetrics,
  rangesIn: (container: ContainerConsumption) => ContainerConsumption['ranges'],
): RegionMetrics {
  const containers = metrics.usage.containers.map((one) => ({ ...one, ranges: rangesIn(one) }));
  return { ...metrics, usage: { ...metrics.usage, containers } };
}
