import { expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  NO_POLICY,
  page,
  pageOptions,
  type RunOptions,
  randomSource,
} from '../../../test/kit/array-source.ts';
import { randomItems, randomQuery } from '../../../test/kit/query-generator.ts';
import type { JsonObject } from '../../base/index.ts';
import { compileQuery, type FunctionCaller, type TraceDetail, tracedPage } from '../index.ts';

const ITEMS = Array.from({ length: 3_000 }, (_, n): JsonObject => {
  return { id: String(n), n, third: n % 3, even: n % 2, kids: [{ g: n % 7 }, { g: 2 }] };
});
const INDEXED = new ArraySource(ITEMS, DEFAULT_POLICY);

/** Runs a page with a clock that advances one millisecond on each reading. */
async function traced(source: ArraySource, query: string, options: RunOptions = {}) {
  const detail: TraceDetail = 'plan';
  let ms = 0;
  const clock = { nowMs: () => ms++, detail };
  const found = await tracedPage(compileQuery(query), pageOptions(source, options), clock);
  const { explanation } = found;
  if (explanation === undefined) throw new Error('all was asked for');
  return { ...found, explanation, totalMs: ms };
}

test.each([
  ['SELECT VALUE c.id FROM c WHERE c.kids[0].g = 1', ['/kids/[]/g/?']],
  ['SELECT VALUE c.id FROM c WHERE c.kids[0].g IN (1, 5)', ['/kids/[]/g/?']],
  ['SELECT VALUE c.id FROM c JOIN k IN c.kids WHERE k.g = 1', ['/kids/[]/g/?']],
  // A column scan was tried first, but the index of `kids` cannot answer it.
  ['SELECT VALUE COUNT(1) FROM c WHERE c.kids[0].g = 1', ['/kids/[]/g/?']],
  ['SELECT DISTINCT VALUE c.kids[0].g FROM c', []],
  // The first condition finds one item, and the second is tested on that item.
  ['SELECT VALUE c.id FROM c WHERE c.n = 5 AND c.third = 2', ['/n/?']],
  // There are too many on either side before any item is read, and most of the items are rows.
  ['SELECT VALUE c.id FROM c WHERE c.n >= 0 OR c.third = 1', []],
  ['SELECT VALUE c.id FROM c WHERE c.n >= 2 ORDER BY c.third', ['/third/?']],
  ['SELECT VALUE MAX(c.n) FROM c', ['/n/?']],
  // As the service writes them: letters of all scripts stand without quotes.
  ['SELECT VALUE c.id FROM c WHERE c["素早く"] = 1', ['/素早く/?']],
  [`SELECT VALUE c.id FROM c WHERE c['a "ı"'] = 1`, ['/"a \\"ı\\""/?']],
])('%s names the indexes that it used: %j', async (query, used) => {
  expect((await traced(INDEXED, query)).explanation.usedIndexes).toEqual(used);
});

test('a composite index with few rows among many entries is abandoned', async () => {
  const order = [{ path: '/third' }, { path: '/n' }];
  const source = new ArraySource(ITEMS, { ...DEFAULT_POLICY, compositeIndexes: [order] });
  const query = 'SELECT VALUE c.id FROM c WHERE c.n + c.even > 2997 ORDER BY c.third, c.n';
  const { explanation, page: found } = await traced(source, query);
  expect(found.rows).toEqual(['"2997"', '"2998"', '"2999"']);
  expect(explanation.usedComposites).toEqual([]);
  expect(explanation.steps.map(({ kind, path, isDropped }) => [kind, path, isDropped])).toEqual([
    ['index scan', '/third ASC, /n ASC', true],
    ['item load', undefined, undefined],
    ['item list', undefined, undefined],
  ]);
});

test('a scan of a composite index shows the values of each path', async () => {
  const order = [{ path: '/id' }, { path: '/n', order: 'descending' }];
  const source = new ArraySource(ITEMS, { ...DEFAULT_POLICY, compositeIndexes: [order] });
  const { explanation } = await traced(source, 'SELECT * FROM c WHERE c.id = "7" AND c.n >= 5 AND c.n < 9');
  expect(explanation.plan).toMatchObject({ path: '/id ASC, /n DESC', values: '"7", 5 … 9' });
});

test('an index that would help is named as it would be used', async () => {
  const query = 'SELECT VALUE c.id FROM c WHERE c.kids[0].g = 1';
  const { explanation } = await traced(new ArraySource(ITEMS.slice(0, 5), NO_POLICY), query);
  expect(explanation).toMatchObject({ usedIndexes: [], missingIndexes: ['/kids/[]/g/?'] });
});

test('each node of the plan reports its reads', async () => {
  const query = 'SELECT VALUE c.id FROM c WHERE (c.n < 5 OR c.n > 2990) AND c.even = 0';
  const { explanation } = await traced(INDEXED, query);
  const [either, even] = explanation.plan.terms ?? [];
  expect(either?.terms).toMatchObject([
    { path: '/n/?', read: { calls: 1, entries: 5 } },
    { path: '/n/?', read: { calls: 1, entries: 9 } },
  ]);
  expect(even).toMatchObject({ path: '/even/?', estimate: { atMost: 1_500 } });
  expect(even).not.toHaveProperty('read');
});

test.each<[string, Readonly<Record<string, number>>]>([
  ['SELECT * FROM c WHERE c.n < 5', { project: 5 }],
  ['SELECT * FROM c WHERE c.n < 5 AND LENGTH(c.id) = 1 AND c.id != c.n', { project: 5, filter: 5, parse: 5 }],
  [
    'SELECT VALUE k.g FROM c JOIN k IN c.kids WHERE c.n < 5 AND c.id != "3"',
    { project: 8, join: 8, filter: 4, parse: 5 },
  ],
  [
    'SELECT VALUE k.g FROM c JOIN k IN c.kids WHERE c.n < 5 AND k.g = 2',
    { project: 6, join: 6, filter: 5, parse: 5 },
  ],
  ['SELECT DISTINCT VALUE c.third FROM c WHERE c.n < 50', { project: 3, distinct: 3, parse: 50 }],
  ['SELECT c.even, COUNT(1) AS n FROM c WHERE c.n < 50 GROUP BY c.even', { project: 2, group: 2, parse: 50 }],
  [
    'SELECT VALUE c.n FROM c WHERE c.n < 500 GROUP BY c.n ORDER BY c.n',
    { project: 100, group: 500, sort: 500, parse: 500 },
  ],
  [
    'SELECT VALUE c.n FROM c WHERE c.n < 50 ORDER BY c.third OFFSET 10 LIMIT 7',
    { 'offset and limit': 7, project: 17, sort: 50, filter: 50, parse: 67 },
  ],
  ['SELECT TOP 7 VALUE c.n FROM c', { 'offset and limit': 7, project: 7, parse: 7 }],
])('%s reports the row counts of its operators', async (query, rows) => {
  const { explanation, totalMs } = await traced(INDEXED, query);
  expect(Object.fromEntries(explanation.operators.map((each) => [each.operator, each.rows]))).toEqual(rows);
  for (const { ms } of explanation.operators) expect(ms).toBeGreaterThan(0);
  // No time is counted twice.
  const all = [...explanation.operators, ...explanation.steps];
  expect(all.reduce((sum, { ms }) => sum + ms, 0)).toBeLessThanOrEqual(totalMs);
});

test('rows are counted once, although function calls are collected in an earlier pass', async () => {
  const query = 'SELECT VALUE udf.f(c.n) FROM c WHERE c.n < 5 AND udf.f(c.even) = 0';
  const callFunctions: FunctionCaller = (calls) => Promise.resolve(calls.map(({ operands }) => operands[0]));
  const { explanation } = await traced(INDEXED, query, { callFunctions });
  const rows = explanation.operators.map((each) => [each.operator, each.rows]);
  expect(rows).toEqual([
    ['project', 3],
    ['filter', 3],
    ['parse', 5],
    // 0 and 1 of the condition, then 2 and 4.
    ['user-defined functions', 4],
  ]);
});

test('deferred work is charged to its operator', async () => {
  const query = 'SELECT VALUE c.id FROM c WHERE ARRAY_LENGTH(ARRAY(SELECT VALUE x FROM x IN c.list)) > 9';
  const list = Array.from({ length: 200_000 }, (_, i) => i);
  const { explanation } = await traced(new ArraySource([{ id: '1', list }], NO_POLICY), query, {
    pause: () => Promise.resolve(),
  });
  const [filter, turns] = ['filter', 'turns of others'].map((name) =>
    explanation.operators.find(({ operator }) => operator === name),
  );
  expect(filter).toMatchObject({ rows: 1 });
  expect(filter?.ms).toBeGreaterThan(5);
  expect(turns?.ms).toBeGreaterThan(5);
});

test('tracing does not change the rows', async () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = randomSource(seed);
    const source = new ArraySource(randomItems(random, 40), DEFAULT_POLICY);
    const { text } = randomQuery(random);
    const options = { itemCountMax: 1 + random(30) };
    const [plain, measured] = [await page(source, text, options), await traced(source, text, options)];
    expect(measured.page, text).toEqual(plain);
  }
});
