import { expect, test } from 'vitest';
import { DEFAULT_POLICY } from '../../../test/kit/array-source.ts';
import { compileIndexingPolicy } from '../../index/index.ts';
import { compileQuery, frameFor } from '../binder/compiled-query.ts';
import { NO_ENVIRONMENT } from '../eval/environment.ts';
import { planAccess } from '../planner/plan.ts';
import { missingComposites } from './composite-advice.ts';

function advice(where: string, compositeIndexes: readonly (readonly string[])[] = []): string[] {
  const indexes = compileIndexingPolicy({
    ...DEFAULT_POLICY,
    compositeIndexes: compositeIndexes.map((paths) => paths.map((path) => ({ path }))),
  });
  const compiled = compileQuery(`SELECT * FROM c WHERE ${where}`);
  const access = planAccess(compiled, indexes, frameFor(compiled, [], NO_ENVIRONMENT));
  return missingComposites(compiled.condition, access, indexes).map(({ parts }) =>
    parts.map(({ path }) => path.join('.')).join(),
  );
}

test.each<[where: string, advised: readonly string[]]>([
  ['c.a = 1', []],
  ['c.a = 1 AND c.b = 2', ['a,b']],
  ['c.a > 1 AND c.b = 2 AND c.o.x = "y"', ['b,o.x,a']],
  ['c.a = 1 AND c.b > 2 AND c.d < 3', ['a,b', 'a,d']],
  ['c.a = 1 AND STARTSWITH(c.b, "x") AND c.n % 2 = 0', ['a,b']],
  // A composite index does not help with two ranges, unions, arrays or truncated values.
  ['c.a > 1 AND c.b > 2', []],
  ['c.a = 1 OR c.b = 2', []],
  ['c.a = 1 AND ARRAY_CONTAINS(c.b, 2)', []],
  ['c.a = 1 AND c.b = {x: 1}', []],
])('for %s', (where, advised) => {
  expect(advice(where)).toEqual(advised);
  // Once the advised index exists, the advice disappears.
  const followed = advised.map((paths) => paths.split(',').map((path) => `/${path.replace('.', '/')}`));
  expect(advice(where, followed)).toEqual([]);
});

test('an index that covers only a part of the condition does not silence the advice', () => {
  expect(advice('c.a = 1 AND c.b = 2 AND c.d = 3', [['/a', '/b']])).toEqual(['a,b,d']);
  expect(advice('c.a = 1 AND c.b = 2', [['/b', '/a', '/d']])).toEqual([]);
});
