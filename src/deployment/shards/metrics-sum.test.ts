import { expect, test } from 'vitest';
import { MetricsSum } from './metrics-sum.ts';

/** A shard with one item, which has counted `count` of everything since `startedMs`. */
function reading(startedMs: number, count: number) {
  return {
    peers: [],
    log: {},
    process: { id: 1 },
    usage: {
      startedMs,
      containers: [{ rid: 'c', ranges: [{ id: '0', throttled: count, items: 1 }] }],
      probes: [{ target: 'A', reads: count }],
    },
  };
}

test('counters only grow by new counts while shards answer late, fall silent and reopen', () => {
  const sum = new MetricsSum();
  expect(sum.update([reading(1, 5), undefined], 100)).toMatchObject(reading(1, 5));
  for (const [second, count] of [
    [reading(2, 1_000), 5],
    [reading(2, 1_010), 15],
    [undefined, 15],
    [reading(200, 3), 18],
    [reading(300, 1), 19],
  ]) {
    const expected = reading(1, count);
    expected.usage.containers[0].ranges[0].items = 2;
    expect(sum.update([reading(1, 5), second], 400)).toMatchObject(expected);
  }
  expect(sum.update([undefined, undefined], 500)).toBeUndefined();
});

test('a removed shard keeps its counts in the sum, but not its items', () => {
  const sum = new MetricsSum();
  sum.update([reading(1, 5), reading(2, 10)], 100);
  expect(sum.update([reading(1, 6)], 200)).toMatchObject(reading(1, 16));
});
