/** Exports over OTLP with OpenTelemetry's SDK, which reads endpoints and headers from OTEL_*. */

import { DiagLogLevel, diag } from '@opentelemetry/api';
import { setGlobalErrorHandler } from '@opentelemetry/core';
import { OTLPMetricExporter as JsonMetrics } from '@opentelemetry/exporter-metrics-otlp-http';
import { OTLPMetricExporter as ProtobufMetrics } from '@opentelemetry/exporter-metrics-otlp-proto';
import { OTLPTraceExporter as JsonTraces } from '@opentelemetry/exporter-trace-otlp-http';
import { OTLPTraceExporter as ProtobufTraces } from '@opentelemetry/exporter-trace-otlp-proto';
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import type { PushMetricExporter } from '@opentelemetry/sdk-metrics';
import type { SpanExporter } from '@opentelemetry/sdk-trace';
import type { Logger } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { openMetrics } from './otlp-metrics.ts';
import { openTraces } from './otlp-traces.ts';
import type { OtlpProtocol, Telemetry, TelemetrySettings } from './telemetry.ts';

/** A collector that is down must not hold up a stop for longer than this. */
const CLOSE_MS = 2_000;
const WARN_EVERY_MS = 60_000;

export async function openOtlp(
  settings: TelemetrySettings,
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
): Promise<Telemetry> {
  logProblems(runtime, logger);
  const own = { 'service.name': 'orrery', 'service.instance.id': runtime.uuid() };
  // This detector only reads variables. Others would ask a cloud's metadata address.
  const given = detectResources({ detectors: [envDetector] });
  const resource = defaultResource().merge(resourceFromAttributes(own)).merge(given);
  const traces =
    settings.traces &&
    openTraces(runtime, resource, new (await exportersOf(settings.traces)).Traces(), settings);
  const metrics =
    settings.metrics &&
    openMetrics(runtime, resource, new (await exportersOf(settings.metrics)).Metrics(), settings);
  return {
    trace: traces?.trace,
    addMetrics: (account, read) => metrics?.add(account, read) ?? (() => undefined),
    close: () =>
      new Promise((resolve) => {
        const cancel = runtime.after(CLOSE_MS, resolve);
        void Promise.allSettled([traces?.close(), metrics?.close()]).then(() => {
          cancel();
          resolve();
        });
      }),
  };
}

async function exportersOf(
  protocol: OtlpProtocol,
): Promise<{ Traces: new () => SpanExporter; Metrics: new () => PushMetricExporter }> {
  if (protocol === 'http/json') return { Traces: JsonTraces, Metrics: JsonMetrics };
  if (protocol === 'http/protobuf') return { Traces: ProtobufTraces, Metrics: ProtobufMetrics };
  const { Traces, Metrics } = await import('./grpc-exporters.ts');
  return { Traces, Metrics };
}

function logProblems(runtime: Runtime, logger: Logger): void {
  let warnedAtMs = Number.NEGATIVE_INFINITY;
  const warn = (message: string) => {
    if (runtime.monotonicMs() - warnedAtMs < WARN_EVERY_MS) return;
    warnedAtMs = runtime.monotonicMs();
    logger.warn(`OTLP export: ${message}`);
  };
  const ignore = () => undefined;
  diag.setLogger({ error: warn, warn, info: ignore, debug: ignore, verbose: ignore }, DiagLogLevel.WARN);
  setGlobalErrorHandler((error) => warn(typeof error === 'string' ? error : error.message || String(error)));
}
