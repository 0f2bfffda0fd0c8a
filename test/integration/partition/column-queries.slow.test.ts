import { expect, test } from 'vitest';
import { compileIndexingPolicy } from '../../../src/index/index.ts';
import { DEFAULT_POLICY } from '../../kit/array-source.ts';
import { PartitionWorld } from '../../kit/partition-world.ts';
import { seeds } from '../../kit/properties.ts';

const LONG = 'x'.repeat(250);
const POOLS = {
  kind: [undefined, null, true, 0, 1, '1', '', 'é'],
  price: [undefined, 0.1, 0.7, -3, 9e15, -9e15],
  text: [undefined, 5, 'ab', 'cAB', 'a\u0000b', '\u0001ab', 'äb', '\ud800ab', 'a string of some length'],
};
const OPAQUE = [[1], { x: 1 }, `${LONG}ab`, `${LONG}c`];
const SELECTS = [
  'SELECT VALUE SUM(c.price) FROM c ?',
  'SELECT c.kind, COUNT(1) AS n, AVG(c.price) AS a, MIN(c.text) AS lo, MAX(c.n) AS hi FROM c ? GROUP BY c.kind',
  'SELECT c.n, c.text, SUM(c.price * c.n) AS s, COUNTIF(c.kind = 1) AS k FROM c ? GROUP BY c.n, c.text',
  'SELECT MAKESET(c.kind) AS s, MAKELIST([c.price]) AS l, COUNT(c.no) AS n FROM c ? GROUP BY LOWER(c.text)',
  // As the SDKs rewrite a query for each partition.
  'SELECT [{"item": c.kind}] AS groupByItems, {"a": {"item": {"sum": SUM(c.price), "count": COUNT(c.price)}}} AS payload FROM c ? GROUP BY c.kind',
];
const CONDITIONS = [
  '',
  'WHERE c.text LIKE "%ab%"',
  'WHERE CONTAINS(c.text, "AB", true)',
  'WHERE ENDSWITH(c.text, "b") AND c.n > 9',
  'WHERE RegexMatch(c.text, "a.?b", "i")',
  'WHERE c.n > c.price',
];

function makeItems(random, count) {
  const pick = (pool) => pool[random(pool.length)];
  return Array.from({ length: count }, () => ({
    kind: pick(random(40) === 0 ? OPAQUE : POOLS.kind),
    text: pick(random(40) === 0 ? OPAQUE : POOLS.text),
    price: pick(POOLS.price),
    n: random(40),
  }));
}

test.each(seeds(8))(
  'columns over runs, removals and unflushed writes equal a scan, seed %i',
  async (seed) => {
    const world = new PartitionWorld(seed, [compileIndexingPolicy(DEFAULT_POLICY)], makeItems);
    await world.start();
    await Promise.all(makeItems(world.random, 700).map((item, n) => world.put(item, `i${n}`)));
    await world.host.drain();
    for (const condition of CONDITIONS) {
      for (let step = 0; step < 6; step++) await world.step();
      for (const query of SELECTS.map((select) => select.replace('?', condition))) {
        const epkRange = world.random(4) === 0 ? { min: 'AA', max: 'BB' } : undefined;
        world.loadsMax = 0;
        expect(await world.rows(query, epkRange), query).toEqual(world.expected(query, false, epkRange));
        expect(world.loadsMax, query).toBeLessThan(60);
      }
    }
    await world.end();
  },
);
