import { expect, test } from 'vitest';
import { compileIndexingPolicy, DERIVED_NAME } from '../../index/index.ts';
import { compileRules, withComputed } from './derived-indexers.ts';

const NAME = `${DERIVED_NAME}SELECT VALUE c.a / c.b FROM c`;
const indexerOf = (...paths) =>
  compileIndexingPolicy({ includedPaths: paths.map((path) => ({ path })), excludedPaths: [] });

test('an indexer of computed values is rebuilt from its rules, and no wildcard stands in for it', () => {
  const rebuilt = compileRules(withComputed(indexerOf('/*', `/"${NAME}"/?`), [NAME]).rules);
  const plain = indexerOf('/*');
  expect([rebuilt, plain].map((indexer) => indexer.coverage([NAME]).indexed)).toEqual([true, false]);
  const text = Buffer.from('{"id":"i","a":1,"b":0}');
  expect(rebuilt.termsOf(text).count).toBe(plain.termsOf(text).count + 1);
});
