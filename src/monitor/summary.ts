import type { HistogramSnapshot } from '../base/index.ts';
import { type Aggregation, METRICS, type MetricName, primaryAggregation } from './catalogue.ts';

/** Mergeable statistics of the values of one metric. */
export interface Summary {
  readonly count: number;
  readonly total: number;
  readonly min: number;
  readonly max: number;
  /** The non-empty buckets of a histogram, in ascending order. */
  readonly buckets?: readonly Bucket[];
}

type Bucket = readonly [lower: number, upper: number, count: number];

/** `count` values that add up to `total`. */
export function summaryOf(total: number, count = 1): Summary {
  return { count, total, min: total / count, max: total / count };
}

/** The values added since `before`. Values above the last bound count as up to twice that bound. */
export function histogramSummary(
  { bounds, counts, sum }: HistogramSnapshot,
  before?: HistogramSnapshot,
): Summary {
  const buckets = counts
    .map((count, index): Bucket => {
      const lower = bounds[index - 1] ?? 0;
      return [lower, bounds[index] ?? 2 * lower, count - (before?.counts[index] ?? 0)];
    })
    .filter(([, , count]) => count > 0);
  return {
    count: buckets.reduce((all, [, , count]) => all + count, 0),
    total: sum - (before?.sum ?? 0),
    min: buckets[0]?.[0] ?? 0,
    max: buckets.at(-1)?.[1] ?? 0,
    buckets,
  };
}

/** The statistics of the values of both. */
export function merge(a: Summary | undefined, b: Summary): Summary {
  if (a === undefined) return b;
  const merged = {
    count: a.count + b.count,
    total: a.total + b.total,
    min: Math.min(a.min, b.min),
    max: Math.max(a.max, b.max),
  };
  if (a.buckets === undefined || b.buckets === undefined) return merged;
  const byUpper = new Map<number, Bucket>();
  for (const [lower, upper, count] of [...a.buckets, ...b.buckets])
    byUpper.set(upper, [lower, upper, count + (byUpper.get(upper)?.[2] ?? 0)]);
  return { ...merged, buckets: [...byUpper.values()].sort((x, y) => x[1] - y[1]) };
}

/** The sum of two sizes over one interval. A size counts as 0 in the samples that lack it. */
export function stack(a: Summary | undefined, b: Summary): Summary {
  return a === undefined ? b : summaryOf(a.total + b.total, Math.max(a.count, b.count));
}

/** By nearest rank, interpolated within the bucket. */
export function percentile({ count, buckets = [], max }: Summary, percent: number): number {
  let rank = Math.ceil((count * percent) / 100);
  for (const [lower, upper, inBucket] of buckets) {
    if (rank <= inBucket) return lower + ((upper - lower) * rank) / inBucket;
    rank -= inBucket;
  }
  return max;
}

/** The number of values up to `limit`, which must be a bucket bound. */
export function countUpTo(summary: Summary | undefined, limit: number): number {
  return (summary?.buckets ?? []).reduce((sum, [, upper, count]) => (upper <= limit ? sum + count : sum), 0);
}

/** The value that charts, APIs and alerts all use; null without data. */
export function aggregate(
  name: MetricName,
  summary: Summary | undefined,
  aggregation: Aggregation = primaryAggregation(name),
): number | null {
  const { kind } = METRICS[name];
  if (summary === undefined) return kind === 'events' || aggregation === 'Count' ? 0 : null;
  if (aggregation === 'Count') return summary.count;
  if (kind === 'latency') return percentile(summary, 99);
  const average = summary.total / summary.count;
  if (kind === 'ratio') return average;
  const total = kind === 'events' ? summary.total : average;
  return { Total: total, Average: average, Minimum: summary.min, Maximum: summary.max }[aggregation];
}
