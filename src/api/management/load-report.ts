/** The requests of one container or of all, by status: the member `load` of `GET /slas`. */
import { aggregate, type Monitor, pointTimes } from '../../monitor/index.ts';

const FILTERS = { region: 'Region', database: 'DatabaseName', container: 'CollectionName' };

/**
 * Each point and the summary have `requests`, `requestUnits`, and a count for each status from 400 on. A
 * point's `seconds` are those that it covers: none before the first sample, and fewer at the end.
 */
export function loadReport({ history }: Monitor, query: URLSearchParams, lengthMs: number, stepMs: number) {
  const span = { ...history.last(lengthMs), stepMs };
  const dimensions = Object.fromEntries(
    Object.entries(FILTERS).map(([name, dimension]) => [dimension, [query.get(name) || '*']]),
  );
  const summary: Record<string, number> = {};
  const firstMs = history.firstMs('TotalRequests', span.fromMs);
  const points = pointTimes(span).map((time): typeof summary & { time: number } => {
    const coveredMs = Math.min(time + stepMs, span.toMs) - Math.max(time, firstMs);
    return { time, seconds: Math.max(0, coveredMs) / 1000 };
  });
  const add = (metric: 'TotalRequests' | 'TotalRequestUnits', namesOf: (status: string) => string[]) => {
    for (const series of history.query(metric, { ...span, dimensions, splitBy: ['StatusCode'] })) {
      for (const name of namesOf(series.labels[0] ?? '')) {
        summary[name] = (summary[name] ?? 0) + (aggregate(metric, series.whole) ?? 0);
        for (const point of points)
          point[name] = (point[name] ?? 0) + (aggregate(metric, series.points.get(point.time)) ?? 0);
      }
    }
  };
  add('TotalRequests', (status) => (Number(status) >= 400 ? ['requests', status] : ['requests']));
  add('TotalRequestUnits', () => ['requestUnits']);
  return { summary, points };
}
