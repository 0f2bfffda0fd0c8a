import { expect, test } from 'vitest';
import { Vertex } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import { Budget } from '../traversal/budget.ts';
import { HopCache } from './hop-cache.ts';

const vertexOf = (id) => Object.assign(new Vertex({ id }, []), { bytes: 1_000 });
const listOf = (id) => ({ id: 'x', dependsOn: 'out', elements: [vertexOf(id)] });
const versions = (name) => [{ name, count: 0, changes: [] }];

test('the cache stays below its limit, and evicts the graph that was used least recently', () => {
  const pool = { bytes: 0 };
  const cache = new HopCache(pool, 10_000);
  for (const rid of ['a', 'b', 'a', 'c', 'd']) cache.open(rid, versions('v')).put('out', 'x', listOf('y'), 0);
  expect(pool.bytes).toBeLessThanOrEqual(10_000);
  const graph = cache.open('b', versions('v'));
  expect(graph.get('out', 'x')).toBeUndefined();
  for (let n = 0; n < 100; n++) {
    graph.put('out', `x${n}`, listOf(`y${n}`), 0);
    expect(pool.bytes).toBeLessThanOrEqual(10_000);
  }
});

test('a vertex counts once, and another version frees the memory of the first', () => {
  const pool = { bytes: 0 };
  const cache = new HopCache(pool);
  const first = cache.open('a', versions('1'));
  const empty = pool.bytes;
  for (const key of ['x', 'y', 'z']) first.put('out', key, listOf('same'), 0);
  expect(pool.bytes - empty).toBeLessThan(4_000);
  cache.open('a', versions('2'));
  first.put('out', 'late', listOf('late'), 0);
  expect([pool.bytes, first.get('out', 'x')]).toEqual([empty, undefined]);
});

test('a traversal takes the memory of the cache before it is refused', () => {
  const pool = { bytes: LIMITS.regionBytes - 2 ** 21 };
  const graph = new HopCache(pool).open('a', versions('v'));
  graph.put('out', 'x', listOf('y'), 0);
  new Budget({ monotonicMs: () => 0 }, pool).reserve(2 ** 21);
  expect([pool.bytes, graph.get('out', 'x')]).toEqual([LIMITS.regionBytes, undefined]);
});
