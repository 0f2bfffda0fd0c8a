import { expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  NO_POLICY,
  randomSource,
  rows,
} from '../../../test/kit/array-source.ts';
import { IndexedPairs } from '../../../test/kit/indexed-pairs.ts';
import { seeds } from '../../../test/kit/properties.ts';
import { LONG, randomItems, SCALARS } from '../../../test/kit/query-generator.ts';
import type { JsonObject } from '../../base/index.ts';

const path = (name: string, order = 'ascending') => ({ path: name, order });
const policy = {
  ...DEFAULT_POLICY,
  compositeIndexes: [
    [path('/a'), path('/b', 'descending')],
    [path('/b'), path('/a')],
    [path('/o/x'), path('/b', 'descending'), path('/a')],
  ],
};

const pairs = new IndexedPairs();

test.each<[where: string, loads: number]>([
  ['c.a = 3 AND c.b > 10 AND c.b <= 14', 4],
  ['c.a = 3 AND c.b >= 10 AND c.b < 12 AND c.o.x = 1', 10],
  ['c.o.x = 1 AND c.b = 7 AND c.a > 2', 25],
])('WHERE %s reads only the matching range of a composite index', async (where, loads) => {
  const objects = Array.from(
    { length: 900 },
    (_, i): JsonObject => ({
      id: String(i),
      a: i % 9,
      b: Math.floor(i / 9) % 20,
      o: { x: i % 2 },
    }),
  );
  const source = new ArraySource(objects, policy);
  const found = await rows(source, `SELECT VALUE c.id FROM c WHERE ${where}`);
  expect(found.sort()).toEqual(
    (await rows(new ArraySource(objects, NO_POLICY), `SELECT VALUE c.id FROM c WHERE ${where}`)).sort(),
  );
  expect(source.loads).toBeLessThanOrEqual(Math.max(loads, found.length));
  expect(source.postingsRead).toBeLessThan(3 * found.length + 20);
});

test.each<[order: string, first: string]>([
  ['c.a = 1 ORDER BY c.b', '"3000"'],
  ['c.a = 0 ORDER BY c.b DESC', '"2999"'],
  ['c.a = 1 AND c.b < 5800 ORDER BY c.b', '"3000"'],
])('the head of the queue %s is found without passing the other items', async (order, first) => {
  const objects = Array.from({ length: 6_000 }, (_, b) => ({ id: String(b), a: Number(b >= 3_000), b }));
  const source = new ArraySource(objects, policy);
  expect(await rows(source, `SELECT TOP 1 VALUE c.id FROM c WHERE ${order}`)).toEqual([first]);
  expect(source.postingsRead + source.loads).toBeLessThan(40);
});

test.each(seeds(20))('an order by the last path of a composite index, seed %i', async (seed) => {
  const random = randomSource(900 + seed);
  const one = <T>(list: readonly T[]): T => list[random(list.length)] as T;
  const values = [...SCALARS, `${LONG}0`, `${LONG}1`, [1], {}];
  const some = (name: string, list: readonly unknown[]) => (random(8) === 0 ? {} : { [name]: one(list) });
  const objects = Array.from({ length: 60 }, (_, id) => ({
    id: String(id),
    ...some('a', random(2) === 0 ? [1, 'a'] : values),
    ...some('b', random(3) === 0 ? [1, 'a'] : values),
    o: some('x', [1, 'a']),
  }));
  const [skipping, plain] = [new ArraySource(objects, policy), new ArraySource(objects, DEFAULT_POLICY)];
  const scalar = () => JSON.stringify(one([1, 'a', one(SCALARS)]));
  for (let i = 0; i < 30; i++) {
    const [fixed, sorted] = one([
      ['c.a', 'c.b'],
      ['c.b', 'c.a'],
      [`c.o.x = ${scalar()} AND c.b`, 'c.a'],
    ]);
    const more = one(['', '', ` AND ${sorted} ${one(['<', '>='])} ${scalar()}`, ' AND c.id > "3"']);
    const order = `ORDER BY ${sorted}${one(['', ' DESC'])}`;
    const query = `SELECT VALUE c.id FROM c WHERE ${fixed} = ${scalar()}${more} ${order}`;
    const options = { itemCountMax: one([1, 3, 100]) };
    expect(await rows(skipping, query, options), query).toEqual(await rows(plain, query, options));
  }
});

test.each(seeds(20))('ranges of every kind, seed %i', async (seed) => {
  const random = randomSource(500 + seed);
  const one = <T>(list: readonly T[]): T => list[random(list.length)] as T;
  const scalar = () => JSON.stringify(random(4) === 0 ? `${LONG}${random(3)}` : one(SCALARS));
  const objects = randomItems(random, 120).map(
    (item): JsonObject => ({
      ...item,
      ...(random(2) === 0 ? { a: one([1, 'a', LONG, null]) } : {}),
      ...(random(3) === 0 ? { o: { x: one(['a', 2, true]) } } : {}),
    }),
  );
  const [byIndex, byScan] = [new ArraySource(objects, policy), new ArraySource(objects, NO_POLICY)];
  const sortable = new ArraySource(objects, {
    ...NO_POLICY,
    ...policy,
    excludedPaths: [{ path: '/*' }],
    includedPaths: [],
  });
  const term = (name: string) =>
    one([
      () => `${name} = ${scalar()}`,
      () => `${name} ${one(['<', '<=', '>', '>='])} ${scalar()}`,
      () => `STARTSWITH(${name}, ${one(['"a"', '"long"', JSON.stringify(LONG)])})`,
      () => `IS_${one(['STRING', 'NUMBER', 'DEFINED', 'NULL'])}(${name})`,
    ])();
  for (let i = 0; i < 20; i++) {
    const names = [one(['c.a', 'c.o.x', 'c.b']), one(['c.b', 'c.a']), one(['c.a', 'c.b', 'c.o.x', 'c.id'])];
    const where = names.map((name) =>
      random(3) > 0 ? `${name} = ${one(['1', '"a"', 'null', scalar()])}` : term(name),
    );
    const query = `SELECT VALUE c.id FROM c WHERE ${where.join(' AND ')}`;
    expect(await rows(byIndex, query), query).toEqual(await rows(byScan, query));
    pairs.compared(byIndex);
    const count = query.replace('c.id', 'COUNT(1)');
    expect(await rows(byIndex, count), count).toEqual(await rows(byScan, count));
    pairs.compared(byIndex);
    // Orders that the indexes support, one of them in reverse.
    for (const order of ['c.b, c.a', 'c.a DESC, c.b']) {
      const ordered = `SELECT VALUE [c.b, c.a, c.id] FROM c WHERE ${where.join(' AND ')} ORDER BY ${order}`;
      expect(await rows(byIndex, ordered), ordered).toEqual(await rows(sortable, ordered));
      pairs.compared(byIndex);
    }
  }
});

pairs.testCount(550);
