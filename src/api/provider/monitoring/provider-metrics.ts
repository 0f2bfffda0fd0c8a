/** The provider's own metrics and usages, which predate Azure Monitor. Paths name resources by rid. */
import { foldedRegionName } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import {
  aggregate,
  containerUsages,
  type Dimensions,
  METRICS,
  type MetricName,
  namesOf,
  oneOf,
  percentile,
  pointTimes,
  primaryAggregation,
  type Series,
  type Summary,
} from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest, found } from '../http/errors.ts';
import { list } from '../http/exchange.ts';
import { ACCOUNT } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { AVAILABILITIES, isoTime, spanOf } from './time-span.ts';

interface View {
  readonly metric: MetricName;
  readonly only?: Dimensions;
  readonly isRate?: boolean;
}

const withStatus = (...codes: number[]): View => ({
  metric: 'TotalRequests',
  only: { StatusCode: codes.map(String) },
});

const VIEWS: Readonly<Record<string, View>> = {
  'Total Requests': { metric: 'TotalRequests' },
  'Average Requests per Second': { metric: 'TotalRequests', isRate: true },
  'Http 2xx': withStatus(200, 201, 204),
  'Http 3xx': withStatus(304),
  'Http 400': withStatus(400),
  'Internal Server Error': withStatus(500),
  'Service Unavailable': withStatus(503),
  'Throttled Requests': { metric: 'ThrottledRequests' },
  'Total Request Units': { metric: 'TotalRequestUnits' },
  'Max RUs Per Second': { metric: 'MaxRUsPerSecond' },
  'Data Size': { metric: 'DataUsage' },
  'Document Count': { metric: 'DocumentCount' },
  'Service Availability': { metric: 'ServiceAvailability' },
  'Consistency Level': { metric: 'ConsistencyCompliance' },
  'Throughput Compliance': { metric: 'ThroughputCompliance' },
  'Observed Read Latency': { metric: 'LatencyP99', only: { OperationKind: ['read'] } },
  'Observed Write Latency': { metric: 'LatencyP99', only: { OperationKind: ['write'] } },
};

const STALENESS = 'Probabilistic Bounded Staleness';
const PERCENTILES = [10, 25, 50, 75, 90, 95, 99];
const RANGE_QUOTA_BYTES = 50 * 1024 ** 3;

const DATABASE = '/databases/{databaseRid}';
const COLLECTION = `${DATABASE}/collections/{collectionRid}`;
const PARTITIONS = `${COLLECTION}/partitions`;
const RANGE = `${COLLECTION}/partitionKeyRangeId/{range}`;

const get = (path: string, run: Route['run']): Route => ({ method: 'GET', path: ACCOUNT + path, run });
const alsoByRegion = (...scopes: string[]) => scopes.flatMap((scope) => [scope, `/region/{Region}${scope}`]);

export const PROVIDER_METRIC_ROUTES: readonly Route[] = [
  ...alsoByRegion('', DATABASE, COLLECTION).map((scope) => get(`${scope}/metrics`, metrics)),
  ...alsoByRegion(PARTITIONS, RANGE).map((scope) =>
    get(`${scope}/metrics`, (call) => metrics(call, ['PartitionKeyRangeId'])),
  ),
  ...['', DATABASE, COLLECTION].flatMap((scope) => [
    get(`${scope}/metricDefinitions`, definitions),
    get(`${scope}/usages`, usages),
  ]),
  get(`${PARTITIONS}/usages`, (call) => usages(call, true)),
  get('/percentile/metrics', staleness),
  get('/targetRegion/{TargetRegion}/percentile/metrics', staleness),
  get('/sourceRegion/{SourceRegion}/targetRegion/{TargetRegion}/percentile/metrics', staleness),
];

/** The form in which both metrics APIs give names. */
export function localized(value: string): JsonObject {
  return { value, localizedValue: value };
}

/** The dimensions that the path fixes. @throws ProviderError 404 */
function scopeOf({ account, param }: Call): Dimensions {
  const { state } = account().hosted.directory;
  const scope: Record<string, string[]> = {};
  for (const dimension of ['Region', 'SourceRegion', 'TargetRegion'].filter(param)) {
    const region = state.regions.find(
      ({ name }) => foldedRegionName(name) === foldedRegionName(param(dimension)),
    );
    scope[dimension] = [found(region, `The region '${param(dimension)}'`).name];
  }
  const names = (rid: string) => found(namesOf(state, rid), `The resource with the rid '${rid}'`);
  if (param('databaseRid')) scope.DatabaseName = [names(param('databaseRid'))[0]];
  if (param('collectionRid')) scope.CollectionName = [names(param('collectionRid'))[1]];
  if (param('range')) scope.PartitionKeyRangeId = [param('range')];
  return scope;
}

/** Reads `$filter` leniently, because published samples lack quotes. */
function filterOf({ query, provider }: Call) {
  const filter = query.get('$filter');
  if (filter === null) throw badRequest('The query parameter $filter is required.');
  const term = (name: string) => new RegExp(`${name} eq (?:[a-z]*')?([^'\\s)]+)`, 'i').exec(filter)?.[1];
  const timeGrain = term('timeGrain') ?? 'PT5M';
  const span = spanOf(provider.options.runtime.nowMs(), timeGrain, term('startTime'), term('endTime'));
  const names = [...filter.matchAll(/name\.value eq '([^']*)'/gi)].map(([, name]) => name);
  return { names, span, head: { timeGrain, startTime: isoTime(span.fromMs), endTime: isoTime(span.toMs) } };
}

function viewsWith(dimensions: readonly string[]): [string, View][] {
  return Object.entries(VIEWS).filter(([, { metric }]) =>
    dimensions.every((name) => METRICS[metric].dimensions.includes(name)),
  );
}

function unitOf({ metric, isRate }: View): string {
  return isRate ? 'CountPerSecond' : METRICS[metric].unit.replace('Seconds', 'seconds');
}

function definitions(call: Call): HttpResponse {
  const rows = viewsWith(Object.keys(scopeOf(call))).map(([name, view]) => ({
    name: localized(name),
    unit: unitOf(view),
    primaryAggregationType: primaryAggregation(view.metric).replace('Count', 'Total'),
    resourceUri: call.id.slice(0, call.id.lastIndexOf('/')),
    metricAvailabilities: AVAILABILITIES,
  }));
  return list(rows);
}

async function metrics(call: Call, splitBy: readonly string[] = []): Promise<HttpResponse> {
  const { monitor } = call.account().hosted;
  const scope = scopeOf(call);
  await monitor.refresh();
  const { names, span, head } = filterOf(call);
  const views = new Map(viewsWith([...Object.keys(scope), ...splitBy]));
  const wanted = names.map((name) => oneOf([...views.keys()], name, 'metric of this resource'));
  const rows = [...views].flatMap(([name, view]) => {
    if (wanted.length > 0 && !wanted.includes(name)) return [];
    const all = monitor.history.query(view.metric, {
      ...span,
      splitBy,
      dimensions: { ...scope, ...view.only },
    });
    const times = pointTimes(span, all.length);
    const rowOf = (series?: Series) => ({
      ...head,
      ...partitionFields(series?.labels[0]),
      name: localized(name),
      unit: unitOf(view),
      metricValues: times.map((time) => ({
        timestamp: isoTime(time),
        ...pointOf(view, series?.points.get(time), span.stepMs),
      })),
    });
    return splitBy.length > 0 ? all.map(rowOf) : [rowOf(all[0])];
  });
  return list(rows);
}

function pointOf({ metric, isRate }: View, summary: Summary | undefined, stepMs: number): JsonObject {
  const _count = summary?.count ?? 0;
  if (isRate) return { _count, average: (1000 * _count) / stepMs, total: (1000 * _count) / stepMs };
  return {
    _count,
    total: aggregate(metric, summary, 'Total'),
    average: aggregate(metric, summary, 'Average'),
    minimum: aggregate(metric, summary, 'Minimum'),
    maximum: aggregate(metric, summary, 'Maximum'),
  };
}

function partitionFields(range: string | undefined): JsonObject {
  return range === undefined ? {} : { partitionId: range, partitionKeyRangeId: range };
}

async function staleness(call: Call): Promise<HttpResponse> {
  const { monitor } = call.account().hosted;
  await monitor.refresh();
  const { names, span, head } = filterOf(call);
  for (const name of names) oneOf([STALENESS], name, 'percentile metric');
  const query = { ...span, dimensions: scopeOf(call), splitBy: ['SourceRegion', 'TargetRegion'] };
  const rows = monitor.history
    .query('ReplicationLatency', query)
    .map(({ labels: [source, target], points }) => ({
      ...head,
      name: localized(`${STALENESS}-S-${source}-T-${target}`),
      unit: 'Milliseconds',
      metricValues: [...points].map(([time, summary]) => ({
        timestamp: isoTime(time),
        _count: summary.count,
        ...Object.fromEntries(PERCENTILES.map((percent) => [`P${percent}`, percentile(summary, percent)])),
      })),
    }));
  return list(rows);
}

/** Storage in the first region. The limit grows as ranges split. */
async function usages(call: Call, isByPartition = false): Promise<HttpResponse> {
  const { monitor } = call.account().hosted;
  const { DatabaseName, CollectionName } = scopeOf(call);
  await monitor.refresh();
  const first = monitor.readings[0]?.region;
  const ranges = containerUsages(monitor)
    .filter(({ place }) => place.region === first)
    .filter(({ place }) => DatabaseName?.includes(place.database) ?? true)
    .filter(({ place }) => CollectionName?.includes(place.container) ?? true)
    .flatMap((container) => container.ranges);
  const usageOf = (name: string, group: typeof ranges) => ({
    name: localized(name),
    unit: 'Bytes',
    quotaPeriod: 'P1D',
    limit: Math.max(1, group.length) * RANGE_QUOTA_BYTES,
    currentValue: group.reduce((sum, { bytes }) => sum + bytes, 0),
  });
  if (!isByPartition) return list([usageOf('Storage', ranges)]);
  return list(
    ranges.map((range) => ({ ...usageOf('Partition Storage', [range]), ...partitionFields(range.id) })),
  );
}
