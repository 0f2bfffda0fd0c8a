import { describe, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import { QueryMemory, sizeOf } from '../../../src/sql/execution/query-memory.ts';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, page } from '../../kit/array-source.ts';

const count = (length: number) => Array.from({ length }, (_, i) => i);
const TOO_MUCH = /more than 64 MB/;
const LARGE: JsonObject = {
  id: '1',
  text: 'bicycle lake '.repeat(80_000),
  list: count(100_000),
  few: count(300),
};
const ONE = new ArraySource([LARGE], NO_POLICY);
const MANY = new ArraySource(
  count(1_500).map((i) => ({ id: String(i), a: i % 5, text: `${i} ${'lake '.repeat(6_000)}` })),
  NO_POLICY,
);

describe('retained values count towards the memory limit by size', () => {
  test.each([
    ['texts in a list', 'ARRAY(SELECT VALUE CONCAT(c.text, ToString(x)) FROM x IN c.few)'],
    ['arrays in a list', 'ARRAY(SELECT VALUE ARRAY_SLICE(c.list, x) FROM x IN c.few)'],
    ['texts within objects', 'ARRAY(SELECT x, [UPPER(c.text || ToString(x))] AS t FROM x IN c.few)'],
    ['groups of a subquery', 'ARRAY(SELECT x, MAX(c.text || ToString(x)) AS t FROM x IN c.few GROUP BY x)'],
    ['parts of one value', `[${count(300).map((i) => `ARRAY_SLICE(c.list, ${i})`)}]`],
  ])('%s', async (_, expression) => {
    const query = `SELECT VALUE ARRAY_LENGTH(${expression}) FROM c`;
    await expect(page(ONE, query)).rejects.toThrow(TOO_MUCH);
  });

  test('the MAX strings of groups count', async () => {
    const grouped = 'SELECT c.id, MAX(c.text) AS t FROM c GROUP BY c.id';
    await expect(page(MANY, `SELECT VALUE COUNT(1) FROM (${grouped})`)).rejects.toThrow(TOO_MUCH);
    const few = await page(MANY, 'SELECT c.a, MAX(c.text) AS t FROM c GROUP BY c.a');
    expect(few.rows, 'what is no longer the greatest does not count').toHaveLength(5);
  });

  test('a row of almost the maximum size is allowed', async () => {
    const text = `CONCAT(${count(4).map(() => 'c.text')})`;
    const { rows } = await page(ONE, `SELECT DISTINCT ${text} AS t FROM c`);
    expect(rows[0]?.length).toBeGreaterThan(4_000_000);
  });

  test('a value counts only while it is retained', async () => {
    const sum = '(SELECT VALUE SUM(LENGTH(CONCAT(c.text, "x"))) FROM x IN c.few)';
    const list = 'ARRAY(SELECT VALUE y FROM y IN c.list)';
    const lists = `(SELECT VALUE SUM(ARRAY_LENGTH(${list})) FROM x IN c.few WHERE x < 15)`;
    const { rows } = await page(ONE, `SELECT VALUE [${sum}, ${lists}] FROM c`);
    expect(JSON.parse(String(rows[0]))).toEqual([300 * 1_040_001, 15 * 100_000]);
  });
});

describe('queries that run at the same time', () => {
  const QUERY =
    'SELECT VALUE ARRAY_LENGTH(ARRAY(SELECT VALUE CONCAT(c.text, ToString(x)) FROM x IN c.few WHERE x < 25)) FROM c';

  test('share the memory of eight of the largest, and small ones still run', async () => {
    const large = count(9).map(() => new QueryMemory({ isShared: true }));
    const take = () => {
      for (const memory of large) memory.take(60_000_000);
    };
    expect(take).toThrow(expect.objectContaining({ code: 'TooManyRequests' }));
    expect((await page(ONE, 'SELECT DISTINCT VALUE x FROM c JOIN x IN c.few')).rows).toHaveLength(100);
    await expect(page(ONE, QUERY)).rejects.toMatchObject({ code: 'TooManyRequests' });
    for (const memory of large) memory.end();
  });

  test('count the state carried over from a page again when they resume', () => {
    const pages = count(9).map(() => new QueryMemory({ isShared: true }));
    for (const memory of pages) {
      memory.take(60_000_000);
      memory.end();
    }
    for (const memory of pages) memory.resume();
    expect(() => pages[0]?.take(1)).toThrow(expect.objectContaining({ code: 'TooManyRequests' }));
    for (const memory of pages) memory.end();
  });

  test('release all their memory when they end', async () => {
    for (const _ of count(12)) expect((await page(ONE, QUERY)).rows).toEqual(['25']);
  });
});

describe('an order by long texts is read in passes that fit', () => {
  const items = count(1_000).map((i) => ({
    id: String(i),
    a: (i * 7) % 10,
    text: `${1_000 + ((i * 617) % 1_000)} ${'lake '.repeat(8_000)}`,
  }));
  const byText = (a: { text: string }, b: { text: string }) => (a.text < b.text ? -1 : 1);
  const compositeIndexes = [
    [
      { path: '/a', order: 'ascending' as const },
      { path: '/text', order: 'ascending' as const },
    ],
  ];
  const source = new ArraySource(items, { ...DEFAULT_POLICY, compositeIndexes });
  const idsOf = async (query: string) => {
    const { rows } = await page(source, query, { itemCountMax: 1_000 });
    return rows.map((row) => JSON.parse(String(row)) as string);
  };

  test.each([
    ['from an index', ''],
    ['sorted', 'WHERE c.a < 9'],
  ])('of two properties, %s', async (_, where) => {
    const expected = items
      .filter(({ a }) => where === '' || a < 9)
      .toSorted((a, b) => a.a - b.a || byText(a, b))
      .map(({ id }) => id);
    expect(await idsOf(`SELECT VALUE c.id FROM c ${where} ORDER BY c.a, c.text`)).toEqual(expected);
  });

  test('of one property, whose index has the items that a condition finds', async () => {
    const expected = items.filter(({ a }) => a < 9).toSorted(byText);
    const found = await idsOf('SELECT VALUE c.id FROM c WHERE c.a < 9 ORDER BY c.text');
    expect(found).toEqual(expected.map(({ id }) => id));
  });

  test('texts that the index cannot tell apart must all fit in memory', async () => {
    const alike = items.map(({ id, text }) => ({ id, text: `${text.slice(5)}${text.slice(5)}${id}` }));
    const query = 'SELECT VALUE c.id FROM c ORDER BY c.text';
    await expect(page(new ArraySource(alike, DEFAULT_POLICY), query)).rejects.toThrow(TOO_MUCH);
  });
});

test('arrays of a subquery that are joined count before they are put together', async () => {
  const source = new ArraySource([{ few: count(90) }], NO_POLICY);
  const query = 'SELECT TOP 1 VALUE y FROM c JOIN y IN (SELECT VALUE @list FROM x IN c.few)';
  await expect(page(source, query, { parameters: { '@list': count(100_000) } })).rejects.toThrow(TOO_MUCH);
});

test('measuring a value stops at the memory limit of a query', () => {
  // Like `[c.list, c.list, …]`, which is cheap to build.
  const size = sizeOf(count(100).map(() => LARGE.list ?? null));
  expect(() => new QueryMemory().take(size)).toThrow(TOO_MUCH);
  expect(size).toBeLessThan(70_000_000);
});

test('elements of sets are told apart without keeping their texts', async () => {
  const long = 'x'.repeat(100_000);
  const added = vi.spyOn(Set.prototype, 'add');
  const query = 'SELECT VALUE ARRAY_LENGTH(SetUnion([[@t, 1], [@t, 2]], [[@t, 1], [@t]]))';
  const { rows } = await page(ONE, query, { parameters: { '@t': long } });
  const kept = added.mock.calls.filter(([key]) => typeof key === 'string' && key.length > long.length).length;
  added.mockRestore();
  expect(rows).toEqual(['3']);
  expect(kept).toBe(0);
});

describe('texts that are much longer than what they are made of', () => {
  const lengthOfMany = (expression: string, times: number) =>
    `SELECT VALUE ARRAY_LENGTH([${count(times).map(() => expression)}]) FROM c`;

  test.each([
    'StringJoin(StringSplit(REPLICATE("a", 3000), "a"), REPLICATE("b", 3000))',
    'REPLACE(REPLICATE("a", 5000), "a", REPLICATE("b", 2000))',
  ])('count: %s', async (expression) => {
    await expect(page(ONE, lengthOfMany(expression, 12))).rejects.toThrow(TOO_MUCH);
  });
});

test('a constant built from parameters counts, also when it is used for an index lookup', async () => {
  const source = new ArraySource([{ id: '1', a: 1 }], DEFAULT_POLICY);
  const terms = count(40).map((i) => `c.a = CONCAT(@t, "${i}")`);
  const parameters = { '@t': 'x'.repeat(2_000_000) };
  const found = page(source, `SELECT * FROM c WHERE ${terms.join(' OR ')}`, { parameters });
  await expect(found).rejects.toThrow(TOO_MUCH);
});
