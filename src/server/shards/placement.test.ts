import { expect, test } from 'vitest';
import { heirOf, surplusOf } from './placement.ts';

const node = (address, shards, isWarm = true) => ({ address, shards, isWarm });

test('vacant shards are dealt evenly', () => {
  const nodes = [node('b', []), node('a', [1])];
  expect([0, 2, 3].map((shard) => heirOf(shard, nodes))).toEqual(['b', 'a', 'b']);
});

test('the busiest node releases a shard only for a warm node, and not during a vacancy', () => {
  const busy = node('a', [0, 1, 2]);
  expect(surplusOf('a', [busy, node('b', [3])], 4)).toBe(2);
  expect(surplusOf('b', [busy, node('b', [3])], 4)).toBeUndefined();
  expect(surplusOf('a', [busy, node('b', [3], false)], 4)).toBeUndefined();
  expect(surplusOf('a', [busy, node('b', [])], 4)).toBeUndefined();
  expect(surplusOf('a', [busy, node('b', [3, 4])], 5)).toBeUndefined();
});
