import { expect, test } from 'vitest';
import { SpanForecast } from './span-forecast.ts';

test('a node expects several shards until a thousand snapshots and ten minutes have passed without', () => {
  const forecast = new SpanForecast();
  const likelyOf = (count, nowMs) =>
    Array.from({ length: count }, () => forecast.next(nowMs)).filter(Boolean);
  expect(likelyOf(1_500, 0)).toHaveLength(1_000);
  forecast.noteSpan(0);
  expect(likelyOf(1_500, 599_000)).toHaveLength(1_500);
  expect(likelyOf(1, 600_000)).toHaveLength(0);
  forecast.noteSpan(600_000);
  expect(likelyOf(1_500, 9_000_000)).toHaveLength(1_000);
});
