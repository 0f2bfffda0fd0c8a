import { describe, expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  NO_POLICY,
  page,
  pages,
  type RunOptions,
  randomSource,
  values,
} from '../../../../test/kit/array-source.ts';
import type { Json, JsonObject } from '../../../base/index.ts';
import { compareForOrder } from '../../../scan/index.ts';
import { NO_ENVIRONMENT } from '../../eval/environment.ts';
import { CarryOvers } from '../carry-over.ts';
import { evaluateOverResources } from '../resource-query.ts';

const PEOPLE: readonly JsonObject[] = [
  { id: '1', city: 'Oslo', age: 30, at: { n: 2 } },
  { id: '2', city: 'Bern', age: 40, at: { n: 3 } },
  { id: '3', city: 'Oslo', age: 50, at: { n: 1 } },
  { id: '4', age: 60 },
  { id: '5', city: 'Rome', age: 40 },
  { id: '6', city: 'Bern', age: 30 },
];

/** The rows must not depend on the index, the page size, or the state carried between pages. */
async function check(items: readonly JsonObject[], query: string, expected: readonly Json[]): Promise<void> {
  for (const policy of [DEFAULT_POLICY, NO_POLICY]) {
    const source = new ArraySource(items, policy);
    for (const itemCountMax of [100, 3, 1]) {
      for (const options of [{}, { carryOvers: new CarryOvers() }] satisfies RunOptions[]) {
        const found = await values(source, query, { ...options, itemCountMax });
        expect(found, `${policy.indexingMode}, pages of ${itemCountMax}`).toEqual(expected);
      }
    }
  }
}

describe('groups come in the order of what they are grouped by', () => {
  test.each<[query: string, rows: readonly Json[]]>([
    [
      'SELECT c.city, COUNT(1) AS n FROM c GROUP BY c.city ORDER BY c.city',
      [{ n: 1 }, { city: 'Bern', n: 2 }, { city: 'Oslo', n: 2 }, { city: 'Rome', n: 1 }],
    ],
    ['SELECT VALUE c.city FROM c GROUP BY c.city ORDER BY c.city DESC', ['Rome', 'Oslo', 'Bern']],
    ['SELECT VALUE SUM(c.age) FROM c GROUP BY c.city ORDER BY c.city DESC', [40, 80, 70, 60]],
    [
      'SELECT VALUE [c.age, c.city] FROM c WHERE c.age < 60 GROUP BY c.city, c.age ORDER BY c.age DESC, c.city',
      [
        [50, 'Oslo'],
        [40, 'Bern'],
        [40, 'Rome'],
        [30, 'Bern'],
        [30, 'Oslo'],
      ],
    ],
    ['SELECT VALUE c.at.n FROM c GROUP BY c.at ORDER BY c.at.n DESC', [3, 2, 1]],
    // Equal ones in the order of their first rows.
    ['SELECT VALUE c.id FROM c GROUP BY c.id, c.age ORDER BY c.age DESC', ['4', '3', '2', '5', '1', '6']],
    ['SELECT TOP 2 VALUE c.city FROM c GROUP BY c.city ORDER BY c.city DESC', ['Rome', 'Oslo']],
    ['SELECT VALUE c.age FROM c GROUP BY c.age ORDER BY c.age OFFSET 1 LIMIT 2', [40, 50]],
    [
      'SELECT DISTINCT VALUE COUNT(1) FROM c WHERE IS_DEFINED(c.city) GROUP BY c.city ORDER BY c.city DESC',
      [1, 2],
    ],
  ])('%s', async (query, expected) => {
    await check(PEOPLE, query, expected);
    const [whole = []] = await pages(new ArraySource(PEOPLE, DEFAULT_POLICY), query);
    expect(evaluateOverResources({ query, parameters: [] }, PEOPLE, NO_ENVIRONMENT)).toEqual(whole);
  });

  test('for values of any type', async () => {
    const random = randomSource(11);
    const long = 'x'.repeat(600);
    const choices: readonly (Json | undefined)[] = [
      ...[undefined, null, false, true, -1, 0, 2.5, '', 'a', 'b', '\u{1f600}', '\uff5e'],
      ...[`${long}a`, `${long}b`, `${long}c`, [1], [2], { a: 1 }, { a: 2 }],
    ];
    const any = () => choices[random(choices.length)];
    const items = Array.from({ length: 200 }, (_, i) => {
      const members = Object.entries({ id: `${i}`, a: any(), b: any() });
      return Object.fromEntries(members.filter(([, value]) => value !== undefined)) as JsonObject;
    });
    const keys = items.map(({ a, b }) => JSON.stringify({ a, b }));
    const groups = items.filter((_, i) => keys.indexOf(keys[i] as string) === i);
    for (const [terms, signs] of [
      ['c.a, c.b', [1, 1]],
      ['c.a DESC, c.b', [-1, 1]],
      ['c.a', [1, 0]],
    ] as const) {
      const expected = groups.toSorted(
        (x, y) => signs[0] * compareForOrder(x.a, y.a) || signs[1] * compareForOrder(x.b, y.b),
      );
      const rows = expected.map(({ a, b }) => JSON.parse(JSON.stringify({ a, b })) as Json);
      await check(items, `SELECT c.a, c.b FROM c GROUP BY c.a, c.b ORDER BY ${terms}`, rows);
    }
  });
});

test('a page resumes after the last value of the previous one, despite writes in between', async () => {
  const query = 'SELECT VALUE c.n FROM c GROUP BY c.n ORDER BY c.n';
  const numbered = (...numbers: number[]) =>
    new ArraySource(
      numbers.map((n, i) => ({ id: `${i}`, n })),
      DEFAULT_POLICY,
    );
  const first = await page(numbered(7, 3, 5, 1, 9), query, { itemCountMax: 3 });
  expect(first.rows.map(String)).toEqual(['1', '3', '5']);
  const { continuation = '' } = first;
  expect(await values(numbered(7, 3, 5, 1, 9, 2, 0, 6), query, { continuation })).toEqual([6, 7, 9]);
  expect(await values(numbered(7, 9), query, { continuation })).toEqual([7, 9]);
});

describe('other orders of groups are refused', () => {
  test.each([
    ['SELECT c.a FROM c GROUP BY c.a ORDER BY c.b', 'SC2103'],
    ['SELECT c.a, COUNT(1) AS n FROM c GROUP BY c.a ORDER BY n', 'SC2001'],
    ['SELECT c.a FROM c GROUP BY c.a ORDER BY COUNT(1)', '"code":2206'],
    ['SELECT COUNT(1) FROM c GROUP BY c.a + 1 ORDER BY c.a + 1', '"code":2206'],
    ['SELECT t FROM c JOIN t IN c.tags GROUP BY t ORDER BY t', '"code":2206'],
    ['SELECT c.v FROM c GROUP BY c.v ORDER BY VectorDistance(c.v, [1, 2])', 'a score with GROUP BY'],
    ['SELECT c.t FROM c GROUP BY c.t ORDER BY RANK FullTextScore(c.t, "a")', 'a score with GROUP BY'],
  ])('%s', async (query, message) => {
    await expect(async () => page(new ArraySource([], DEFAULT_POLICY), query)).rejects.toThrow(message);
  });

  test('as the service does, with the place of the term', () => {
    const query = 'SELECT VALUE root["id"] FROM root GROUP BY root["id"]  ORDER BY root["Int"] ASC';
    const message =
      'Property reference \'root["Int"]\' is invalid in the ORDER BY clause because it is not contained in ' +
      'either an aggregate function or the GROUP BY clause.';
    const errors = [{ severity: 'Error', location: { start: 64, end: 75 }, code: 'SC2103', message }];
    expect(() => evaluateOverResources({ query, parameters: [] }, [], NO_ENVIRONMENT)).toThrow(
      JSON.stringify({ errors }),
    );
  });
});
