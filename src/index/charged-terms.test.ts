import { expect, test } from 'vitest';
import { changedTerms, TermCounter } from './charged-terms.ts';

const pathsOf = (paths) => paths.map((path) => ({ path }));
function changed(old, now, included = ['/*'], excluded = []) {
  const counter = TermCounter.of({ includedPaths: pathsOf(included), excludedPaths: pathsOf(excluded) });
  const termsOf = (item) => (item ? counter.termsOf(Buffer.from(JSON.stringify(item))) : []);
  return changedTerms(termsOf(old), termsOf(now));
}

test.each([
  ['a flat item', { id: 'a', n: 1, _etag: 'e', _ts: 1 }, 4],
  ['equal values at two paths', { a: 1, b: 1 }, 4],
  ['an array, whose elements share a path', { a: [1, 2, 1] }, 5],
  ['objects in an array', { a: [{ b: 1 }, { b: 2 }, { b: 1 }] }, 8],
  ['many values', { a: Array.from({ length: 3000 }, (_, n) => n) }, 3003],
])('terms of %s', (_, item, count) => {
  expect([changed(undefined, item), changed(item, undefined), changed(item, item)]).toEqual([
    count,
    count,
    0,
  ]);
});

test('a change counts its old and new value, and those of the objects around it', () => {
  expect(changed({ a: 1, b: 2 }, { b: 2, a: 3 })).toBe(2);
  expect(changed({ a: { b: 1, c: 1 } }, { a: { b: 2, c: 1 } })).toBe(4);
  expect(changed({ a: 1 }, { a: 1, b: 1 })).toBe(2);
});

test('only the id and the paths of the policy count', () => {
  const item = { id: 'a', a: { b: 1, c: [1, 2] }, d: 1 };
  expect(changed(undefined, item, [], ['/*'])).toBe(2);
  expect(changed(undefined, item, ['/a/c/[]/?'], ['/*'])).toBe(5);
  expect(changed(undefined, item, ['/*'], ['/a/*'])).toBe(4);
});

test('a value that moves or repeats within an array counts once, or not at all', () => {
  expect(changed({ a: [1, 2] }, { a: [2, 1] })).toBe(0);
  expect(changed({ a: [1, 1] }, { a: [2, 2] })).toBe(4);
  expect(changed({ a: [1, 1] }, { a: [1, 2] })).toBe(3);
});

test.each([
  ['a vector index', 'diskANN', ['/e/*'], 2 + 4],
  ['a range index', undefined, [], 2 + 4 + 16],
  ['both', 'flat', [], 2 + 4 + 20],
  ['neither', undefined, ['/e/*'], 2],
])('a vector with %s pays by its dimensions, and only if it changes', (_, indexType, excluded, count) => {
  const counter = TermCounter.of({ includedPaths: pathsOf(['/*']), excludedPaths: pathsOf(excluded) }, [
    { path: ['e', 'v'], dimensions: 64, indexType },
  ]);
  const termsOf = (id, seed) => {
    const v = Array.from({ length: 64 }, (_, at) => Math.sin(seed + at));
    return counter.termsOf(Buffer.from(JSON.stringify({ id, e: { v } })));
  };
  expect(changedTerms([], termsOf('a', 1))).toBe(count);
  expect(changedTerms(termsOf('a', 1), termsOf('b', 1))).toBe(2);
  // The paths and the id stay.
  const values = excluded.length > 0 ? count - 2 : count - 4;
  expect(changedTerms(termsOf('a', 1), termsOf('a', 2))).toBe(2 * values);
});
