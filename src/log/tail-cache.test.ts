import { expect, test } from 'vitest';
import { TailCache } from './tail-cache.ts';

test('a group above the limit is not kept, and evicts nothing', () => {
  const cache = new TailCache(1_000);
  cache.reserve(1, 0, 10);
  expect(cache.reserve(1, 10, 5_000)).toHaveLength(5_000);
  cache.reserve(1, 5_010, 20);
  expect([0, 10, 5_010].map((offset) => cache.find(1, offset)?.length)).toEqual([10, undefined, 20]);
});
