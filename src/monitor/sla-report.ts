/** The four SLAs of an account and its regions, with staleness, throughput by partition and storage. */
import { type AccountState, servingRegions, writeRegions } from '../account/index.ts';
import { type Aggregation, METRICS, type MetricName } from './catalogue.ts';
import {
  DAY_MS,
  type Dimensions,
  type History,
  HOUR_MS,
  MINUTE_MS,
  pointTimes,
  SAMPLE_MS,
  type Series,
  type TimeSpan,
} from './history.ts';
import type { Monitor } from './monitor.ts';
import { resourceReport } from './resources.ts';
import { namesOf } from './sampler.ts';
import { aggregate, countUpTo, histogramSummary, percentile, type Summary } from './summary.ts';

const READS = { OperationKind: ['read'] };
const WRITES = { OperationKind: ['write'] };
const CONNECTIONS = { OperationKind: ['connection'] };

const FIGURES: Readonly<Record<string, { metric: MetricName; only?: Dimensions; as?: Aggregation }>> = {
  requests: { metric: 'ThroughputCompliance', as: 'Count' },
  throttled: { metric: 'ThrottledRequests' },
  requestUnits: { metric: 'TotalRequestUnits' },
  probes: { metric: 'ConsistencyCompliance', as: 'Count' },
  skippedProbes: { metric: 'SkippedProbes' },
  refusedConnections: { metric: 'ServiceAvailability', only: CONNECTIONS, as: 'Count' },
  uptime: { metric: 'RegionUp' },
  availability: { metric: 'ServiceAvailability' },
  readAvailability: { metric: 'ServiceAvailability', only: READS },
  writeAvailability: { metric: 'ServiceAvailability', only: WRITES },
  throughput: { metric: 'ThroughputCompliance' },
  consistency: { metric: 'ConsistencyCompliance' },
  readP99Ms: { metric: 'LatencyP99', only: READS },
  writeP99Ms: { metric: 'LatencyP99', only: WRITES },
  queryP99Ms: { metric: 'QueryLatencyP99' },
};

const CURVE_MS = [0, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000];

/** The body of `GET /slas`, for the last `lengthMs`. */
export function slaReport(monitor: Monitor, lengthMs: number) {
  const { history, state } = monitor;
  const coarseMs = lengthMs <= DAY_MS ? MINUTE_MS : HOUR_MS;
  const span = { ...history.last(lengthMs), stepMs: lengthMs <= HOUR_MS ? SAMPLE_MS : coarseMs };
  const containers = containerUsages(monitor);
  const peaks = byPartition(history, 'MaxRUsPerSecond', lengthMs);
  const throttled = byPartition(history, 'PartitionThrottledRequests', lengthMs);
  const lags = history.query('ReplicationLag', { ...span, splitBy: ['TargetRegion'] });
  const figuresIn = (region: string) =>
    figuresOf(
      history,
      span,
      region,
      lags.filter(({ labels }) => region === '*' || labels[0] === region),
    );
  return {
    rateLimit: monitor.isRateLimited,
    stepSeconds: span.stepMs / 1000,
    targets: targetsOf(state),
    account: figuresIn('*'),
    regions: state.regions.map(({ name }) => ({ region: name, ...figuresIn(name) })),
    resources: resourceReport(history, span),
    staleness: stalenessOf(monitor, span),
    partitions: containers.flatMap(({ place, ranges }) =>
      ranges.map(({ id, ...usage }) => {
        const key = JSON.stringify([place.region, place.database, place.container, id]);
        return {
          ...place,
          range: id,
          ...usage,
          peak: peaks.get(key) ?? 0,
          throttled: throttled.get(key) ?? 0,
        };
      }),
    ),
    storage: containers.map(({ place, ranges }) => ({
      ...place,
      bytes: ranges.reduce((sum, { bytes }) => sum + bytes, 0),
      items: ranges.reduce((sum, { items }) => sum + items, 0),
    })),
  };
}

/** A metric over the last `lengthMs`, by the JSON text of its labels. */
function byPartition(history: History, metric: MetricName, lengthMs: number): Map<string, number | null> {
  const series = history.query(metric, { ...history.last(lengthMs), splitBy: METRICS[metric].dimensions });
  return new Map(series.map(({ labels, whole }) => [JSON.stringify(labels), aggregate(metric, whole)]));
}

/** The latest usage of each container in each region. */
export function containerUsages({ readings, state }: Monitor) {
  return readings.flatMap(({ region, usage }) =>
    usage.containers.flatMap(({ rid, ranges }) => {
      const names = namesOf(state, rid);
      return names === undefined
        ? []
        : { place: { region, database: names[0], container: names[1] }, ranges };
    }),
  );
}

/** What the hosted service promises for an account of this shape. */
function targetsOf(state: AccountState) {
  const isReplicated = servingRegions(state).length > 1;
  return {
    readAvailability: isReplicated ? 99.999 : 99.99,
    writeAvailability: writeRegions(state).length > 1 ? 99.999 : 99.99,
    throughput: 99.99,
    consistency: 100,
    latencyMs: 10,
  };
}

/** `lags` has the `ReplicationLag` of each region that the figures cover. */
function figuresOf(history: History, span: Required<TimeSpan>, region: string, lags: readonly Series[]) {
  const summary: Record<string, number | null> = {};
  const points = pointTimes(span).map((time): typeof summary & { time: number } => ({ time }));
  for (const [name, { metric, only, as }] of Object.entries(FIGURES)) {
    const [series] = history.query(metric, { ...span, dimensions: { ...only, Region: [region] } });
    summary[name] = aggregate(metric, series?.whole, as);
    for (const point of points) point[name] = aggregate(metric, series?.points.get(point.time), as);
  }
  const worstLag = (pick: (series: Series) => Summary | undefined) => {
    const values = lags.flatMap((series) => aggregate('ReplicationLag', pick(series)) ?? []);
    return values.length === 0 ? null : Math.max(...values);
  };
  summary.replicationLagMs = worstLag(({ whole }) => whole);
  for (const point of points) point.replicationLagMs = worstLag((series) => series.points.get(point.time));
  return { summary, points };
}

function stalenessOf({ history, readings }: Monitor, { fromMs, toMs }: TimeSpan) {
  const query = { fromMs, toMs, splitBy: METRICS.ReplicationLatency.dimensions };
  const arrivals = history.query('ReplicationLatency', { ...query, isFinalOnly: true });
  const withOverdue = history.query('ReplicationLatency', query);
  return readings.flatMap(({ region: source, peers }) =>
    peers.flatMap(({ region: target, missing }) => {
      const [arrived, all] = [arrivals, withOverdue].map(
        (pairs) => pairs.find(({ labels }) => labels[0] === source && labels[1] === target)?.whole,
      );
      const curve = curveOf(arrived, histogramSummary(missing));
      const at = (percent: number) => (all === undefined ? null : percentile(all, percent));
      return curve.length === 0 ? [] : { source, target, p50Ms: at(50), p99Ms: at(99), curve };
    }),
  );
}

/** Probabilistically bounded staleness. A write that has been missing for longer than `ms` counts as late. */
function curveOf(arrived: Summary | undefined, missing: Summary) {
  return CURVE_MS.flatMap((ms) => {
    const decided = (arrived?.count ?? 0) + missing.count - countUpTo(missing, ms);
    return decided === 0 ? [] : { ms, probability: countUpTo(arrived, ms) / decided };
  });
}
