/**
 * Exports the accounts' metrics to an OpenTelemetry collector, at a fixed interval.
 *
 * The regions already keep their own counters and histograms, so this file creates none of the SDK's
 * instruments. At each export it reads every account's totals, and converts them to the SDK's data points.
 */

import { ValueType } from '@opentelemetry/api';
import { millisToHrTime } from '@opentelemetry/core';
import type { Resource } from '@opentelemetry/resources';
import {
  AggregationTemporality,
  DataPointType,
  MeterProvider,
  type MetricData,
  type MetricProducer,
  PeriodicExportingMetricReader,
  type PushMetricExporter,
  type ScopeMetrics,
} from '@opentelemetry/sdk-metrics';
import type { Runtime } from '../../runtime/index.ts';
import { SeriesIntervals } from './series-intervals.ts';
import type { MetricFamily, Telemetry, TelemetrySettings } from './telemetry.ts';

interface Source {
  readonly account: string;
  readonly read: () => Promise<readonly MetricFamily[]>;
  readonly isDelta: boolean;
  readonly intervals: SeriesIntervals;
}

/** Starts the periodic export. `add` includes an account, and returns the function that removes it again. */
export function openMetrics(
  runtime: Runtime,
  resource: Resource,
  exporter: PushMetricExporter,
  { metricIntervalMs, metricTimeoutMs, isDelta = false }: TelemetrySettings,
): { readonly add: Telemetry['addMetrics']; close(): Promise<void> } {
  const sources = new Set<Source>();
  const scopeOf = async (source: Source): Promise<ScopeMetrics> => {
    const families = (await source.read()).filter(({ samples }) => samples.length > 0);
    const endMs = runtime.nowMs();
    const metrics = families.map((family) => dataOf(family, source, endMs));
    source.intervals.end(endMs);
    return { scope: { name: 'orrery' }, metrics };
  };
  const producer: MetricProducer = {
    async collect() {
      const results = await Promise.allSettled([...sources].map(scopeOf));
      const scopeMetrics = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
      const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
      return { resourceMetrics: { resource, scopeMetrics }, errors };
    },
  };
  const reader = new PeriodicExportingMetricReader({
    exporter,
    exportIntervalMillis: metricIntervalMs,
    exportTimeoutMillis: Math.min(metricTimeoutMs, metricIntervalMs),
    metricProducers: [producer],
  });
  const provider = new MeterProvider({ resource, readers: [reader] });
  return {
    add(account, read) {
      const source = { account, read, isDelta, intervals: new SeriesIntervals(isDelta, runtime.nowMs()) };
      sources.add(source);
      return () => void sources.delete(source);
    },
    close: () => provider.shutdown(),
  };
}

function dataOf({ name, type, help, samples }: MetricFamily, source: Source, endMs: number): MetricData {
  const { account, isDelta, intervals } = source;
  const common = {
    // The name has the unit already, and a receiver would append it again.
    descriptor: { name, description: help, unit: '', valueType: ValueType.DOUBLE },
    aggregationTemporality: isDelta ? AggregationTemporality.DELTA : AggregationTemporality.CUMULATIVE,
  };
  const endTime = millisToHrTime(endMs);
  const points = samples.map(({ labels, value: total }) => {
    const { startMs, value } =
      type === 'gauge'
        ? { startMs: endMs, value: total }
        : intervals.next(name + JSON.stringify(labels), total, endMs);
    return { startTime: millisToHrTime(startMs), endTime, attributes: { account, ...labels }, value };
  });
  if (type === 'histogram') {
    const dataPoints = points.flatMap(({ value, ...point }) => {
      if (typeof value === 'number') return [];
      const buckets = { boundaries: [...value.bounds], counts: [...value.counts] };
      const count = buckets.counts.reduce((total, one) => total + one, 0);
      return [{ ...point, value: { buckets, count, sum: value.sum } }];
    });
    return { ...common, dataPointType: DataPointType.HISTOGRAM, dataPoints };
  }
  // NaN stands for a figure without observations, and JSON has no form for it.
  const dataPoints = points.flatMap(({ value, ...point }) =>
    typeof value === 'number' && Number.isFinite(value) ? [{ ...point, value }] : [],
  );
  return type === 'gauge'
    ? { ...common, dataPointType: DataPointType.GAUGE, dataPoints }
    : { ...common, dataPointType: DataPointType.SUM, isMonotonic: true, dataPoints };
}
