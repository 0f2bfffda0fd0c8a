import { expect, test } from 'vitest';
import { partitionsOfPart } from './part-places.ts';

test('the target of a draining move waits only for the parts that were prepared after the seal', () => {
  const source = { id: '0', number: 2, parents: [], range: { min: '', max: 'FF' } };
  const move = { from: 0, to: 1, step: 'draining', copy: source, goal: [[1, 7]] };
  const containers = { c: { partitions: [source] } };
  const state = { shard: 1, next: { partition: 9 }, moves: [move], containers };
  const find = (n) =>
    partitionsOfPart(state, new Map(), { id: 't', family: 2, first: '1', last: '1', origin: 1, n });
  expect([find(7), find(8)]).toEqual([[], undefined]);
});
