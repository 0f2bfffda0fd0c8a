import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { numberOfInteger, parseWithLongs, stringifyWithLongs } from '../../../src/base/index.ts';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, page, rows } from '../../kit/array-source.ts';

const POLICY = {
  ...DEFAULT_POLICY,
  compositeIndexes: [[{ path: '/t' }, { path: '/n', order: 'descending' }]],
};
const TICKS = 638676324052177500n;
const CENTRES = [0n, 2n ** 53n, -(2n ** 53n), TICKS, 2n ** 60n, 10n ** 18n, 2n ** 63n - 4n, 3n - 2n ** 63n];
const integers = fc
  .tuple(fc.constantFrom(...CENTRES), fc.integer({ min: -3, max: 3 }))
  .map(([centre, offset]) => centre + BigInt(offset));
const lists = fc.array(integers, { minLength: 1, maxLength: 40, size: 'max' });
const pageSizes = fc.integer({ min: 1, max: 7 });
const ascending = (a, b) => Number(a - b);
const places = (list) => list.map((_, n) => n);

function sourceOf(list: bigint[], policy = POLICY) {
  const items = list.map(numberOfInteger).map((t, n) => ({ n, t, o: { t }, ts: [1, t] }));
  return new ArraySource(items, policy);
}

const FILTERS = {
  'c.t = @x': (t, x) => t === x,
  'c.t != @x': (t, x) => t !== x,
  'c.t < @x': (t, x) => t < x,
  'c.t <= @x': (t, x) => t <= x,
  '@x < c.t': (t, x) => t > x,
  'c.t >= @x AND c.t = c.o.t': (t, x) => t >= x,
  '-c.t = -(@x)': (t, x) => t === x,
  'c.t BETWEEN @x AND @y': (t, x, y) => x <= t && t <= y,
  'c.t NOT IN (@x, @y)': (t, x, y) => t !== x && t !== y,
  [`c.t IN (@x, @y, ${Array.from({ length: 20 }, (_, n) => 100 + n)})`]: (t, x, y) => t === x || t === y,
  'ARRAY_CONTAINS([@x, @y], c.t)': (t, x, y) => t === x || t === y,
  'ARRAY_CONTAINS_ANY(c.ts, @x, "a")': (t, x) => t === x || x === 1n,
  'ARRAY_CONTAINS([c.o], {t: @x}, true)': (t, x) => t === x,
  'c.o = {t: @x}': (t, x) => t === x,
  'EXISTS(SELECT 1 FROM e IN c.ts WHERE e > @x)': (t, x) => t > x || 1n > x,
  'IntSub(c.t, 0) = StringToNumber(ToString(@x))': (t, x) => t === x,
  'IS_NUMBER(c.t) AND IS_INTEGER(c.t) AND IIF(true, c.t, 0) = @x': (t, x) => t === x,
};

test.each(Object.entries(FILTERS))('WHERE %s, by index and by scan', async (filter, holds) => {
  const check = async (list, x, y) => {
    const all = [...list, x, y];
    const expected = places(all).filter((n) => holds(all[n], x, y));
    const parameters = { '@x': numberOfInteger(x), '@y': numberOfInteger(y) };
    for (const source of [sourceOf(all), sourceOf(all, NO_POLICY)]) {
      for (const where of [filter, filter.replaceAll('@x', x).replaceAll('@y', y)]) {
        const run = (selection) =>
          rows(source, `SELECT VALUE ${selection} FROM c WHERE ${where}`, { parameters });
        expect(await run('c.n')).toEqual(expected.map(String));
        expect(await run('COUNT(1)')).toEqual([String(expected.length)]);
      }
    }
  };
  await fc.assert(fc.property(lists, integers, integers, check), { numRuns: 12 });
});

test('sorted pages have each row once, in the order of the integers', async () => {
  const check = async (list, itemCountMax) => {
    const run = (order) => rows(sourceOf(list), `SELECT VALUE c.n FROM c ${order}`, { itemCountMax });
    const sorted = (tie) =>
      places(list)
        .sort((a, b) => ascending(list[a], list[b]) || tie * (a - b))
        .map(String);
    expect(await run('ORDER BY c.t')).toEqual(sorted(1));
    expect(await run('ORDER BY c.t DESC')).toEqual(sorted(1).reverse());
    expect(await run('WHERE c.n >= 0 ORDER BY c.t')).toEqual(sorted(1));
    expect(await run('ORDER BY c.t OFFSET 2 LIMIT 99')).toEqual(sorted(1).slice(2));
    expect(await run('ORDER BY c.t, c.n DESC')).toEqual(sorted(-1));
    expect(await run('ORDER BY c.t DESC, c.n')).toEqual(sorted(-1).reverse());
  };
  await fc.assert(fc.property(lists, pageSizes, check));
});

test('a resume filter seeks to the exact integer', async () => {
  const check = async (list, from, exclude, itemCountMax) => {
    const resumeFilter = { values: [{ item: numberOfInteger(from) }], exclude };
    const found = await rows(sourceOf(list), 'SELECT VALUE c.t FROM c ORDER BY c.t', {
      resumeFilter,
      itemCountMax,
    });
    const expected = list.filter((t) => t > from || (t === from && !exclude));
    expect(found).toEqual(expected.sort(ascending).map(String));
  };
  await fc.assert(fc.property(lists, integers, fc.boolean(), pageSizes, check));
});

test('DISTINCT, GROUP BY, MIN and MAX tell neighbours apart', async () => {
  const check = async (drawn, padding, itemCountMax) => {
    // With many small numbers, the queries read columns from the index.
    const list = [...Array.from({ length: padding }, (_, n) => BigInt(n % 2)), ...drawn];
    const distinct = [...new Set(list)];
    const sorted = [...distinct].sort(ascending);
    const counted = (t) => `[${t},${list.filter((other) => other === t).length}]`;
    for (const policy of [POLICY, NO_POLICY]) {
      const source = sourceOf(list, policy);
      const run = (query) => rows(source, query, { itemCountMax });
      const groups = 'SELECT VALUE [c.t, COUNT(1)] FROM c GROUP BY c.t';
      expect(await run('SELECT DISTINCT VALUE c.t FROM c')).toEqual(distinct.map(String));
      expect(await run(groups)).toEqual(distinct.map(counted));
      expect(await run(`${groups} ORDER BY c.t`)).toEqual(sorted.map(counted));
      expect(await run('SELECT VALUE [MIN(c.t), MAX(c.t)] FROM c')).toEqual([
        `[${sorted[0]},${sorted.at(-1)}]`,
      ]);
    }
  };
  await fc.assert(fc.property(lists, fc.constantFrom(0, 300), fc.integer({ min: 4, max: 50 }), check), {
    numRuns: 10,
  });
});

test('MAX and an equality read only the items that share the double', async () => {
  const source = sourceOf(Array.from({ length: 500 }, (_, n) => TICKS + 50n * BigInt(n)));
  const last = TICKS + 50n * 499n;
  for (const query of ['MAX(c.t) FROM c', `c.t FROM c WHERE c.t = ${last}`]) {
    const found = await page(source, `SELECT VALUE ${query}`);
    expect(found.rows).toEqual([String(last)]);
    expect(found.retrievedCount).toBeLessThanOrEqual(3);
  }
});

test.each([
  ['[c.t + 0, ABS(c.t), ARRAY_SUM([c.t])]', `[${TICKS},${TICKS},${TICKS + 11n}]`],
  ['[SUM(c.t), AVG(c.t)]', `[${TICKS + 11n},${TICKS}]`],
  ['DateTimeToTicks("2024-01-02T03:04:05.0000001Z")', '17041646450000001'],
  ['TicksToDateTime(17041646450000001)', '"2024-01-02T03:04:05.0000001Z"'],
  ['[LEFT("ab", 9223372036854775807), c.ts[9223372036854775807]]', '["ab"]'],
  ['[1e18 = 1000000000000000000, 1e18 < 1000000000000000001]', '[true,true]'],
  ['VectorDistance([c.t, 0], [1, 0])', '1'],
])('SELECT VALUE %s', async (expression, row) => {
  expect(await rows(sourceOf([TICKS + 11n]), `SELECT VALUE ${expression} FROM c`)).toEqual([row]);
});

test('a long keeps its digits at any offset of a text, and strings stay strings', async () => {
  const check = (integer, before) => {
    const text = `[${JSON.stringify(before)},${integer},": ${integer}",{"a":${integer}},0.5]`;
    expect(stringifyWithLongs(parseWithLongs(text))).toBe(text);
    expect(parseWithLongs(`${' '.repeat(before.length)}${integer}`)).toBe(numberOfInteger(integer));
  };
  await fc.assert(fc.property(integers, fc.string({ maxLength: 40, size: 'max' }), check));
});
