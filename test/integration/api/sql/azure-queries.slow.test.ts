// The rules that recorded answers of Azure show, and similar queries of Entity Framework Core.
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { FUNCTION_FAMILIES } from '../../../../src/sql/index.ts';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { runs } from '../../../kit/properties.ts';
import { KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const point = (x) => ({ type: 'Point', coordinates: [x, 0] });
const DISTANCE = `ST_DISTANCE(c.at, ${JSON.stringify(point(0))})`;
const ITEMS = [
  { id: 'a', city: 'Oslo', n: 5, z: 0, at: point(3), xs: [3, 1, 3], rows: [{ xs: [1, 2] }, { xs: [7] }] },
  { id: 'b', city: 'Bern', n: 2, z: 1, at: point(1) },
  { id: 'c', city: 'Lima', n: 0, z: 0, at: point(4) },
  { id: 'd', city: 'Bern', n: -1, z: 0, at: point(2) },
];
const COUNTS = '(SELECT c.city, COUNT(1) AS k FROM c GROUP BY c.city) x';
const PLAN = { 'x-ms-cosmos-is-query-plan-request': 'true' };
const of = (expression) => `SELECT VALUE ${expression} FROM c WHERE c.id = 'a'`;
const ids = (clauses) => `SELECT VALUE c.id FROM c ${clauses}`;
const given = (query, ...pairs) => ({ query, parameters: pairs.map(([name, value]) => ({ name, value })) });

async function open({ strict = false, items = ITEMS, definition = {} } = {}) {
  const settings = { strict };
  const deployment = await EngineDeployment.open({ regions: ['A'], settings });
  await deployment.makeContainer(definition);
  const client = sqlClient(deployment, { settings });
  await Promise.all(items.map(client.upsert));
  return { ...client, deployment, close: () => deployment.close() };
}

async function openForTest(options) {
  const client = await open(options);
  onTestFinished(client.close);
  return client;
}

let lenient: Awaited<ReturnType<typeof open>>;
let strict: typeof lenient;
beforeAll(async () => {
  [lenient, strict] = [await open(), await open({ strict: true })];
});
afterAll(() => Promise.all([lenient.close(), strict.close()]));

async function expectRows(spec, rows) {
  for (const client of [lenient, strict])
    for (const size of [1, 100]) expect(await client.rows(spec, size, KEY_P)).toEqual(rows);
}

async function expectRefusal(client, spec, phrase, headers = KEY_P) {
  const { status, json } = await client.query(spec, headers);
  expect([status, json.message]).toEqual([400, expect.stringContaining(phrase)]);
}

describe('Entity Framework Core', () => {
  test.each([
    [of('(SELECT VALUE COUNT(1) FROM x IN c.xs WHERE x > 1)'), [2]],
    [of('(SELECT VALUE MAX(x) FROM x IN (SELECT VALUE [4, c.n]))'), [5]],
    [of('(SELECT VALUE SUM((SELECT VALUE MAX(x) FROM x IN r.xs)) FROM r IN c.rows)'), [9]],
    [of('ARRAY(SELECT VALUE x FROM x IN c.xs WHERE x < 3)[0] ?? 0'), [1]],
    [of('EXISTS(SELECT VALUE x FROM x IN c.xs)'), [true]],
    ['SELECT VALUE j FROM c JOIN (SELECT VALUE x FROM x IN c.xs) j', [3, 1, 3]],
    [
      given(of('@_v + @p0 + @Order + @value + @p0'), ['@_v', 1], ['@p0', 2], ['@Order', 3], ['@value', 4]),
      [12],
    ],
    ['SELECT VALUE s.id FROM (SELECT * FROM c) s ORDER BY s.n', [...'dcba']],
    [of(String.raw`"\"\\"`), ['"\\']],
    [ids('WHERE c.z > 0 AND LOG(c.z) != 0'), []],
    ['SELECT DISTINCT VALUE c FROM c', ITEMS.map((item) => expect.objectContaining(item))],
    ['SELECT DISTINCT VALUE c.at FROM c', ITEMS.map(({ at }) => at)],
    ['SELECT DISTINCT VALUE {n: c.n, z: c.z} FROM c', ITEMS.map(({ n, z }) => ({ n, z }))],
    [of('ARRAY(SELECT DISTINCT VALUE x FROM x IN c.xs)'), [[3, 1]]],
  ])('gets the rows of %j', expectRows);

  const NO_PATH =
    '"code":2206,"message":"Unsupported ORDER BY clause. ORDER BY item expression could not be ';
  test.each([
    ...['LOWER(c.city)', '1', '@p'].flatMap((key) => [
      [ids(`ORDER BY ${key}`), `${NO_PATH}mapped to a document path."`],
      [`SELECT s.k FROM (SELECT ${key} AS k FROM c) s ORDER BY s.k`, `${NO_PATH}mapped to a document path."`],
      [`SELECT s.k FROM (SELECT ${key} AS k FROM c GROUP BY c.city) s ORDER BY s.k`, NO_PATH],
    ]),
    [
      ids('ORDER BY c.n, c.z'),
      '["The order by query does not have a corresponding composite index that it can be served from."]',
    ],
    [
      of('FullTextScore(c.city, "x")'),
      'The FullTextScore function is only allowed in the ORDER BY RANK clause.',
    ],
  ])('expects the refusal of %s', async (query, phrase) => {
    for (const client of [lenient, strict]) await expectRefusal(client, query, phrase);
  });

  test('expects the refusal of an unknown language', async () => {
    const fullTextPolicy = { defaultLanguage: 'xx-YY', fullTextPaths: [] };
    const { json } = await lenient.send('POST /dbs/d/colls', {
      id: 'x',
      partitionKey: { paths: ['/pk'] },
      fullTextPolicy,
    });
    expect(json.message).toContain('The Full Text Policy contains an unsupported language xx-YY.');
  });
});

test.each([
  [`SELECT c.n AS 'Full name', c.z AS "order" FROM c WHERE c.id = 'a'`, [{ 'Full name': 5, order: 0 }]],
  [`SELECT COUNT(1) AS 'value' FROM c`, [{ value: 4 }]],
  [of(String.raw`'\.p\qf'`), ['.pqf']],
  [`${of("'/* text */'")} -- /* and a comment`, ['/* text */']],
  [of('[c.UDF, c.all, c.count, c.union, c["select"], @absent, c.xs[-1], c.xs["0"], c.xs[1.0]]'), [[1]]],
  ['SELECT VALUE 7--2', [7]],
  [
    'sElEcT r.no, null AS k, r.n * 2, {z: r["z"]} o FrOm root r WHERE r.id = "a"',
    [{ k: null, $1: 10, o: { z: 0 } }],
  ],
  ['SELECT c.no FROM c WHERE c.n > 0', [{}, {}]],
  ['SELECT VALUE c.rows[1].xs[0] FROM c', [7]],
  ['SELECT TOP 0 * FROM c', []],
  [
    of('[c.n - 1, c.n / 2, c.n % 3, -c.n, c.id || c.city, c.no ?? 0, IIF(c.n > 1, 1, 2), c.xs[3]]'),
    [[4, 2.5, 2, -5, 'aOslo', 0, 1]],
  ],
  [
    given(
      of('[@o.k, @b, @z, ARRAY_CONTAINS(@l, c.id)]'),
      ['@o', { k: 1 }],
      ['@b', true],
      ['@z', null],
      ['@l', ['a']],
    ),
    [[1, true, null, true]],
  ],
  ...Object.entries({
    'c.n = 2.0 OR c.n <> 2 AND c.city >= "M"': 'ab',
    'NOT (c.n < 2)': 'ab',
    'c.CITY = "Oslo" OR c.no != 1 OR c.no = null': '',
    'c.n BETWEEN 0 AND 2': 'bc',
    'c.n NOT BETWEEN 0 AND 2': 'ad',
    'c.city NOT IN ("Bern", "Rome")': 'ac',
    'c.city LIKE "_e%"': 'bd',
    'c.city NOT LIKE "%a"': 'abd',
    'c._ts > 0': 'abcd',
  }).map(([where, found]) => [ids(`WHERE ${where}`), [...found]]),
  [
    of('[(SELECT VALUE 1), (SELECT VALUE p.type FROM c.at p), (SELECT VALUE v FROM (SELECT VALUE 2) v)]'),
    [[1, 'Point', 2]],
  ],
  [ids(`ORDER BY ${DISTANCE}`), [...'bdac']],
  [given(ids('ORDER BY ST_DISTANCE(@p, c.at) DESC OFFSET 1 LIMIT 2'), ['@p', point(0)]), [...'ad']],
  [`SELECT * FROM ${COUNTS} WHERE x.k > 1 ORDER BY x.city`, [{ city: 'Bern', k: 2 }]],
  [`SELECT VALUE x.city FROM ${COUNTS} ORDER BY x.city DESC`, ['Oslo', 'Lima', 'Bern']],
  [`SELECT TOP 2 VALUE y.k FROM (SELECT * FROM ${COUNTS}) y ORDER BY y.city`, [2, 1]],
  [ids('ORDER BY c.city DESC'), [...'acdb']],
  [ids('ORDER BY c.xs'), [...'bcda']],
  ['SELECT VALUE COUNT(1) FROM c ORDER BY c.n', [4]],
  ['SELECT DISTINCT TOP 2 VALUE c.city FROM c', ['Bern', 'Lima']],
  ['SELECT DISTINCT c.n AS m FROM c WHERE c.n > 0', [{ m: 2 }, { m: 5 }]],
  ['SELECT DISTINCT TOP 1 VALUE {m: c.n} FROM c', [{ m: -1 }]],
  ['SELECT DISTINCT VALUE UPPER(c.city) FROM c', ['OSLO', 'BERN', 'LIMA']],
  ['SELECT DISTINCT VALUE x FROM c JOIN x IN c.xs', [3, 1]],
  ['SELECT VALUE COUNT(1) FROM c GROUP BY c.city', [2, 1, 1]],
  ['SELECT VALUE LOWER(c.city) FROM c GROUP BY LOWER(c.city)', ['bern', 'lima', 'oslo']],
  ['SELECT VALUE COUNT(1) FROM c GROUP BY c.city, c.pk', [1, 2, 1]],
  ['SELECT VALUE SUM(c.n) FROM c GROUP BY c.city', [5, 1, 0]],
  [
    'SELECT SUM(c.no) AS s, AVG(c.no) AS a, MIN(c.no) AS m, MAX(c.xs) AS x, SUM(c.id) AS t FROM c',
    [{ s: 0 }],
  ],
  [ids('WHERE c.n / c.z > 0.9'), [...'ab']],
  [ids('WHERE c.n / c.z BETWEEN -Infinity AND 2'), [...'bd']],
  [ids('WHERE LOG(c.z) < 0'), [...'acd']],
  [ids('WHERE c.n < 1 / 0'), [...'abcd']],
  [ids('WHERE c.n < 0 / 0 OR c.n > 0 / 0 OR c.n = 0 / 0 OR c.n IN (1 / 0) OR c.xs = [0 / 0]'), []],
  ['SELECT VALUE x.id FROM (SELECT c.id, c.n / c.z AS r FROM c) x WHERE x.r > 9', ['a']],
  [
    of('[c.n / 0 = 1 / 0, c.n / 0 >= Infinity, 1 / (c.n / 0), IS_FINITE_NUMBER(c.n / 0)]'),
    [[true, true, 0, false]],
  ],
  [of('[c.n = "x", c.n != "x", c.n < "x", c.no = c.no, c.n ? 1 : 2]'), [[false, true, 2]]],
  [of('[ToString(3e20), ToString(2.5e-8), ToString(c.z / 0)]'), [['3e+20', '2.5e-08', 'NaN']]],
  [of('[LastIndexOf(c.city, ""), LastIndexOf("", ""), SUBSTRING(c.city, -2, 3)]'), [[3, 0, '']]],
  [
    of('[REPLICATE("x", 2.5), LEFT("xy", 1.5), REPLACE("x", "", "y"), DateTimeBin("2020-05-06", "mm", 2)]'),
    [[]],
  ],
  [of('DateTimeFormat("2020-05-06", "dddd MMM")'), ['06 05']],
  [of('SetIntersect([7, 8, 9], [9, 7])'), [[9, 7]]],
  [of('SetIntersect([7, 8, 9], [9, 7, 6])'), [[7, 9]]],
  [of('SetIntersect([7, 7, 9], [9, 7])'), [[7, 9]]],
  ...Object.entries({ runnimg: true, runs: true, fun: false }).map(([term, isFound]) => [
    of(`FullTextContains("still running", {term: "${term}", distance: 1})`),
    [isFound],
  ]),
])('%j has the rows that Azure gives', expectRows);

test.each([
  [of('(SELECT VALUE x FROM x IN c.xs WHERE x = 1)'), [1], '"start":14,"end":55},"code":"SC2201"'],
  [of('(SELECT VALUE COUNT(1) FROM x IN c.no GROUP BY x)'), [], 'SC2201'],
  [of('(SELECT VALUE SUM((SELECT VALUE x FROM x IN r.no)) FROM r IN c.rows)'), [0], 'SC2201'],
  [of('1 /* one */'), [1], "near '*'"],
  [given(of('@0'), ['@0', 1]), [1], 'SC1010'],
  [given(of('@a'), ['@a', 1], ['@a', 2]), [2], "duplicate parameter name '@a'"],
  [of('{k: 1, "k": 2}'), [{ k: 2 }], 'SC2022'],
  ...['case', 'cast', 'having', 'udf', 'left'].map((word) => [of(`c.${word}`), [], `near '${word}'`]),
])('only --strict refuses query %#', async (spec, rows, phrase) => {
  expect(await lenient.rows(spec, 9, KEY_P)).toEqual(rows);
  await expectRefusal(strict, spec, phrase);
});

test.each([
  ...['c.n / c.z', 'c.n % 0', 'SQRT(-c.n)', 'EXP(999)', 'NaN', '{k: [null, c.n / 0]}', 'c.n / c.z ?? 0'].map(
    of,
  ),
  given(of('[@long, 1 / 0]'), ['@long', Array(20_000).fill(0)]),
  'SELECT DISTINCT c.n / c.z AS r FROM c',
  ...['SUM', 'AVG', 'MAX', 'MIN'].map((name) => `SELECT VALUE ${name}(c.n / c.z) FROM c`),
  'SELECT VALUE COUNT(1) FROM c GROUP BY c.n / c.z',
])('infinity or NaN fails query %#, whose answer would lack it', async (spec) => {
  const { status, headers } = await lenient.query(spec, KEY_P);
  expect([status, headers['x-ms-substatus']]).toEqual([400, '4001']);
});

test('IS_FINITE_NUMBER leaves infinity and NaN out, and COUNT counts them', async () => {
  expect(await lenient.rows('SELECT VALUE SUM(c.n / c.z) FROM c WHERE IS_FINITE_NUMBER(c.n / c.z)')).toEqual([
    2,
  ]);
  expect(await lenient.rows('SELECT VALUE COUNT(c.n / c.z) FROM c')).toEqual([4]);
});

test.each([
  [ids(`ORDER BY ${DISTANCE}, c.n`), '2206'],
  [ids('GROUP BY c.id ORDER BY COUNT(1)'), '2206'],
  [ids('JOIN x IN c.xs ORDER BY x'), 'Order-by over correlated collections is not supported.'],
  [ids('ORDER BY c'), 'order-by item is excluded.'],
  [ids('ORDER BY c._rid'), 'Primary key order-by is not supported.'],
  [ids('WHERE MAX(c.n) > 1'), 'SC2104'],
  [ids('WHERE c.id LIKE "a" ESCAPE "ab"'), 'SC2207'],
  [ids('WHERE c.id LIKE "a" ESCAPE 7'), "near '7'"],
  [ids('OFFSET 0.5 LIMIT 1'), "near '0.5'"],
  [ids('OFFSET 0 LIMIT @absent'), 'The LIMIT count value exceeds the maximum allowed value.'],
  [of('udf.absent(1)'), "function 'absent' is not present in the collection"],
  [of('Udf.absent(1)'), "near '('"],
  [of('udf'), "near 'FROM'"],
])("%s is refused in Azure's words", (query, phrase) => expectRefusal(strict, query, phrase));

test('a sort without any index names the indexing mode', async () => {
  const client = await openForTest({
    definition: { indexingPolicy: { indexingMode: 'none', automatic: false } },
  });
  await expectRefusal(client, ids('ORDER BY c.n'), "indexing mode 'none'");
});

test('under --strict, sorted groups across partitions need a client that can merge groups', async () => {
  const query = 'SELECT c.city, COUNT(1) AS k FROM c GROUP BY c.city ORDER BY c.city';
  const planFor = (features) => ({ ...PLAN, 'x-ms-cosmos-supported-query-features': features });
  expect((await lenient.query(query, planFor('OrderBy'))).status).toBe(200);
  expect((await strict.query(query)).headers['x-ms-substatus']).toBe('1004');
  await expectRefusal(strict, query, "only supports 'VALUE <AggregateFunc>'", planFor('OrderBy'));
  await expectRefusal(strict, query, '1 or more unsupported features', planFor('NonValueAggregate'));
  const { json } = await strict.query(query, planFor('GroupBy, NonValueAggregate'));
  const range = { 'x-ms-documentdb-partitionkeyrangeid': '0' };
  expect(await strict.rows(json.queryInfo.rewrittenQuery, 9, range)).toHaveLength(3);
});

test('a rewritten query keeps a quoted alias', async () => {
  const { json } = await strict.query(`SELECT c.n AS 'a b', c.z AS 'top' FROM c OFFSET 0 LIMIT 1`, PLAN);
  expect(await strict.rows(json.queryInfo.rewrittenQuery, 9, KEY_P)).toEqual([{ 'a b': 5, top: 0 }]);
});

test('no function fails on infinity or NaN', async () => {
  const others = ['"2020-01-01"', '"dd"', '1', '[1, 2]', 'c.at'];
  for (const { name, accepts } of FUNCTION_FAMILIES.flatMap(({ functions }) => functions))
    for (const count of [1, 2, 3].filter(accepts))
      for (const number of ['c.n / 0', 'c.z / 0']) {
        const odd = [number, `[${number}, 1]`, `{type: "Point", coordinates: [${number}, 0]}`];
        const calls = odd.flatMap((value) =>
          [value, ...others].flatMap((other) =>
            Array.from({ length: count }, (_, at) => `${name}(${Array(count).fill(other).with(at, value)})`),
          ),
        );
        expect((await lenient.query(of(`[${calls}]`), KEY_P)).status, name).toBeLessThan(500);
      }
});

describe('the implied order', () => {
  const LONG = 'x'.repeat(2_000);
  const VALUES = [undefined, null, false, true, -1, 0, 2.5, '', 'a', `${LONG}a`, `${LONG}b`, [1], { k: 1 }];
  const FILTERS = {
    true: () => true,
    'c.n > 40': ({ n }) => n > 40,
    'c.n = 7': ({ n }) => n === 7,
    'c.n + c.m > 450': ({ n, m }) => n + m > 450,
    'c.v >= 0': ({ v }) => typeof v === 'number' && v >= 0,
  };

  test('holds for any filter, key and page size', async () => {
    const lists = fc.array(fc.tuple(fc.constantFrom(...VALUES), fc.constantFrom(1, 3, 300)), {
      maxLength: 12,
    });
    const property = fc.property(lists, fc.integer({ min: 1, max: 5 }), async (list, size) => {
      const values = list.flatMap(([value, count]) => Array(count).fill(value));
      const items = values.map((v, n) => ({ id: `${n}`, pk: n % 3 ? 'p' : 'q', v, n, m: n % 200 }));
      const client = await openForTest({ items });
      if (size % 2) await client.deployment.region(0).host.drain();
      for (const [filter, holds] of Object.entries(FILTERS))
        for (const headers of [{}, KEY_P]) {
          const found = items.filter((item) => holds(item) && (headers !== KEY_P || item.pk === 'p'));
          const rows = VALUES.filter((v) => found.some((item) => item.v === v)).map((v) => ({ v }));
          expect(await client.rows(`SELECT DISTINCT c.v FROM c WHERE ${filter}`, size, headers)).toEqual(
            rows,
          );
          expect(await client.rows(`SELECT c.v FROM c WHERE ${filter} GROUP BY c.v`, size, headers)).toEqual(
            rows,
          );
        }
    });
    await fc.assert(property, { numRuns: runs(40) });
  });

  test('loads one item for each distinct value', async () => {
    const client = await openForTest({
      items: Array.from({ length: 3_000 }, (_, n) => ({ id: `${n}`, v: n % 3 })),
    });
    const { headers } = await client.query('SELECT DISTINCT VALUE c.v FROM c', {
      'x-orrery-explain': 'true',
    });
    const { retrievedCount, steps } = JSON.parse(decodeURIComponent(headers['x-orrery-explain']));
    expect(retrievedCount).toBe(3);
    expect(steps.reduce((sum, { entries }) => sum + entries, 0)).toBeLessThan(1_000);
  });
});
