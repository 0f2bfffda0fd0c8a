import { addCounts, FINE_BOUNDS, type HistogramSnapshot } from '../base/index.ts';
import { type Aggregation, METRICS, type MetricName, primaryAggregation } from './catalogue.ts';

/** Mergeable statistics of the values of one metric. */
export interface Summary {
  readonly count: number;
  readonly total: number;
  readonly min: number;
  readonly max: number;
  /** A histogram over `FINE_BOUNDS`. The entry -n stands for n empty buckets. */
  readonly fine?: readonly number[];
  /** Further values, which older stored samples count in wide buckets; in ascending order. */
  readonly buckets?: readonly Bucket[];
}

type Bucket = readonly [lower: number, upper: number, count: number];

/** `count` values that add up to `total`. */
export function summaryOf(total: number, count = 1): Summary {
  return { count, total, min: total / count, max: total / count };
}

/** The values added since `before`. */
export function histogramSummary(now: HistogramSnapshot, before?: HistogramSnapshot): Summary {
  const old = before === undefined ? [] : before.fine;
  if (now.fine === undefined || old === undefined) return wideSummary(now, before);
  return fineSummary(addCounts(now.fine, old, -1), now.sum - (before?.sum ?? 0));
}

function fineSummary(counts: readonly number[], total: number): Summary {
  return {
    count: counts.reduce((all, count) => all + Math.max(0, count), 0),
    total,
    min: FINE_BOUNDS[counts.findIndex((count) => count > 0) - 1] ?? 0,
    max: FINE_BOUNDS[counts.findLastIndex((count) => count > 0)] ?? 0,
    fine: pack(counts),
  };
}

/** Values above the last bound count as up to twice that bound. */
function wideSummary({ bounds, counts, sum }: HistogramSnapshot, before?: HistogramSnapshot): Summary {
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

/** The summary of the values of `a` and `b` together. */
export function merge(a: Summary | undefined, b: Summary): Summary {
  if (a === undefined) return b;
  const merged = {
    count: a.count + b.count,
    total: a.total + b.total,
    min: Math.min(a.min, b.min),
    max: Math.max(a.max, b.max),
    ...((a.fine ?? b.fine) && { fine: pack(addCounts(unpack(a.fine), unpack(b.fine))) }),
  };
  if (a.buckets === undefined && b.buckets === undefined) return merged;
  const byUpper = new Map<number, Bucket>();
  for (const [lower, upper, count] of [...(a.buckets ?? []), ...(b.buckets ?? [])])
    byUpper.set(upper, [lower, upper, count + (byUpper.get(upper)?.[2] ?? 0)]);
  return { ...merged, buckets: [...byUpper.values()].sort((x, y) => x[1] - y[1]) };
}

/** The sum of two sizes over one interval. A size counts as 0 in the samples that lack it. */
export function stack(a: Summary | undefined, b: Summary): Summary {
  return a === undefined ? b : summaryOf(a.total + b.total, Math.max(a.count, b.count));
}

/** The nearest-rank percentile, as the middle of its fine bucket and so within 5 % of the true value. */
export function percentile(summary: Summary, percent: number): number {
  // The half absorbs the rounding errors of fractional counts.
  let rank = Math.ceil((summary.count * percent) / 100) - 0.5;
  for (const [index, count] of countsOf(summary).entries()) {
    rank -= count;
    if (rank <= 0) return middleOf(index);
  }
  return summary.max;
}

/** The number of values up to `limit`, which must be a bucket bound. */
export function countUpTo(summary: Summary | undefined, limit: number): number {
  const counts = summary === undefined ? [] : countsOf(summary).slice(0, FINE_BOUNDS.indexOf(limit) + 1);
  return Math.round(counts.reduce((sum, count) => sum + count, 0));
}

/** The values of a histogram that exceed `limit`. */
export function valuesAbove(summary: Summary, limit: number): Summary {
  const counts = countsOf(summary).map((count, index) => (middleOf(index) > limit ? count : 0));
  return fineSummary(
    counts,
    counts.reduce((sum, count, index) => sum + count * middleOf(index), 0),
  );
}

/** The lower bound of a histogram's highest bucket; 0 if it is empty. */
export function highestLowerBound({ buckets, max }: Summary): number {
  return buckets?.at(-1)?.[0] ?? FINE_BOUNDS[FINE_BOUNDS.indexOf(max) - 1] ?? 0;
}

function middleOf(index: number): number {
  return Number((((FINE_BOUNDS[index - 1] ?? 0) + (FINE_BOUNDS[index] ?? 0)) / 2).toPrecision(4));
}

/** The counts by `FINE_BOUNDS`. A wide bucket spreads evenly over the fine ones in it. */
function countsOf({ fine, buckets = [] }: Summary): number[] {
  const counts = unpack(fine);
  for (const [lower, upper, count] of buckets) {
    const last = FINE_BOUNDS.indexOf(upper);
    while (counts.length <= last) counts.push(0);
    if (upper === 0) counts[0] = (counts[0] ?? 0) + count;
    for (let index = FINE_BOUNDS.indexOf(lower) + 1; index <= last; index++) {
      const width = (FINE_BOUNDS[index] ?? 0) - (FINE_BOUNDS[index - 1] ?? 0);
      counts[index] = (counts[index] ?? 0) + (count * width) / (upper - lower);
    }
  }
  return counts;
}

function pack(counts: readonly number[]): number[] {
  const packed: number[] = [];
  let next = 0;
  counts.forEach((count, index) => {
    if (count <= 0) return;
    if (index > next) packed.push(next - index);
    packed.push(count);
    next = index + 1;
  });
  return packed;
}

function unpack(packed: readonly number[] = []): number[] {
  const counts: number[] = [];
  for (const entry of packed) {
    if (entry > 0) counts.push(entry);
    else for (let empty = entry; empty < 0; empty++) counts.push(0);
  }
  return counts;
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
