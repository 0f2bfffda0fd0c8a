import { describe, expect, test, vi } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  EXPLICIT_POLICY,
  NO_POLICY,
  page,
  randomSource,
  rows,
  values,
} from '../../../test/kit/array-source.ts';
import { IndexedPairs } from '../../../test/kit/indexed-pairs.ts';
import { seeds } from '../../../test/kit/properties.ts';
import {
  randomCondition,
  randomDistinct,
  randomItems,
  randomQuery,
} from '../../../test/kit/query-generator.ts';
import type { Json, JsonObject } from '../../base/index.ts';
import { CarryOvers } from './carry-over.ts';
import { Execution } from './execution.ts';

const ITEMS = Array.from(
  { length: 600 },
  (_, i): JsonObject => ({
    id: String(i),
    pk: String(i % 3),
    kind: ['a', 'b', 'c', null][i % 4] as string | null,
    weight: i % 7 === 0 ? 0.1 * i : i,
    deep: { er: i % 5 },
  }),
);

const pairs = new IndexedPairs();

async function answered(query: string, objects = ITEMS) {
  const source = new ArraySource(objects, DEFAULT_POLICY);
  const found = await values(source, query);
  return { found, loads: source.loads };
}

describe('queries that need nothing but properties are answered by indexes', () => {
  test.each([
    'SELECT c.kind, COUNT(1) AS n, SUM(c.weight) AS w, AVG(c.weight) AS v, MIN(c.id) AS lo FROM c GROUP BY c.kind',
    'SELECT VALUE SUM(c.weight) FROM c',
    'SELECT VALUE MAKESET(c.deep.er) FROM c WHERE c.weight > 10 AND c.deep.er != 3',
    'SELECT c.deep.er, COUNT(c.none) AS n FROM c WHERE c.pk = "1" GROUP BY c.deep.er',
    'SELECT UPPER(c.kind) AS k, COUNT(1) AS n FROM c WHERE CONTAINS(c.id, "1") GROUP BY UPPER(c.kind)',
    'SELECT DISTINCT VALUE c.pk FROM root WHERE root.weight >= 0 GROUP BY root.pk, root.kind'.replace(
      /c\.pk/,
      'root.pk',
    ),
  ])('%s', async (query) => {
    const { found, loads } = await answered(query);
    expect(loads).toBe(0);
    expect(found).toEqual(await values(new ArraySource(ITEMS, NO_POLICY), query));
  });

  test.each([
    ['arrays and objects are read', 'SELECT c.tags, COUNT(1) AS n FROM c GROUP BY c.tags', 60],
    ['also for what is inside them', 'SELECT c.tags.x, COUNT(c.tags) AS n FROM c GROUP BY c.tags.x', 60],
    ['long strings are read', 'SELECT c.text, COUNT(1) AS n FROM c GROUP BY c.text', 60],
    ['a whole item is read', 'SELECT c.kind, MAKELIST(c) AS all FROM c GROUP BY c.kind', 600],
    ['functions that tell zeroes apart', 'SELECT VALUE MAX(ATN2(c.zero, -1)) FROM c', 600],
  ])('%s', async (_, query, expected) => {
    const objects = ITEMS.map((item, i) => {
      if (i % 10 > 0) return { ...item, tags: 1, text: 'x' };
      return {
        ...item,
        tags: i % 20 === 0 ? { x: 1 } : [i % 3],
        text: `${'x'.repeat(300)}${i % 4}`,
        zero: -0,
      };
    });
    const source = new ArraySource(objects, DEFAULT_POLICY);
    const stored = [...source.items.values()].map(({ text }) => JSON.parse(String(text)) as JsonObject);
    const found = await values(source, query);
    expect(found).toEqual(await values(new ArraySource(stored, NO_POLICY), query));
    expect(source.loads).toBe(expected);
  });

  test.each([
    ['VALUE c.kind', 4, 0],
    ['VALUE c.kind FROM c WHERE c.kind != "a"', 3, 0],
    ['c.deep.er', 5, 0],
    ['c.deep.er AS e, c.deep.er > 2 AS f FROM c WHERE c.deep.er >= 1', 4, 0],
    ['c.some', 3, 0],
    ['VALUE c.odd', 5, 6],
  ])('DISTINCT %s reads the first entries of each value', async (select, count, loaded) => {
    const long = 'x'.repeat(300);
    const odd: readonly Json[] = [`${long}1`, [1], `${long}2`, [1], { x: 1 }, `${long}1`];
    const objects = Array.from({ length: 8_000 }, (_, i): JsonObject => {
      const kinds = { kind: ['a', 'b', 'c', null][i % 4] as string | null, deep: { er: i % 5 } };
      return { id: String(i), ...kinds, odd: odd[i - 4_000] ?? 7, ...(i % 9 > 0 ? { some: i % 2 } : {}) };
    });
    const source = new ArraySource(objects, DEFAULT_POLICY);
    const query = `SELECT DISTINCT ${select}${select.includes('FROM') ? '' : ' FROM c'}`;
    const expected = await rows(new ArraySource(objects, NO_POLICY), query);
    expect(expected).toHaveLength(count);
    expect(await rows(source, query)).toEqual(expected);
    expect(source.loads).toBe(loaded);
    if (select !== 'c.some') expect(source.postingsRead).toBeLessThanOrEqual(count * 256);
    expect(await rows(source, query, { itemCountMax: 1 }), 'page by page').toEqual(expected);
    expect(await rows(source, query, { itemCountMax: 1, carryOvers: new CarryOvers() })).toEqual(expected);
  });

  test('DISTINCT over many values reads items first, since the page may fill early', async () => {
    const objects = Array.from({ length: 20_000 }, (_, i): JsonObject => ({ id: String(i), code: i % 100 }));
    const source = new ArraySource(objects, DEFAULT_POLICY);
    const { rows: full } = await page(source, 'SELECT DISTINCT VALUE c.code FROM c', { itemCountMax: 100 });
    expect(full.map(Number)).toEqual(Array.from({ length: 100 }, (_, i) => i));
    // Sixteen values are looked up in the index first.
    expect(source.postingsRead).toBeLessThan(2_000);
    const [before, loadsBefore] = [source.postingsRead, source.loads];
    const all = await rows(source, 'SELECT DISTINCT VALUE c.code FROM c', { itemCountMax: 1_000 });
    expect(all).toHaveLength(100);
    expect(source.postingsRead - before).toBeLessThan(10_000);
    expect(source.loads - loadsBefore).toBeLessThan(2_500);
  });

  test('a filter that leaves few items is looked up once', async () => {
    const objects = ITEMS.map((item, i): JsonObject => ({ ...item, up: i, down: 599 - i }));
    const source = new ArraySource(objects, DEFAULT_POLICY);
    const query = 'SELECT c.kind, COUNT(1) AS n FROM c WHERE c.up < 320 AND c.down < 310 GROUP BY c.kind';
    expect(await values(source, query)).toHaveLength(4);
    expect(source.loads).toBe(30);
    expect(source.postingsRead).toBe(320 + 310);
  });

  test.each([
    ['few values are read from their index', 'COUNT(c.few)', 0, 4_500],
    ['many are not: to read the items costs less', 'SUM(LENGTH(c.id))', 500, 4_564],
  ])('%s', async (_, aggregate, loads, postings) => {
    const objects = Array.from({ length: 4_000 }, (_, i) => ({ id: String(i), n: i, few: i % 10 }));
    const source = new ArraySource(objects, DEFAULT_POLICY);
    await values(
      source,
      `SELECT c.few > 10 AS k, ${aggregate} AS n FROM c WHERE c.n < 500 GROUP BY c.few > 10`,
    );
    expect(source.loads).toBe(loads);
    expect(source.postingsRead).toBe(postings);
  });

  test('the evaluator sees each distinct value once, not each row', async () => {
    const holds = vi.spyOn(Execution.prototype, 'holds');
    await answered('SELECT UPPER(c.kind) AS k, SUM(c.weight) AS w FROM c GROUP BY UPPER(c.kind)');
    expect(holds).toHaveBeenCalledTimes(4);
    holds.mockClear();
    await answered('SELECT DISTINCT c.kind, c.deep.er FROM c');
    expect(holds).toHaveBeenCalledTimes(20);
    holds.mockRestore();
  });

  test('DISTINCT switches to the indexes when few rows are new', async () => {
    const { found, loads } = await answered('SELECT DISTINCT c.kind, c.deep.er FROM c');
    expect(found).toHaveLength(20);
    expect(loads).toBeLessThan(400);
    const source = new ArraySource(ITEMS, DEFAULT_POLICY);
    await rows(source, 'SELECT DISTINCT c.id FROM c', { itemCountMax: 1_000 });
    expect(source.loads, 'all are new').toBe(600);
  });

  test.each(seeds(20))('random queries give the rows of a scan, in its order, seed %i', async (seed) => {
    const random = randomSource(seed);
    const objects = randomItems(random, 150 + random(300));
    const sources = [DEFAULT_POLICY, EXPLICIT_POLICY, NO_POLICY].map(
      (policy) => new ArraySource(objects, policy),
    );
    for (let i = 0; i < 12; i++) {
      let text = i % 3 === 0 ? randomDistinct(random) : randomQuery(random).text;
      if (random(2) === 0 && !text.includes('WHERE')) {
        text = text.replace(/( GROUP BY| OFFSET|$)/, ` WHERE ${randomCondition(random, 1)}$1`);
      }
      const epkRange = random(3) === 0 ? { min: '1', max: '3' } : undefined;
      const options = { itemCountMax: 1 + random(200), ...(epkRange === undefined ? {} : { epkRange }) };
      const [byIndex, byExplicit, byScan] = await Promise.all(
        sources.map((each) => rows(each, text, options)),
      );
      expect(byIndex, text).toEqual(byScan);
      expect(byExplicit, text).toEqual(byScan);
      for (const source of sources) pairs.compared(source);
    }
  });
});

pairs.testCount(270);
