import { defaultTextMapGetter, ROOT_CONTEXT, SpanKind, SpanStatusCode } from '@opentelemetry/api';
import { millisToHrTime, W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter as JsonExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { OTLPTraceExporter as ProtobufExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import type { Resource } from '@opentelemetry/resources';
import { BasicTracerProvider, BatchSpanProcessor } from '@opentelemetry/sdk-trace-base';
import type { Runtime } from '../../runtime/index.ts';
import type { OtlpProtocol, Telemetry } from './telemetry.ts';

/** One server span for each request. */
export function openTraces(
  runtime: Runtime,
  resource: Resource,
  protocol: OtlpProtocol,
): Pick<Telemetry, 'trace' | 'close'> {
  const exporter = protocol === 'http/json' ? new JsonExporter() : new ProtobufExporter();
  const provider = new BasicTracerProvider({ resource, spanProcessors: [new BatchSpanProcessor(exporter)] });
  const tracer = provider.getTracer('orrery');
  const propagator = new W3CTraceContextPropagator();
  return {
    trace(durationMs, facts, parent) {
      const endMs = runtime.nowMs();
      const context = parent ? propagator.extract(ROOT_CONTEXT, parent, defaultTextMapGetter) : ROOT_CONTEXT;
      const startTime = millisToHrTime(endMs - durationMs);
      const span = tracer.startSpan('request', { kind: SpanKind.SERVER, startTime }, context);
      if (!span.isRecording()) return;
      const { api, database, container, operation, shape, charge, itemsRead, itemsReturned, failed } =
        facts();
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
      });
      if (failed) span.setStatus({ code: SpanStatusCode.ERROR });
      span.end(millisToHrTime(endMs));
    },
    close: () => provider.shutdown(),
  };
}
