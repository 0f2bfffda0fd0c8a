import { expect, test } from 'vitest';
import { compileQuery } from './compiled-query.ts';

test.each<[query: string, ...paths: string[]]>([
  ['SELECT * FROM c'],
  ['SELECT VALUE 1 FROM c'],
  ['SELECT VALUE c FROM c WHERE c.a.b = 1 AND c["a"].b < 2', 'a.b'],
  ['SELECT c.id, c AS payload FROM c ORDER BY c.n', 'id', 'n'],
  ['SELECT VALUE c FROM c JOIN t IN c.tags WHERE t.n = 1', 'tags'],
  ['SELECT VALUE c.tags[0].x FROM c', 'tags'],
  ['SELECT VALUE address.city FROM c.address', 'address'],
  ['SELECT VALUE EXISTS(SELECT VALUE t FROM t IN c.tags[0].x WHERE t.y = root.z) FROM c', 'tags', 'z'],
  ['SELECT c.kind, SUM(c.n) AS n FROM c GROUP BY c.kind', 'kind', 'n'],
  ['SELECT VALUE x.a FROM (SELECT c.a, c.b FROM c) AS x', 'a', 'b'],
  ['SELECT VALUE udf.f(c.n) FROM c WHERE RAND() < 0.5', 'n'],
  ['SELECT DISTINCT VALUE c.a FROM c', 'a'],
])('%s reads only the listed paths', (query, ...paths) => {
  expect(compileQuery(query).touched?.map((path) => path.join('.'))).toEqual(paths);
});

test.each([
  'SELECT DISTINCT * FROM c',
  'SELECT DISTINCT c.id, c AS all FROM c',
  'SELECT VALUE c FROM c WHERE c = {}',
  'SELECT VALUE udf.f(c) FROM c',
  'SELECT VALUE {all: c} FROM c',
  'SELECT VALUE c[@name] FROM c',
  'SELECT VALUE (SELECT VALUE c) FROM c',
  'SELECT VALUE x.a FROM (SELECT * FROM c) AS x',
  'SELECT VALUE x.all.a FROM (SELECT c AS all FROM c) AS x',
  'SELECT VALUE x FROM c JOIN x IN c',
  'SELECT VALUE MAKELIST(c) FROM c',
  'SELECT VALUE c.constructor FROM c',
  `SELECT ${Array.from({ length: 33 }, (_, n) => `c.p${n}`)} FROM c`,
])('%s reads the whole item', (query) => {
  expect(compileQuery(query).touched).toBeUndefined();
});

test.each<[query: string, paths: string[] | undefined]>([
  ['SELECT VALUE {all: c} FROM c WHERE c.a.b = 1 OR c.n > 2', ['a.b', 'n']],
  ['SELECT VALUE t FROM c JOIN t IN c.tags WHERE t.n = c.m AND c.a = 1', ['a']],
  ['SELECT c.id FROM c WHERE EXISTS(SELECT VALUE t FROM t IN c.tags WHERE c.z = 1)', ['tags', 'z']],
  ['SELECT c.id FROM c WHERE c.a = 1 AND c != {}', undefined],
])('the condition of %s reads %j', (query, paths) => {
  expect(compileQuery(query).reader.tested?.map((path) => path.join('.'))).toEqual(paths);
});
