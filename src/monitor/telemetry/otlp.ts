/** Exports over OTLP with OpenTelemetry's SDK, which reads endpoints, headers and samplers from OTEL_*. */
import { DiagLogLevel, diag } from '@opentelemetry/api';
import { setGlobalErrorHandler } from '@opentelemetry/core';
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import type { Logger } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { openMetrics } from './otlp-metrics.ts';
import { openTraces } from './otlp-traces.ts';
import type { Telemetry, TelemetrySettings } from './telemetry.ts';

/** A collector that is down must not hold up a stop for longer than this. */
const CLOSE_MS = 2_000;
const WARN_EVERY_MS = 60_000;

export function openOtlp(
  settings: TelemetrySettings,
  { runtime, logger }: { readonly runtime: Runtime; readonly logger: Logger },
): Telemetry {
  logProblems(runtime, logger);
  const own = { 'service.name': 'orrery', 'service.instance.id': runtime.uuid() };
  // This detector only reads variables. Others would ask a cloud's metadata address.
  const given = detectResources({ detectors: [envDetector] });
  const resource = defaultResource().merge(resourceFromAttributes(own)).merge(given);
  const traces = settings.traces && openTraces(runtime, resource, settings.traces);
  const metrics = settings.metrics && openMetrics(runtime, resource, settings);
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
