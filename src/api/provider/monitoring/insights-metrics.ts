/** Azure Monitor's metrics API. */
import type { JsonObject } from '../../../base/index.ts';
import {
  AGGREGATIONS,
  type Aggregation,
  aggregate,
  METRIC_NAMES,
  METRICS,
  type MetricName,
  oneOf,
  pointTimes,
  primaryAggregation,
  type Series,
  type TimeSpan,
} from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { badRequest } from '../http/errors.ts';
import { list, ok } from '../http/exchange.ts';
import { ACCOUNT } from '../http/paths.ts';
import type { Call, Route } from '../http/route.ts';
import { localized } from './provider-metrics.ts';
import { AVAILABILITIES, isoTime, spanOf } from './time-span.ts';

export const INSIGHTS = '/providers/Microsoft.Insights';
const METRIC_NAMESPACE = 'Microsoft.DocumentDB/databaseAccounts';
const TOP_DEFAULT = 10;
const FILTER_TERM = /\b(\w+) +(eq|ne) +'((?:[^']|'')*)'/gi;

export const INSIGHTS_METRIC_ROUTES: readonly Route[] = [
  { method: 'GET', path: `${ACCOUNT}${INSIGHTS}/metricDefinitions`, run: definitions },
  { method: 'GET', path: `${ACCOUNT}${INSIGHTS}/metrics`, run: metrics },
];

function describe(call: Call, name: MetricName): JsonObject {
  const { unit, description } = METRICS[name];
  return { id: `${call.id}/${name}`, name: localized(name), displayDescription: description, unit };
}

function definitions(call: Call): HttpResponse {
  const rows = METRIC_NAMES.map((name) => ({
    ...describe(call, name),
    resourceId: call.account().id,
    namespace: METRIC_NAMESPACE,
    isDimensionRequired: false,
    primaryAggregationType: primaryAggregation(name),
    supportedAggregationTypes: [...AGGREGATIONS],
    metricAvailabilities: AVAILABILITIES,
    dimensions: METRICS[name].dimensions.map(localized),
  }));
  return list(rows);
}

async function metrics(call: Call): Promise<HttpResponse> {
  const { query, provider } = call;
  const { hosted, record } = call.account();
  const interval = query.get('interval') ?? 'PT1M';
  // The Azure CLI encodes the time span twice.
  const timespan = query.get('timespan')?.replaceAll(/%(3A|2F|2B)/gi, decodeURIComponent);
  const [start, end] = timespan?.split('/') ?? [];
  await hosted.monitor.refresh();
  const span = spanOf(provider.options.runtime.nowMs(), interval, start, end);
  const names = listOf(METRIC_NAMES, query.get('metricnames') || 'TotalRequests', 'metric');
  return ok({
    cost: 0,
    timespan: `${isoTime(span.fromMs)}/${isoTime(span.toMs)}`,
    interval,
    namespace: METRIC_NAMESPACE,
    resourceregion: record.location,
    value: names.map((name) => ({
      ...describe(call, name),
      type: 'Microsoft.Insights/metrics',
      errorCode: 'Success',
      timeseries: timeSeries(call, name, span),
    })),
  });
}

function timeSeries({ query, account }: Call, name: MetricName, span: Required<TimeSpan>): JsonObject[] {
  const aggregations = listOf(
    AGGREGATIONS,
    query.get('aggregation') || primaryAggregation(name),
    'aggregation',
  );
  const top = Number(query.get('top') ?? TOP_DEFAULT);
  if (!Number.isInteger(top) || top < 1) throw badRequest('top must be a positive integer.');
  const filter = parseFilter(name, query.get('$filter') ?? '');
  const splitBy = Object.keys({ ...filter.dimensions, ...filter.excluded });
  const direction = / asc$/i.test(query.get('orderby') ?? '') ? 1 : -1;
  const rank = ({ whole }: Series) => direction * (aggregate(name, whole, aggregations[0]) ?? 0);
  const { history } = account().hosted.monitor;
  const all = history
    .query(name, { ...span, ...filter, splitBy })
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, top);
  const times = pointTimes(span, all.length);
  const rowOf = (series?: Series) => ({
    metadatavalues: splitBy.map((dimension, index) => ({
      name: localized(dimension.toLowerCase()),
      value: series?.labels[index] ?? '',
    })),
    data: times.map((time) => {
      const entryOf = (one: Aggregation) => [
        one.toLowerCase(),
        aggregate(name, series?.points.get(time), one) ?? undefined,
      ];
      return { timeStamp: isoTime(time), ...Object.fromEntries(aggregations.map(entryOf)) };
    }),
  });
  return splitBy.length > 0 ? all.map(rowOf) : [rowOf(all[0])];
}

function listOf<T extends string>(names: readonly T[], text: string, what: string): T[] {
  return [...new Set(text.split(',').map((name) => oneOf(names, name.trim(), what)))];
}

/** Terms of one dimension are alternatives; terms of different dimensions must all hold. */
function parseFilter(name: MetricName, filter: string) {
  if (filter.replaceAll(FILTER_TERM, '').replaceAll(/\b(and|or)\b|[\s()]/gi, '') !== '')
    throw badRequest("$filter takes terms such as Region eq '*' or StatusCode ne '200'.");
  const dimensions: Record<string, string[]> = {};
  const excluded: Record<string, string[]> = {};
  for (const [, given, operator = '', value = ''] of filter.matchAll(FILTER_TERM)) {
    const dimension = oneOf(METRICS[name].dimensions, given, `dimension of ${name}`);
    const target = operator.toLowerCase() === 'eq' ? dimensions : excluded;
    target[dimension] = [...(target[dimension] ?? []), value.replaceAll("''", "'")];
  }
  return { dimensions, excluded };
}
