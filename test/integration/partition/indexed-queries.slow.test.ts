import { describe, expect, test } from 'vitest';
import { compileIndexingPolicy, type Indexer } from '../../../src/index/index.ts';
import type { IndexingPolicy } from '../../../src/resource/index.ts';
import type { QuerySource } from '../../../src/scan/index.ts';
import { keyOf, PartitionWorld } from '../../kit/partition-world.ts';
import { seeds } from '../../kit/properties.ts';
import { randomCondition, randomDistinct, randomItems, SCALARS } from '../../kit/query-generator.ts';

const policy = (includedPaths: string[], excludedPaths: string[]): IndexingPolicy => ({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: includedPaths.map((path) => ({ path })),
  excludedPaths: excludedPaths.map((path) => ({ path })),
});
const COMPOSITES: NonNullable<IndexingPolicy['compositeIndexes']> = [
  [
    { path: '/a', order: 'ascending' },
    { path: '/b', order: 'descending' },
  ],
  [
    { path: '/o/x', order: 'descending' },
    { path: '/a', order: 'descending' },
    { path: '/b', order: 'ascending' },
  ],
];
const ORDERS = [
  ['c.a', 'c.b DESC'],
  ['c.a DESC', 'c.b'],
  ['c.o.x DESC', 'c.a DESC', 'c.b'],
  ['c.o.x', 'c.a', 'c.b DESC'],
];
const INDEXERS: readonly [Indexer, ...Indexer[]] = [
  compileIndexingPolicy({ ...policy(['/*'], []), compositeIndexes: COMPOSITES }),
  compileIndexingPolicy({
    ...policy(['/*', '/a/?'], ['/o/*']),
    compositeIndexes: COMPOSITES.slice(0, 1),
  }),
  compileIndexingPolicy(policy(['/a/?', '/tags/[]/?'], ['/*'])),
];

describe('queries over a partition give what a scan of its items gives', () => {
  test.each(seeds(7))('for any mix of flushed writes and index changes, seed %i', async (seed) => {
    const world = new PartitionWorld(7_000 + seed, INDEXERS);
    await world.start();
    for (let i = 0; i < 30; i++) await Promise.all(randomItems(world.random, 2).map((one) => world.put(one)));
    for (let i = 0; i < 20; i++) {
      for (let steps = world.random(4); steps >= 0; steps--) await world.step();
      const condition = randomCondition(world.random, 2);
      for (const select of ['*', 'VALUE COUNT(1)']) {
        const query = `SELECT ${select} FROM c WHERE ${condition}`;
        expect(await world.rows(query), query).toEqual(world.expected(query));
      }
      const distinct = randomDistinct(world.random);
      expect(await world.rows(distinct), distinct).toEqual(world.expected(distinct));
      expect(await world.listed(undefined)).toEqual([...world.items.keys()]);
      const inRange = [...world.items.keys()].filter((id) => keyOf(id).startsWith('BB'));
      expect(await world.listed({ min: 'BB', max: 'BC' })).toEqual(inRange);
      const { byValue, inOrder } = await world.entries('a');
      expect(byValue).toEqual(inOrder);
      const limit = JSON.stringify(SCALARS[world.random(SCALARS.length)]);
      const path = ['c.a', 'c.o.x', 'c.none', 'c.id'][world.random(4)] as string;
      for (const where of ['', ` WHERE c.a > ${limit}`, ` WHERE ${path} <= ${limit}`, ' WHERE c.b = 1']) {
        const list = `MIN(${path}) AS lo, MAX(${path}) AS hi, COUNT(${path}) AS n, COUNT(1) AS rows`;
        const query = `SELECT ${list} FROM c${where}`;
        expect(await world.rows(query), query).toEqual(world.expected(query));
      }
      for (const terms of ORDERS.slice(0, 2 * world.indexer.composites.length)) {
        const query = `SELECT VALUE [c.id] FROM c WHERE ${condition} ORDER BY ${terms.join(', ')}`;
        const isReversed = terms[0]?.endsWith('DESC') === true;
        expect(await world.rows(query), query).toEqual(world.expected(query, isReversed));
        const all = `SELECT VALUE [c.id, c.a] FROM c ORDER BY ${terms.join(', ')}`;
        expect(await world.rows(all), all).toEqual(world.expected(all, isReversed));
      }
      const direction = world.random(2) === 0 ? 'ASC' : 'DESC';
      const sort = `ORDER BY c.a ${direction}`;
      for (const where of [condition, 'true']) {
        const query = `SELECT VALUE [c.id, c.a] FROM c WHERE ${where} ${sort}`;
        expect(await world.rows(query), query).toEqual(world.expected(query, direction === 'DESC'));
      }
    }
    await world.end();
  });
});

test('a query source shows its snapshot, whatever later sources have read', async () => {
  const world = new PartitionWorld(1, INDEXERS);
  await world.start();
  const versions = (source: QuerySource, numbers: readonly number[]) =>
    source
      .load(numbers)
      .then((items) => items.map((item) => item && (JSON.parse(String(item.text)) as { a: number }).a));
  const opened: { readonly source: QuerySource; readonly numbers: number[]; readonly version: number }[] = [];
  for (let version = 0; version < 6; version++) {
    for (const id of ['a', 'b', 'c']) {
      // One item changes with every version, one every second time, one never.
      if (version % { a: 1, b: 2, c: 9 }[id as 'a']) continue;
      const body = Buffer.from(JSON.stringify({ id, a: version }));
      await world.partition.write(keyOf(id), () => ({
        kind: 'put',
        priority: undefined,
        render: () => body,
      }));
    }
    await world.host.drain();
    world.partition.items.cache.clear();
    const source = await world.host.openSource(world.partition);
    const cursor = source.scanNumbers({ isBare: true });
    opened.push({ source, numbers: await cursor.next(9), version });
    await cursor.close();
    for (let round = 0; round < 2; round++) {
      for (const each of opened) {
        const expected = [each.version, each.version - (each.version % 2), 0];
        expect(await versions(each.source, each.numbers), `version ${each.version}`).toEqual(expected);
      }
      opened.reverse();
    }
  }
  for (const { source } of opened) await source.close();
  await world.end();
});
