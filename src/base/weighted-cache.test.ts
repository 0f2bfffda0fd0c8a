import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { WeightedCache } from './weighted-cache.ts';

test('the oldest entries are evicted first, unless they were hit', () => {
  const cache = new WeightedCache<string, number>(10);
  cache.set('a', 1, 4);
  cache.set('b', 2, 4);
  expect(cache.get('a')).toBe(1);
  cache.set('c', 3, 4);
  expect(cache.get('b')).toBeUndefined();
  expect(cache.get('a')).toBe(1);
  expect(cache.get('c')).toBe(3);
  expect(cache.weight).toBe(8);
});

test('an entry heavier than the cache is not kept, and the old value of its key goes', () => {
  const cache = new WeightedCache<string, number>(10);
  cache.set('a', 1, 4);
  cache.set('a', 2, 11);
  expect(cache.get('a')).toBeUndefined();
  expect(cache.weight).toBe(0);
});

test('the cache agrees with a simple list model', async () => {
  const key = fc.integer({ min: 0, max: 5 });
  const step = fc.oneof(
    fc.record({ kind: fc.constant('set' as const), key, weight: fc.integer({ min: 0, max: 12 }) }),
    fc.record({ kind: fc.constant('get' as const), key, weight: fc.constant(0) }),
    fc.record({ kind: fc.constant('delete' as const), key, weight: fc.constant(0) }),
    fc.record({ kind: fc.constant('clear' as const), key, weight: fc.constant(0) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const cache = new WeightedCache<number, number>(10);
      let list: { key: number; value: number; weight: number; isHit?: boolean }[] = [];
      const total = () => list.reduce((sum, entry) => sum + entry.weight, 0);
      for (const [index, { kind, key: k, weight }] of steps.entries()) {
        const hit = list.find((entry) => entry.key === k);
        if (kind === 'get') expect(cache.get(k)).toBe(hit?.value);
        if (kind === 'set') cache.set(k, index, weight);
        if (kind === 'delete') cache.delete(k);
        if (kind === 'clear') cache.clear();
        if (kind === 'get' && hit !== undefined) hit.isHit = true;
        if (kind === 'clear') list = [];
        else if (kind !== 'get') list = list.filter((entry) => entry.key !== k);
        if (kind === 'set' && weight <= 10) {
          for (let oldest = list[0]; total() + weight > 10; oldest = list[0]) {
            list.shift();
            if (oldest?.isHit) list.push({ ...oldest, isHit: false });
          }
          list.push({ key: k, value: index, weight });
        }
        expect(cache.weight).toBe(total());
      }
      for (const entry of list) expect(cache.get(entry.key)).toBe(entry.value);
    }),
  );
});

test('a hit does not move its entry, which would make a hot key slow', () => {
  const cache = new WeightedCache<string, number>(2);
  cache.set('older', 1, 1);
  cache.set('newer', 2, 1);
  cache.get('newer');
  cache.get('older');
  cache.set('third', 3, 1);
  expect([cache.get('older'), cache.get('newer')]).toEqual([undefined, 2]);
});
