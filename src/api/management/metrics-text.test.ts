import { describe, expect, test } from 'vitest';
import { finish } from '../../base/index.ts';
import type { RegionMetrics } from './deployment.ts';
import { metricFamilies, metricsText as textOf } from './metrics-text.ts';

const metricsText = (...args) => finish(textOf(finish(metricFamilies(...args))));

const A: RegionMetrics = {
  region: 'A "1"',
  peers: [
    {
      region: 'B',
      isConnected: true,
      lag: { operations: 2, ms: 30 },
      roundTripMs: undefined,
      unacknowledgedBytes: 7,
      visibility: { bounds: [0, 10, 50, 100], counts: [1, 2, 0, 1, 1], sum: 500 },
      missing: { bounds: [0, 10, 50, 100], counts: [0, 2, 0, 3, 0], sum: 300 },
    },
  ],
  lease: { held: true, expiresInMs: 10 },
  quorum: { epoch: 4, size: 2 },
  clockCorrectionMs: 0,
  clockRefusals: 9,
  pacedWrites: 0,
  cachedBytes: 1,
  dirtyBytes: 2,
  log: { sizeBytes: 5, damagedSegments: 1 },
  process: { id: 1, residentBytes: 3, heapBytes: 4 },
};

const lines = metricsText(['A "1"', 'B'], [A], {
  lags: [{ region: A.region, peer: 'B', operations: 2, ms: 30 }],
}).split('\n');

describe('the page', () => {
  test.each([
    'orrery_region_up{region="A \\"1\\""} 1',
    'orrery_region_up{region="B"} 0',
    'orrery_replication_lag_operations{region="A \\"1\\"",peer="B"} 2',
    'orrery_replication_lag_seconds{region="A \\"1\\"",peer="B"} 0.03',
    'orrery_quorum_epoch_total{region="A \\"1\\""} 4',
    'orrery_quorum_regions{region="A \\"1\\""} 2',
    'orrery_clock_refusals_total{region="A \\"1\\""} 9',
    'orrery_log_bytes{region="A \\"1\\""} 5',
    'orrery_log_damaged_segments{region="A \\"1\\""} 1',
    'orrery_process_resident_bytes{process="1"} 3',
  ])('contains %s', (line) => {
    expect(lines).toContain(line);
  });

  test('has cumulative histogram buckets, as Prometheus expects', () => {
    const buckets = lines.filter((line) => line.startsWith('orrery_visibility_seconds'));
    expect(buckets.map((line) => line.replace(/.*?(le="[^"]*")?\} /, '$1 '))).toEqual([
      'le="0" 1',
      'le="0.01" 3',
      'le="0.05" 3',
      'le="0.1" 4',
      'le="+Inf" 5',
      ' 0.5',
      ' 5',
    ]);
  });

  test('publishes how likely a write can be read elsewhere after so many milliseconds', () => {
    const chances = lines.filter((line) => line.startsWith('orrery_visible_probability'));
    expect(chances.map((line) => line.replace(/.*ms="(\d+)"\} /, '$1: '))).toEqual([
      '0: 0.1',
      '10: 0.375',
      '50: 0.375',
      '100: 0.8',
      '500: 0.8',
      '1000: 0.8',
      '5000: 0.8',
    ]);
    expect(chances[0]).toContain('from="A \\"1\\"",to="B"');
  });

  test('declares a type for every metric', () => {
    const types = lines.filter((line) => line.startsWith('# TYPE'));
    const named = new Set(types.map((line) => line.split(' ')[2]));
    for (const line of lines.filter((one) => one !== '' && !one.startsWith('#'))) {
      const name = /^[a-z_]+/.exec(line)?.[0] ?? '';
      expect(named.has(name) || named.has(name.replace(/_(bucket|sum|count)$/, '')), line).toBe(true);
    }
    expect(lines.some((line) => line.startsWith('orrery_round_trip_seconds{'))).toBe(false);
  });
});

test("the figures of a region's PostgreSQL appear only where its nodes know them", () => {
  const storage = { logDatabase: { streamingStandbys: 1, snapshotAge: 70, warnings: [] } };
  const page = metricsText(['B', A.region], [A, { ...A, region: 'B', storage }]);
  expect(page.match(/^orrery_postgres.*/gm)).toEqual([
    'orrery_postgres_streaming_standbys{region="B"} 1',
    'orrery_postgres_snapshot_age{region="B"} 70',
  ]);
});

test('the figures of the object store appear only for a region that has one', () => {
  const storage = { objects: { waitingBytes: 70, outageMs: 1500 } };
  const page = metricsText(['B', A.region], [A, { ...A, region: 'B', storage }]);
  expect(page.match(/^orrery_objects.*/gm)).toEqual([
    'orrery_objects_waiting_bytes{region="B"} 70',
    'orrery_objects_outage_seconds{region="B"} 1.5',
  ]);
});
