import { expect, test } from 'vitest';
import { DEFAULT_POLICY } from '../../../test/kit/array-source.ts';
import { compileIndexingPolicy } from '../../index/index.ts';
import type { Access, Value } from '../../scan/index.ts';
import { compileQuery, compileTree, frameFor } from '../binder/compiled-query.ts';
import { beginEnvironment } from '../eval/environment.ts';
import { parseQuery } from '../syntax/parser.ts';
import { planAccess } from './plan.ts';

const indexer = compileIndexingPolicy(DEFAULT_POLICY);
const environment = beginEnvironment({ nowMs: () => 1, random: () => 0.5 });
const other = compileIndexingPolicy({ ...DEFAULT_POLICY, excludedPaths: [{ path: '/a/?' }] });

function planOf(text: string, value: Value = 1, indexes = indexer, compiled = compileQuery(text)) {
  const parameters = value === undefined ? [] : [{ name: '@p', value }];
  return planAccess(compiled, indexes, frameFor(compiled, parameters, environment));
}

test('a query that comes again with the same parameters is not planned again', () => {
  const text = 'SELECT COUNT(1) FROM c WHERE c.a = @p AND c.b > 3';
  const plan = planOf(text);
  expect(planOf(text)).toBe(plan);
  expect(planOf(text, '1')).not.toEqual(plan);
  expect(planOf(text, 1, other)).not.toEqual(plan);
  expect(planOf(text)).toEqual(plan);
});

test.each(['c.a < GetCurrentTimestamp() + @p', 'c.a = RAND()', 'ST_DISTANCE(c.a, @p) < 1', 'udf.f(c.a) = 1'])(
  'the access path of %s is planned anew each time',
  (condition) => {
    const text = `SELECT * FROM c WHERE c.b = 1 AND ${condition}`;
    expect(planOf(text)).not.toBe(planOf(text));
  },
);

const VALUES: readonly Value[] = [1, 5, 'a', 'a%', 'a_b', null, true, [1, 'a'], { b: 1 }, 1, 'a'.repeat(300)];

/** Filter functions cannot be compared, so their results are. */
function sayingsOf(access: Access): unknown {
  if (access.kind === 'and' || access.kind === 'or') return { ...access, terms: access.terms.map(sayingsOf) };
  if (access.kind !== 'filter') return access;
  return { ...access, holds: VALUES.map((value) => access.holds(value)) };
}

test.each([
  'c.a = @p',
  'c.a > 0 AND c.a < @p AND c.b = 3',
  'c.a BETWEEN @p AND 7 AND (c.b = 1 OR c.b IN (2, 3)) AND NOT IS_DEFINED(c.gone)',
  'c.a != @p AND c.a != 5 AND c.b != 2',
  '(c.a = 1 OR c.a + 1 = @p) AND c.b != 2',
  'c.a LIKE @p AND c.b LIKE "%a"',
  'c.a IN (1, @p) AND STARTSWITH(c.b, "a")',
  'ARRAY_CONTAINS([1, 2], c.a) AND c.b >= @p',
  'ARRAY_CONTAINS(@p, c.a) AND c.b = 1',
  'ARRAY_CONTAINS(c.list, @p) AND ARRAY_CONTAINS(c.list, 5)',
  'EXISTS(SELECT VALUE e FROM e IN c.list WHERE e = @p AND e > 0) AND c.b = 1',
  '(c.a = 1 AND @p = 1) OR c.b = @p',
  '@p = 1 AND c.b = 1',
])('rebinding %s to other parameters equals planning it afresh', (condition) => {
  const text = `SELECT * FROM c WHERE ${condition}`;
  for (const value of VALUES) {
    for (const indexes of value === 5 ? [other, indexer] : [indexer]) {
      const fresh = compileTree(text, parseQuery(text));
      expect(sayingsOf(planOf(text, value, indexes))).toEqual(sayingsOf(planOf(text, value, indexes, fresh)));
    }
  }
});

test('only terms with parameters are bound again', () => {
  const text = 'SELECT * FROM c WHERE c.a = @p AND c.b = 3';
  const [first, second] = [planOf(text, 1), planOf(text, 2)];
  if (first.kind !== 'and' || second.kind !== 'and') throw new Error('both terms are looked up');
  expect(second.terms[0]).not.toEqual(first.terms[0]);
  expect(second.terms[1]).toBe(first.terms[1]);
});
