import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A', 'B'] });
const { items, resources } = endpoint('A').engine;
const TWO_HOPS = "g.V('a').out().out().values('name').order()";
const add = (id) => `addV().property(id, '${id}').property('pk', '${id}').property('name', '${id}')`;
const link = (from, to, label = 'e') => `V('${from}').addE('${label}').to(V('${to}')).property('w', 1)`;

/** a → b → c, and b → d with another label. */
async function chain(graph) {
  const runIn = (region) => (script) => regions.until(gremlinClient(endpoint(region), graph).submit(script));
  await regions.until(createGraph(endpoint('A'), graph));
  await runIn('A')(
    `g.${[...[...'abcd'].map(add), link('a', 'b'), link('b', 'c'), link('b', 'd', 'f')].join('.')}`,
  );
  await regions.run(500);
  return [runIn('A'), runIn('B')];
}

afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test('a repeated traversal reads only the version, and each kind of hop has its own results', async () => {
  const [run] = await chain('repeated');
  const cases = [
    [TWO_HOPS, 'c', 'd'],
    ["g.V(['a', 'a']).out().out('f').id()", 'd'],
    ["g.V('b').both().both().id().order()", 'b', 'b', 'b'],
    ["g.V('b').outE().label().order()", 'e', 'f'],
    ["g.V('b').outE().has('w', gt(1)).label()"],
    ["g.V('b').has('name', 'other').out()"],
    ["g.V('c').repeat(__.in()).emit().id()", 'b', 'a'],
  ];
  for (const [script, ...expected] of cases) expect(await run(script), script).toEqual(expected);
  const [scan, readMany] = [vi.spyOn(items, 'scan'), vi.spyOn(items, 'readMany')];
  for (const [script, ...expected] of cases) expect(await run(script), script).toEqual(expected);
  expect(scan).not.toHaveBeenCalled();
  expect(readMany.mock.calls.map(([{ keys }]) => keys)).toEqual(cases.map(() => []));
  const scoped = "g.withStrategies(new PartitionStrategy(partitionKey: 'pk', readPartitions: ['b']))";
  expect(await run(`${scoped}.V('b').out()`)).toEqual([]);
});

test('a hop sees the writes of Gremlin, of the NoSQL API and of another region', async () => {
  const [a, b] = await chain('written');
  expect(await a(TWO_HOPS)).toEqual(['c', 'd']);
  await a("g.V('a').out().out('e').property('name', 'changed')");
  expect(await a(TWO_HOPS)).toEqual(['changed', 'd']);
  const path = { database: 'db', container: 'written' };
  await regions.until(items.delete({ path, partitionKey: ['d'], id: 'd' }));
  expect(await a(TWO_HOPS)).toEqual(['changed']);
  await b(`g.${link('b', 'a')}`);
  await regions.run(500);
  expect(await a(TWO_HOPS)).toEqual(['a', 'changed']);
});

test('a traversal that has seen a later write takes nothing earlier from the cache', async () => {
  const [run] = await chain('overtaken');
  expect(await run("g.V('d').out().id()")).toEqual([]);
  const scan = items.scan.bind(items);
  // Between the check of the version and the first scan, d gets an edge, and then c gets one to d.
  vi.spyOn(items, 'scan').mockImplementationOnce(async (request) => {
    await gremlinClient(endpoint('A'), 'overtaken').submit(`g.${link('d', 'a')}; g.${link('c', 'd')}`);
    return scan(request);
  });
  expect(await run("g.V('c').out().out().id()")).toEqual(['a']);
});

test('a hop does not show an expired vertex', async () => {
  const [run] = await chain('expiring');
  const path = { database: 'db', container: 'expiring' };
  await run("g.V('c').property('ttl', 2)");
  expect(await run(TWO_HOPS)).toEqual(['c', 'd']);
  await regions.until(resources.replaceContainer(path, { ...resources.readContainer(path), defaultTtl: -1 }));
  expect(await run(TWO_HOPS)).toEqual(['c', 'd']);
  await regions.run(2_100);
  expect(await run(TWO_HOPS)).toEqual(['d']);
});

test('a write outdates only the hops that it changes', async () => {
  const [a, b] = await chain('kept');
  await a(TWO_HOPS);
  const scan = vi.spyOn(items, 'scan');
  const after = async (write) => {
    await b(write);
    await regions.run(500);
    scan.mockClear();
    return [await a(TWO_HOPS), scan.mock.calls.length];
  };
  expect(await after("g.V('a', 'b', 'c').property('name', 'x')")).toEqual([['d', 'x'], 0]);
  expect(await after(`g.${add('e')}.${link('e', 'b')}`)).toEqual([['d', 'x'], 0]);
  expect(await after(`g.${link('b', 'e')}`)).toEqual([['d', 'e', 'x'], 1]);
});
