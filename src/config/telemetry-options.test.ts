import { expect, test } from 'vitest';
import { readTelemetryOptions } from './telemetry-options.ts';

const ENDPOINT = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:4318' };
const PROTOBUF = 'http/protobuf';

test.each([
  [{ OTEL_TRACES_EXPORTER: 'otlp' }, undefined, undefined],
  [ENDPOINT, PROTOBUF, PROTOBUF],
  [{ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: 'http://127.0.0.1/t' }, PROTOBUF, undefined],
  [{ ...ENDPOINT, OTEL_SDK_DISABLED: 'TRUE' }, undefined, undefined],
  [{ ...ENDPOINT, OTEL_TRACES_EXPORTER: 'none' }, undefined, PROTOBUF],
  [{ ...ENDPOINT, OTEL_EXPORTER_OTLP_METRICS_PROTOCOL: 'http/json' }, PROTOBUF, 'http/json'],
])('%j exports traces as %s and metrics as %s', (env, traces, metrics) => {
  expect(readTelemetryOptions(env)).toMatchObject({ traces, metrics, warnings: [] });
});

test.each([
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'thrift'],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', '127.0.0.1:4318'],
  ['OTEL_TRACES_EXPORTER', 'zipkin'],
])('%s=%s turns traces off, with a warning', (name, value) => {
  const { traces, warnings } = readTelemetryOptions({ ...ENDPOINT, [name]: value });
  expect([traces, warnings[0]]).toEqual([undefined, expect.stringContaining(name)]);
});

test.each([
  ['', '', 1, true, 0],
  ['always_off', '', 0, false, 0],
  ['parentbased_traceidratio', '0.01', 0.01, true, 0],
  ['traceidratio', 'half', 1, false, 1],
  ['xray', '', 1, true, 1],
])('the sampler %j with %j traces a share of %d', (name, argument, ratio, followsParent, warned) => {
  const env = { ...ENDPOINT, OTEL_TRACES_SAMPLER: name, OTEL_TRACES_SAMPLER_ARG: argument };
  const { sampling, warnings } = readTelemetryOptions(env);
  expect([sampling, warnings.length]).toEqual([{ ratio, followsParent }, warned]);
});
