/** A file of its own, so that an export over HTTP does not load gRPC. */
export { OTLPMetricExporter as Metrics } from '@opentelemetry/exporter-metrics-otlp-grpc';
export { OTLPTraceExporter as Traces } from '@opentelemetry/exporter-trace-otlp-grpc';
