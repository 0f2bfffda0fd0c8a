import { expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  NO_POLICY,
  randomSource,
  rows,
} from '../../../test/kit/array-source.ts';
import { seeds } from '../../../test/kit/properties.ts';
import { randomItems } from '../../../test/kit/query-generator.ts';

const ITEMS = Array.from({ length: 600 }, (_, i) => ({
  id: String(i),
  ...(i % 11 > 0 && { a: i % 13 === 0 ? 'text' : i % 60 }),
  o: { n: i, s: `s${i % 70}` },
  kids: i % 17 === 0 ? null : [{ g: i % 50, s: `k${i % 3}` }, { g: (i * 7) % 90 }, i],
}));

/** Writes filters in random ways. A filter is a function from the name of its row to a text. */
function rewriter(random) {
  const one = (list) => list[random(list.length)];
  const spelled = (text, depth = random(3)) =>
    depth === 0
      ? text
      : one([
          (p) => `NOT (NOT (${p}))`,
          (p) => `(${p}) = true`,
          (p) => `false = (NOT (${p}))`,
          (p) => `((${p}) ? true : false)`,
          (p) => `IIF(${p}, true, false)`,
          (p) => `((${p}) ?? false)`,
          (p) => `(SELECT VALUE ${p})`,
          (p) => `{"p": ${p}}.p`,
          (p) => `NOT (NOT (${p}) OR false)`,
          (p) => `EXISTS(SELECT VALUE 1 WHERE ${p})`,
        ])(spelled(text, depth - 1));
  const equality = (path, value) =>
    one([
      `${path} = ${value}`,
      `${value} = ${path}`,
      `NOT (${path} != ${value})`,
      `${path} IN (${value})`,
      `NOT (${path} NOT IN (${value}))`,
      `(${path} BETWEEN ${value} AND ${value})`,
      `NOT (${path} < ${value} OR ${path} > ${value})`,
    ]);
  /** The FROM and WHERE of a query whose `c` are the items that pass, each at least once. */
  const ofItem = (filter) =>
    one([
      () => `c WHERE ${filter('c')}`,
      () => `(SELECT * FROM c) c WHERE ${filter('c')}`,
      () => `(SELECT VALUE r FROM root r WHERE ${filter('r')}) c`,
      () => `(SELECT d.id, d.a, d.o, d.kids FROM d) c WHERE ${filter('c')}`,
      () => `(SELECT DISTINCT d.id, d.a, d.o, d.kids FROM d) c WHERE ${filter('c')}`,
      () => `(SELECT d.id, d AS whole FROM (SELECT * FROM e) d) c WHERE ${filter('c.whole')}`,
      () => `c JOIN c AS same WHERE ${filter('same')}`,
      () => `c JOIN (SELECT VALUE ${filter('c')}) passes WHERE passes`,
      () => `c JOIN (SELECT ${filter('c')} AS passes) row WHERE row.passes = true`,
      () => `c JOIN (SELECT VALUE 1 WHERE ${filter('c')})`,
    ])();
  const ofElement = (filter) =>
    one([
      () => `c JOIN k IN c.kids WHERE ${filter('k')}`,
      () => `c JOIN (SELECT VALUE k FROM k IN c.kids WHERE ${filter('k')})`,
      () => `c JOIN (SELECT * FROM j IN c.kids) k WHERE ${filter('k')}`,
      () => `c JOIN (SELECT j.g FROM j IN c.kids) k WHERE ${filter('k')}`,
      () => `c JOIN k IN (SELECT VALUE c.kids) WHERE ${filter('k')}`,
      () => `c JOIN (SELECT VALUE ARRAY(SELECT VALUE j FROM j IN c.kids WHERE ${filter('j')})) a JOIN k IN a`,
      () => `c JOIN (SELECT COUNT(1) AS n FROM k IN c.kids WHERE ${filter('k')}) t WHERE t.n >= 1`,
      () => `c WHERE EXISTS(SELECT VALUE k FROM c JOIN k IN c.kids WHERE ${filter('k')})`,
      () => `(SELECT d.id, k FROM d JOIN k IN d.kids) c WHERE ${filter('c.k')}`,
      () => ofItem((item) => spelled(`EXISTS(SELECT VALUE k FROM k IN ${item}.kids WHERE ${filter('k')})`)),
      () => ofItem((item) => `(SELECT VALUE COUNT(1) FROM k IN ${item}.kids WHERE ${filter('k')}) > 0`),
      () => ofItem((item) => `0 < ARRAY_LENGTH(ARRAY(SELECT * FROM k IN ${item}.kids WHERE ${filter('k')}))`),
    ])();
  return { one, spelled, equality, ofItem, ofElement };
}

test.each(seeds(12))('rewrites of a filter find the same items with the same work, seed %i', async (seed) => {
  const random = randomSource(seed);
  const { one, spelled, equality, ofItem, ofElement } = rewriter(random);
  const source = new ArraySource(ITEMS, DEFAULT_POLICY);
  const run = async (from) => {
    const [loads, postings] = [source.loads, source.postingsRead];
    const ids = [...new Set(await rows(source, `SELECT VALUE c.id FROM ${from}`))].sort();
    return { ids, loads: source.loads - loads, postings: source.postingsRead - postings };
  };
  for (let round = 0; round < 60; round++) {
    const n = random(50);
    const [plain, rewritten] = one([
      () => [`c WHERE c.a = ${n}`, ofItem((c) => spelled(equality(`${c}.a`, n)))],
      () => [
        `c WHERE c.o.s = 's${n}' OR c.o.n < 5`,
        ofItem((c) => spelled(`${equality(`${c}.o.s`, `'s${n}'`)} OR NOT (${c}.o.n >= 5)`)),
      ],
      () => [`c WHERE ENDSWITH(c.o.s, 's${n}')`, ofItem((c) => spelled(`ENDSWITH(${c}.o.s, 's${n}')`))],
      () => [`c JOIN k IN c.kids WHERE k.g = ${n}`, ofElement((k) => spelled(`NOT (${k}.g != ${n})`))],
    ])();
    const [expected, found] = [await run(plain), await run(rewritten)];
    expect(found.ids, rewritten).toEqual(expected.ids);
    expect(found.loads, rewritten).toBeLessThanOrEqual(Math.max(expected.loads, expected.ids.length));
    expect(found.postings, rewritten).toBeLessThanOrEqual(2 * expected.postings + 10);
  }
});

test.each(seeds(12))('rewrites of any filter give the rows of a scan, seed %i', async (seed) => {
  const random = randomSource(200 + seed);
  const { one, spelled, equality, ofItem, ofElement } = rewriter(random);
  const items = randomItems(random, 80);
  const [byIndex, byScan] = [new ArraySource(items, DEFAULT_POLICY), new ArraySource(items, NO_POLICY)];
  const term = (path) =>
    one([
      equality(path, one(['1', '"a"', 'null', 'true', 'undefined', '[]', '0/0'])),
      `${path} ${one(['<', '<=', '>', '>=', '!='])} ${one(['1', '"ab"', 'false', '{}'])}`,
      `${path} NOT BETWEEN 0 AND 2`,
      `${path} NOT LIKE "a%"`,
      `IS_DEFINED(${path})`,
      `CONTAINS(${path}, "b")`,
      path,
    ]);
  const negated = (text) => one([text, text, `NOT (${text})`, `(${text}) = false`]);
  const filter = (paths) => (row) => {
    const part = () => negated(spelled(term(`${row}.${one(paths)}`)));
    return negated(random(2) === 0 ? part() : `(${part()}) ${one(['AND', 'OR'])} (${part()})`);
  };
  for (let round = 0; round < 80; round++) {
    const from = random(2) === 0 ? ofItem(filter(['a', 'o.x'])) : ofElement(filter(['g', 's']));
    const query = `SELECT VALUE c.id FROM ${from}`;
    expect(await rows(byIndex, query), query).toEqual(await rows(byScan, query));
  }
});

const COUNT = 'SELECT VALUE COUNT(1) FROM k IN c.kids WHERE k.g = 3';
const GROUPS = '(SELECT c.a, COUNT(1) AS n FROM c GROUP BY c.a) x';

test.each([
  [`SELECT VALUE x FROM ${GROUPS} WHERE x.a = 7 AND x.n > 1`, 10],
  [`SELECT VALUE x FROM ${GROUPS} WHERE x.a = 7 OR x.n < 9`, 600],
  ['SELECT VALUE x.n FROM (SELECT COUNT(1) AS n FROM c WHERE c.a = 7) x WHERE x.n > 0', 10],
  [`SELECT VALUE n FROM c JOIN (${COUNT}) n`, 600],
  [`SELECT VALUE c.id FROM c WHERE (${COUNT}) = 0`, 600],
  [`SELECT VALUE c.id FROM c WHERE 1 > (${COUNT})`, 600],
  [`SELECT VALUE c.id FROM c WHERE NOT ((${COUNT}) > 0)`, 600],
  [`SELECT VALUE c.id FROM c WHERE EXISTS(${COUNT}) AND (SELECT VALUE true)`, 600],
  [
    'SELECT VALUE c.id FROM c WHERE EXISTS(SELECT * FROM (SELECT VALUE k FROM k IN c.kids) c WHERE c.g = 3)',
    20,
  ],
  ['SELECT VALUE o.n FROM c.o AS o WHERE ENDSWITH(o.s, "69")', 10],
])('%s narrows the items only where that keeps its rows', async (query, loads) => {
  const source = new ArraySource(ITEMS, DEFAULT_POLICY);
  const found = await rows(source, query, { itemCountMax: 1000 });
  expect(found).toEqual(await rows(new ArraySource(ITEMS, NO_POLICY), query));
  expect(found.length).toBeGreaterThan(0);
  expect(source.loads).toBeLessThanOrEqual(loads);
});

test('aliases that triple the filter at each step do not hold the planner up', async () => {
  let rowsOf = 'SELECT VALUE c.o.n FROM c';
  for (let depth = 0; depth < 30; depth++) rowsOf = `SELECT VALUE v + v + v FROM (${rowsOf}) v`;
  const query = `SELECT VALUE v FROM (${rowsOf}) v WHERE v = 0`;
  expect(await rows(new ArraySource(ITEMS, DEFAULT_POLICY), query)).toEqual(['0']);
});
