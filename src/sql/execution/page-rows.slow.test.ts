import { describe, expect, test } from 'vitest';
import { ArraySource, DEFAULT_POLICY, page, pages, rows } from '../../../test/kit/array-source.ts';
import { ITEMS_WITH_TIES } from '../../../test/kit/query-generator.ts';
import { CarryOvers } from './carry-over.ts';

const compositeIndexes = [
  [
    { path: '/n', order: 'ascending' },
    { path: '/m', order: 'descending' },
  ],
];
const source = new ArraySource(ITEMS_WITH_TIES, { ...DEFAULT_POLICY, compositeIndexes });

describe('a page that looks ahead', () => {
  test.each([
    'SELECT * FROM c',
    'SELECT * FROM c WHERE c.n = 1',
    'SELECT VALUE c.m FROM c WHERE c.n < 2 OR c.n = 2',
    'SELECT VALUE c.id FROM c WHERE c.m % 4 = 0',
    'SELECT c.id FROM c ORDER BY c.n DESC',
    'SELECT c.id FROM c WHERE c.n = 1 ORDER BY c.m',
    'SELECT c.id FROM c ORDER BY c.text',
    'SELECT c.id FROM c ORDER BY c.n, c.m DESC',
    'SELECT TOP 7 * FROM c ORDER BY c.n',
    'SELECT c.id FROM c OFFSET 3 LIMIT 11',
    'SELECT DISTINCT VALUE c.text FROM c',
    'SELECT DISTINCT c.n FROM c ORDER BY c.n',
    'SELECT DISTINCT c.n, c.m FROM c ORDER BY c.n, c.m DESC',
    'SELECT c.n, COUNT(1) AS count FROM c GROUP BY c.n',
    'SELECT VALUE x FROM c JOIN x IN (SELECT VALUE [c.id, c.n, c.m])',
    'SELECT DISTINCT VALUE x FROM c JOIN x IN (SELECT VALUE [c.n, c.m])',
    'SELECT VALUE c.none FROM c',
    'SELECT 1 AS one',
    'SELECT VALUE COUNT(1) FROM c',
  ])('%s: there is a continuation only if rows are left', async (query) => {
    const whole = await rows(source, query, { itemCountMax: 1_000 });
    for (let size = 1; size <= whole.length + 1; size++) {
      for (const kept of [{}, { carryOvers: new CarryOvers() }]) {
        const parts = await pages(source, query, { itemCountMax: size, looksAhead: true, ...kept });
        expect(parts.flat()).toEqual(whole);
        expect(parts).toHaveLength(Math.max(1, Math.ceil(whole.length / size)));
      }
    }
  });

  test.each(['', 'ORDER BY c.n'])('limits its lookahead: %s', async (order) => {
    const many = Array.from({ length: 3_000 }, (_, i) => ({ id: String(i), n: i, m: i < 3 ? 1 : 2 }));
    const query = `SELECT VALUE c.n FROM c WHERE c.id != "" AND c.m + c.n * 0 = 1 ${order}`;
    const options = { itemCountMax: 3, looksAhead: true };
    const first = await page(new ArraySource(many, DEFAULT_POLICY), query, options);
    expect(first.rows).toHaveLength(3);
    expect(first.retrievedCount).toBeLessThan(700);
    expect(first.continuation).toBeDefined();
  });
});

test.each([
  'SELECT DISTINCT VALUE c FROM c',
  'SELECT DISTINCT VALUE c FROM c ORDER BY c.n',
  'SELECT DISTINCT VALUE c FROM c ORDER BY c.n, c.m DESC',
  'SELECT DISTINCT VALUE x FROM c JOIN x IN (SELECT VALUE [c, c.n, c.m])',
])('%s: a row that did not fit is returned on the next page', async (query) => {
  for (const kept of [{}, { carryOvers: new CarryOvers() }]) {
    const parts = await pages(source, query, { bytesMax: 700, ...kept });
    expect(parts.length).toBeGreaterThan(5);
    expect(parts.flat()).toEqual(await rows(source, query));
  }
});

test.each([
  'SELECT VALUE c.x FROM c',
  'SELECT c.i, c.x FROM c JOIN t IN c.tags',
  'SELECT c.x FROM c ORDER BY c.i',
  'SELECT c.i, MAX(c.x) AS x FROM c GROUP BY c.i',
])('%s: a page is bounded in bytes, also with multibyte characters', async (query) => {
  const letters = Array.from({ length: 12 }, (_, i) => ({ i, x: '日'.repeat(1_000), tags: [1, 2] }));
  const parts = await pages(new ArraySource(letters, DEFAULT_POLICY), query, { bytesMax: 10_000 });
  const sizes = parts.map((part) => Buffer.byteLength(part.join('')));
  expect(Math.max(...sizes)).toBeLessThanOrEqual(10_000);
  expect(Math.max(...sizes)).toBeGreaterThan(9_000);
});

test.each([
  'SELECT * FROM c',
  'SELECT c.id, x FROM c JOIN x IN (SELECT VALUE [c.id, c.n])',
  'SELECT VALUE c.id FROM c WHERE c.n = 1',
  'SELECT c.id FROM c ORDER BY c.n DESC',
  'SELECT c.id FROM c ORDER BY c.n, c.m DESC',
  'SELECT DISTINCT VALUE c.text FROM c',
  'SELECT c.n, COUNT(1) AS count FROM c GROUP BY c.n',
  'SELECT c.id FROM c OFFSET 3 LIMIT 11',
  'SELECT 1 AS one',
])('%s: after rows of other ranges, an oversized row moves to the next page', async (query) => {
  for (const kept of [{}, { carryOvers: new CarryOvers() }]) {
    const options = { bytesMax: 2, ...kept };
    const none = await page(source, query, { ...options, isBegun: true });
    expect([none.rows, none.bytes]).toEqual([[], 0]);
    expect(none.continuation, 'the row comes on the next page').toBeDefined();
    const next = { ...options, continuation: none.continuation ?? '' };
    const [first] = await rows(source, query);
    expect((await page(source, query, next)).rows.map(String)).toEqual([first]);
  }
});

test('the commas between rows count towards the byte limit', async () => {
  const few = new ArraySource([{ i: 1 }, { i: 2 }, { i: 3 }], DEFAULT_POLICY);
  const sizes = async (bytesMax: number) =>
    (await pages(few, 'SELECT VALUE c.i FROM c', { bytesMax })).map((part) => part.length);
  expect(await sizes(5)).toEqual([3]);
  expect(await sizes(4)).toEqual([2, 1]);
});

describe('a row that repeats a long string of one item', () => {
  const x = 'x'.repeat(100_000);
  const large = new ArraySource([{ i: 1, x, o: JSON.stringify({ [x]: 1 }), tags: [1] }], DEFAULT_POLICY);
  const times = (count: number, text: string) => Array.from({ length: count }, () => text).join(', ');
  const named = (count: number) => Array.from({ length: count }, (_, i) => `c.x AS x${i}`).join(', ');

  test.each([
    ['a list', `SELECT VALUE [${times(200, 'c.x')}] FROM c`],
    ['lists in lists', `SELECT VALUE [${times(20, `[${times(10, 'c.x')}]`)}] FROM c`],
    ['names of members', `SELECT VALUE [${times(200, 'StringToObject(c.o)')}] FROM c`],
    ['a list of outputs', `SELECT ${named(200)} FROM c`],
    ['joined rows', `SELECT t, [${times(200, 'c.x')}] AS x FROM c JOIN t IN c.tags`],
    ['an order', `SELECT [{"item": c.i}] AS o, {"x": [${times(200, 'c.x')}]} AS p FROM c ORDER BY c.i`],
    ['different rows', `SELECT DISTINCT VALUE [${times(200, 'c.x')}] FROM c`],
    ['a group', `SELECT VALUE [${times(200, 'MAX(c.x)')}] FROM c GROUP BY c.i`],
    ['the key of a group', `SELECT VALUE COUNT(1) FROM c GROUP BY [${times(200, 'c.x')}]`],
    ['rows of rows', `SELECT VALUE [${times(200, 'r.x')}] FROM (SELECT DISTINCT c.x FROM c) AS r`],
    ['a text', `SELECT VALUE LENGTH(ToString([${times(200, 'c.x')}])) FROM c`],
  ])('%s is refused', async (_, query) => {
    await expect(page(large, query)).rejects.toThrow('too large: it has more than 4456448 characters');
  });

  test('is returned while it is just below the size limit', async () => {
    for (const query of [`SELECT VALUE [${times(43, 'c.x')}] FROM c`, `SELECT ${named(43)} FROM c`]) {
      const [row] = (await page(large, query)).rows;
      expect(row?.length).toBeGreaterThan(4_300_000);
    }
  });
});
