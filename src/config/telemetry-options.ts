/** Decides from the standard OTEL_* variables what is exported. OpenTelemetry's SDK reads the others. */
import type { OtlpProtocol, TelemetrySettings } from '../monitor/index.ts';
import type { Environment } from './flags.ts';

const PROTOCOLS: readonly OtlpProtocol[] = ['http/protobuf', 'http/json', 'grpc'];

export interface TelemetryOptions extends TelemetrySettings {
  /** Other programs share these variables, so a value that Orrery cannot use does not fail a start. */
  readonly warnings: readonly string[];
}

export function readTelemetryOptions(env: Environment): TelemetryOptions {
  const warnings: string[] = [];
  const isDisabled = env.OTEL_SDK_DISABLED?.trim().toLowerCase() === 'true';
  const traces = isDisabled ? undefined : readSignal(env, 'TRACES', warnings);
  const metrics = isDisabled ? undefined : readSignal(env, 'METRICS', warnings);
  const readCount = (signal: OtlpProtocol | undefined, name: string, standard: number): number => {
    const text = env[name]?.trim();
    if (!text || signal === undefined) return standard;
    if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
    warnings.push(`${name} must be a positive whole number; using ${standard}`);
    return standard;
  };
  const metricIntervalMs = readCount(metrics, 'OTEL_METRIC_EXPORT_INTERVAL', 60_000);
  const metricTimeoutMs = readCount(metrics, 'OTEL_METRIC_EXPORT_TIMEOUT', 30_000);
  const spanBatches = {
    scheduledDelayMillis: readCount(traces, 'OTEL_BSP_SCHEDULE_DELAY', 5_000),
    exportTimeoutMillis: readCount(traces, 'OTEL_BSP_EXPORT_TIMEOUT', 30_000),
    maxQueueSize: readCount(traces, 'OTEL_BSP_MAX_QUEUE_SIZE', 2_048),
    maxExportBatchSize: readCount(traces, 'OTEL_BSP_MAX_EXPORT_BATCH_SIZE', 512),
  };
  const sampling = readSampling(traces ? env : {}, warnings);
  const preference = 'OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE';
  const temporality = (metrics && env[preference]?.trim().toLowerCase()) || 'cumulative';
  const isDelta = temporality === 'delta' || temporality === 'lowmemory';
  if (!isDelta && temporality !== 'cumulative')
    warnings.push(`${preference} must be cumulative, delta or lowmemory; using cumulative`);
  return {
    traces,
    metrics,
    metricIntervalMs,
    metricTimeoutMs,
    ...(isDelta && { isDelta }),
    sampling,
    spanBatches,
    warnings,
  };
}

function readSampling(env: Environment, warnings: string[]): TelemetryOptions['sampling'] {
  const name = env.OTEL_TRACES_SAMPLER?.trim().toLowerCase() || 'parentbased_always_on';
  const followsParent = name.startsWith('parentbased_');
  const root = name.replace(/^parentbased_/, '');
  if (root === 'always_on' || root === 'always_off')
    return { ratio: root === 'always_on' ? 1 : 0, followsParent };
  if (root !== 'traceidratio') {
    warnings.push('OTEL_TRACES_SAMPLER names an unknown sampler; using parentbased_always_on');
    return { ratio: 1, followsParent: true };
  }
  const ratio = Number(env.OTEL_TRACES_SAMPLER_ARG?.trim() || 1);
  if (ratio >= 0 && ratio <= 1) return { ratio, followsParent };
  warnings.push('OTEL_TRACES_SAMPLER_ARG must be a number from 0 to 1; using 1');
  return { ratio: 1, followsParent };
}

/** No warning echoes an endpoint, which may hold a password. */
function readSignal(env: Environment, signal: string, warnings: string[]): OtlpProtocol | undefined {
  const setting = (name: string) =>
    [`OTEL_EXPORTER_OTLP_${signal}_${name}`, `OTEL_EXPORTER_OTLP_${name}`]
      .map((variable) => ({ variable, text: env[variable]?.trim() ?? '' }))
      .find(({ text }) => text !== '');
  const refuse = (problem: string) =>
    void warnings.push(`${signal.toLowerCase()} are not exported: ${problem}`);
  const endpoint = setting('ENDPOINT');
  const exporters = (env[`OTEL_${signal}_EXPORTER`]?.trim() || 'otlp').toLowerCase().split(/\s*,\s*/);
  if (endpoint === undefined || exporters.includes('none')) return undefined;
  if (!exporters.includes('otlp')) return refuse(`OTEL_${signal}_EXPORTER must be otlp`);
  // The SDK would replace an invalid endpoint by its default address.
  if (!/^https?:\/\//i.test(endpoint.text) || !URL.canParse(endpoint.text))
    return refuse(`${endpoint.variable} must be an http:// or https:// URL`);
  const protocol = setting('PROTOCOL');
  if (protocol === undefined) return PROTOCOLS[0];
  return (
    PROTOCOLS.find((known) => known === protocol.text) ??
    refuse(`${protocol.variable} must be one of ${PROTOCOLS.join(', ')}`)
  );
}
