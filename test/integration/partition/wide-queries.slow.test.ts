import { expect, test } from 'vitest';
import { compileIndexingPolicy, type Indexer } from '../../../src/index/index.ts';
import type { IndexingPolicy } from '../../../src/resource/index.ts';
import { IndexedPairs } from '../../kit/indexed-pairs.ts';
import { PartitionWorld } from '../../kit/partition-world.ts';
import { seeds } from '../../kit/properties.ts';
import { wideCondition, wideItems } from '../../kit/wide-queries.ts';

const TYPES = ['Point', 'LineString', 'Polygon', 'MultiPolygon'] as const;
const POLICY: IndexingPolicy = {
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [],
};
const SPECIAL: Partial<IndexingPolicy> = {
  spatialIndexes: [{ path: '/at/*', types: [...TYPES] }],
  fullTextIndexes: [{ path: '/text' }],
  compositeIndexes: [
    [
      { path: '/n', order: 'ascending' },
      { path: '/when', order: 'descending' },
    ],
    [
      { path: '/pk', order: 'ascending' },
      { path: '/n', order: 'ascending' },
      { path: '/a', order: 'ascending' },
    ],
  ],
};
const INDEXERS: readonly [Indexer, ...Indexer[]] = [
  compileIndexingPolicy({ ...POLICY, ...SPECIAL }),
  compileIndexingPolicy(POLICY),
  compileIndexingPolicy({
    ...POLICY,
    ...SPECIAL,
    includedPaths: [{ path: '/*' }, { path: '/deep/o/*' }, { path: '/n/?' }, { path: '/"__proto__"/?' }],
    excludedPaths: [{ path: '/deep/*' }, { path: '/when/?' }, { path: '/constructor/*' }],
  }),
  compileIndexingPolicy({
    ...POLICY,
    ...SPECIAL,
    includedPaths: [{ path: '/n/?' }],
    excludedPaths: [{ path: '/*' }],
  }),
];
const RANGES = [undefined, { min: 'BB', max: 'BC' }, { min: 'AA', max: 'BB' }];
const SELECTS = [
  'SELECT * FROM c WHERE ?',
  'SELECT VALUE COUNT(1) FROM c WHERE ?',
  'SELECT c.n, c.deep.o.p.q, COUNT(1) AS k, MIN(c.a) AS lo FROM c WHERE ? GROUP BY c.n, c.deep.o.p.q',
  'SELECT c.n AS __proto__, COUNT(1) AS constructor FROM c WHERE ? GROUP BY c.n',
  'SELECT DISTINCT c.n, c.when FROM c WHERE ?',
  'SELECT DISTINCT VALUE c["__proto__"] FROM c WHERE ?',
  'SELECT c.id, t FROM c JOIN t IN c.tags WHERE ? AND t != 1',
  'SELECT c.id, k.g FROM c JOIN k IN c.kids WHERE k.g > 1 AND (?)',
  'SELECT c.id FROM c WHERE ? OFFSET 3 LIMIT 9',
  'SELECT TOP 7 c.id, c.at FROM c WHERE ?',
];
const ORDERS = ['c.n, c.when DESC', 'c.n DESC, c.when', 'c.pk, c.n, c.a', 'c.pk DESC, c.n DESC, c.a DESC'];

const pairs = new IndexedPairs();

test.each(seeds(3))('all indexes at once give what a scan gives, seed %i', async (seed) => {
  const world = new PartitionWorld(40_000 + seed, INDEXERS, wideItems);
  const { random } = world;
  const compare = async (query: string, isReversed = false) => {
    const range = RANGES[random(RANGES.length)];
    expect(await world.rows(query, range), query).toEqual(world.expected(query, isReversed, range));
    pairs.compared(world);
  };
  await world.start();
  for (let i = 0; i < 30; i++) await Promise.all(wideItems(random, 2).map((item) => world.put(item)));
  for (let i = 0; i < 15; i++) {
    for (let steps = random(4); steps >= 0; steps--) await world.step();
    for (const select of SELECTS) {
      await compare(select.replace('?', () => `(${wideCondition(random, random(3))})`));
    }
    // Every item has a number here, so none is left out.
    const orders = world.indexer.composites.length > 0 ? [...ORDERS, 'c.n', 'c.n DESC'] : ['c.n DESC'];
    for (const order of orders) {
      const cut = ['', ' OFFSET 2 LIMIT 11'][random(2)] ?? '';
      const query = `SELECT c.id FROM c WHERE ${wideCondition(random, random(3))} ORDER BY ${order}${cut}`;
      await compare(query, order.split(',')[0]?.endsWith('DESC') === true);
    }
  }
  await world.end();
});

pairs.testCount(300);
