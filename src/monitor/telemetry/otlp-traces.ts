import { defaultTextMapGetter, ROOT_CONTEXT, SpanKind, SpanStatusCode } from '@opentelemetry/api';
import { millisToHrTime, W3CTraceContextPropagator } from '@opentelemetry/core';
import type { Resource } from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  type SpanExporter,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import type { Runtime } from '../../runtime/index.ts';
import type { Telemetry, TelemetrySettings } from './telemetry.ts';

/** One server span for each request. */
export function openTraces(
  runtime: Runtime,
  resource: Resource,
  exporter: SpanExporter,
  { sampling, spanBatches }: TelemetrySettings,
): Pick<Telemetry, 'trace' | 'close'> {
  const root = new TraceIdRatioBasedSampler(sampling.ratio);
  const provider = new TracerProvider({
    resource,
    sampler: sampling.followsParent ? new ParentBasedSampler({ root }) : root,
    spanProcessors: [new BatchSpanProcessor({ exporter, ...spanBatches })],
  });
  const tracer = provider.getTracer('orrery');
  const propagator = new W3CTraceContextPropagator();
  return {
    trace(durationMs, facts, parent) {
      const endMs = runtime.nowMs();
      const context = parent ? propagator.extract(ROOT_CONTEXT, parent, defaultTextMapGetter) : ROOT_CONTEXT;
      const startTime = millisToHrTime(endMs - durationMs);
      const span = tracer.startSpan('request', { kind: SpanKind.SERVER, startTime }, context);
      if (!span.isRecording()) return;
      const {
        api,
        database,
        container,
        operation,
        shape,
        charge,
        itemsRead,
        itemsReturned,
        failed,
        errorCode,
        decidedIn,
      } = facts();
      span.updateName(`${operation} ${container}`.trim()).setAttributes({
        'db.system.name': 'orrery',
        'db.operation.name': operation,
        'db.namespace': database || undefined,
        'db.collection.name': container || undefined,
        'db.query.text': shape || undefined,
        'db.response.returned_rows': itemsReturned,
        'orrery.api': api,
        'orrery.request_charge': charge,
        'orrery.items_read': itemsRead ?? undefined,
        'orrery.decided_in': decidedIn,
      });
      if (failed)
        span.setStatus({ code: SpanStatusCode.ERROR }).setAttributes({
          'error.type': String(errorCode ?? '_OTHER'),
          'db.response.status_code': errorCode?.toString(),
        });
      span.end(millisToHrTime(endMs));
    },
    close: () => provider.shutdown(),
  };
}
