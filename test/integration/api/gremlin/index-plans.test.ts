import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';
import { seeds } from '../../../kit/properties.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const COVERED = [
  'groupCount().by(label)',
  "groupCount().by('pk')",
  'label().groupCount()',
  "hasLabel('town').count()",
  "values('size').sum()",
  "has('size', neq(0.1)).values('size').mean()",
];
const NARROWED = ['containing', 'endingWith', 'notContaining', 'notStartingWith', 'notEndingWith'].map(
  (name) => `has('name', TextP.${name}('b')).id()`,
);
const SCANNED = ["groupCount().by('name')", "values('name').count()"];

test.each(seeds(4))('a traversal through indexes answers as a scan does, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { seed, regions: ['A'] });
  const random = regions.random.split('vertices');
  const run = (script) =>
    watchScans(endpoint('A'), () => regions.until(gremlinClient(endpoint('A')).submit(script)));
  const entries = (pool) =>
    Array.from({ length: random.integer(0, 2) }, (_, id) => ({ id, _value: random.pick(pool) }));
  const write = (n) => {
    const item = {
      id: `v${n}`,
      pk: `p${n % 3}`,
      label: n % 9 === 0 ? undefined : random.pick(['town', 'town', 'town', 'port']),
      size: random.chance(0.1) ? entries([1, 2]) : random.pick([0.1, 9e15, -9e15, n, null]),
      name: entries(['ab', 'ba', 'c', 'b', 7, `${'x'.repeat(300)}b`]),
    };
    const target = { path: { database: 'db', container: 'graph' }, partitionKey: [item.pk], id: item.id };
    return endpoint('A').engine.items.modify(target, () => ({
      kind: 'put',
      body: Buffer.from(JSON.stringify(item)),
    }));
  };
  await regions.until(createGraph(endpoint('A')));
  await regions.until(Promise.all(Array.from({ length: 300 }, (_, n) => write(n))));
  await run("g.V('v1').addE('town').to(V('v2')).property('size', 5)");
  await regions.run(60_000);
  await run("g.V('v3').drop()");
  await regions.until(write(4));
  for (const steps of ['count()', ...COVERED, ...NARROWED, ...SCANNED]) {
    const [indexed, scanned] = [await run(`g.V().${steps}`), await run(`g.V().identity().${steps}`)];
    expect(JSON.stringify(indexed.result), steps).toBe(JSON.stringify(scanned.result));
    expect(indexed.hasTable, steps).toBe(COVERED.includes(steps));
    expect(indexed.loaded < scanned.loaded, steps).toBe(!SCANNED.includes(steps));
  }
  await regions.close();
  expect(regions.failures).toEqual([]);
});
