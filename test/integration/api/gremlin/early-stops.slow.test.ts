import { afterAll, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

vi.setConfig({ testTimeout: 60_000 });

const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
const { items } = endpoint('A').engine;
const range = (count) => [...Array(count).keys()];

/** Vertices `t0`, `t1`, … and edges between the given pairs. Returns the function that runs a script. */
async function graphOf(container, count, pairs) {
  await regions.until(createGraph(endpoint('A'), container));
  const pk = (n) => `p${n % 4}`;
  const vertices = range(count).map((n) => ({ id: `t${n}`, pk: pk(n), label: 'town', n }));
  const edges = pairs.map(([from, to], at) => ({
    ...{ id: `e${at}`, pk: pk(from), label: 'road', _isEdge: true },
    ...{ _vertexId: `t${from}`, _sink: `t${to}`, _sinkPartition: pk(to) },
  }));
  const all = [...vertices, ...edges];
  const path = { database: 'db', container };
  for (const key of range(4).map(pk)) {
    const own = all.filter((item) => item.pk === key);
    while (own.length > 0) {
      const part = own.splice(0, 500);
      const write = (transaction) => {
        for (const item of part)
          transaction.write(item.id, { kind: 'put', body: Buffer.from(JSON.stringify(item)) });
      };
      await regions.until(items.transact({ path, partitionKey: [key] }, write));
    }
  }
  await regions.run(5_000);
  return (script) => regions.until(gremlinClient(endpoint('A'), container).submit(script));
}

let measurements = 0;

/** The items that a script loads, by scans and by key, and its scans. The hop cache starts empty. */
async function measure(run, script) {
  const [read, measurement] = [items.readMany, measurements++];
  const [scan, readMany] = [vi.spyOn(items, 'scan'), vi.spyOn(items, 'readMany')];
  readMany.mockImplementation(async (request) => {
    const result = await read(request);
    const renamed = (version) => ({ ...version, name: `${version.name} ${measurement}` });
    return { ...result, versions: result.versions?.map(renamed) };
  });
  try {
    const result = await run(script);
    const pages = [scan, readMany].flatMap(({ mock }) => mock.settledResults.map(({ value }) => value));
    const reads = pages.reduce((sum, page) => sum + (page.examinedCount ?? page.rows.length), 0);
    return { result, reads, scans: scan.mock.calls.length };
  } finally {
    scan.mockRestore();
    readMany.mockRestore();
  }
}

/** Each of 200 vertices has edges to the next 20; t200 has none. */
const ring = await graphOf(
  'ring',
  201,
  range(4_000).map((at) => [at % 200, (at + 1 + Math.floor(at / 200)) % 200]),
);
/** t0 has 1,500 edges to each of t1 and t2, and t3 one to t0. */
const hub = await graphOf('hub', 4, [...range(3_000).map((at) => [0, 1 + (at % 2)]), [3, 0]]);
/** Few enough paths to list them all, but more than a frontier holds. */
const dense = await graphOf('dense', 14, [
  ...range(12)
    .flatMap((from) => range(12).map((to) => [from, to]))
    .filter(([from, to]) => from !== to && (from + 2 * to) % 7 > 1),
  [11, 12],
]);

afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test.each([
  ["V('t0').out().limit(1).id()", ['t1']],
  ["V('t1').in().range(2, 4).id()", ['t0', 't0']],
  ["V('t3', 't0', 't0').out().limit(3).id()", ['t0', 't1', 't2']],
  ["V('t3').out().out().hasId('t2').next().id()", ['t2']],
  ["V('t0').outE('road').hasNext()", [true]],
  ["V('t2').out().hasNext()", [false]],
  ['V().not(outE()).count()', [2]],
  ['V().not(bothE()).count()', [0]],
  ["V().where(out().hasId('t2')).id()", ['t0']],
  ["V('t1').as('a').V('t0').where(out().as('a')).id()", ['t0']],
  ['V().filter(in()).count()', [3]],
  ['V().and(out(), in()).id()', ['t0']],
  ['V().or(out(), in()).count()', [4]],
  ['V().choose(out(), constant(1), constant(0)).sum()', [2]],
  ["V('t0', 't3').project('to').by(out().id())", [{ to: 't1' }, { to: 't0' }]],
  ["V('t0', 't3').group().by(id).by(out().id())", [{ t0: 't1', t3: 't0' }]],
  ['V().local(outE().limit(2)).count()', [3]],
  ['V().where(outE().count().is(gt(2))).id()', ['t0']],
  ['V().where(inE().count().is(0)).id()', ['t3']],
  ["V('t0').outE().count().is(lt(5))", []],
  ["V('t1', 't0').coalesce(out(), constant(1)).limit(2).count()", [2]],
  ["V('t1', 't2', 't0', 't3').optional(out()).limit(4).id()", ['t1', 't2', 't1', 't2']],
  ["V('t0').flatMap(out()).limit(1).id()", ['t1']],
  ["V('t0').union(out(), in()).limit(1).id()", ['t1']],
  ["V('t0').choose(hasId('t0'), out(), in()).limit(1).id()", ['t1']],
  ["V('t3').repeat(out()).until(out().hasId('t1')).id()", ['t0']],
  ["V('t3').repeat(out()).until(hasId('t2')).limit(1).id()", ['t2']],
  ["V('t3').repeat(out()).emit().limit(2).id()", ['t0', 't1']],
  ["V('t3').where(repeat(out()).emit(hasId('t1'))).id()", ['t3']],
  ["V('t0').match(as('a').out()).count()", [1]],
  ["inject(1, 2).where(E().hasLabel('road'))", [1, 2]],
])('at a vertex with 3,000 edges, g.%s reads few', async (steps, expected) => {
  const { result, reads } = await measure(hub, `g.${steps}`);
  expect(result).toEqual(expected);
  expect(reads).toBeLessThan(150);
});

test.each([
  "V('t0').out().out().out().limit(1).path().by(id)",
  "V('t0').repeat(out()).times(6).limit(1)",
  'V().repeat(out()).emit().limit(1)',
  'V().out().out().limit(1)',
  'V().where(out()).limit(1)',
])('g.%s reads a few items for each hop', async (steps) => {
  const { result, reads } = await measure(ring, `g.${steps}`);
  expect(result).toHaveLength(1);
  expect(reads).toBeLessThan(20);
});

test('a test for edges takes about one probe for each vertex', async () => {
  const { result, reads, scans } = await measure(ring, 'g.V().not(bothE()).id()');
  expect(result).toEqual(['t200']);
  expect(reads).toBeLessThan(5 * 200);
  expect(scans).toBeLessThan(1.1 * 200);
});

test.each(["V().where(out().has('n', -1))", "V().out().out().out().has('n', -1).limit(1)"])(
  'g.%s needs every edge, and still reads them in batches',
  async (steps) => {
    const { result, scans } = await measure(ring, `g.${steps}`);
    expect(result).toEqual([]);
    expect(scans).toBeLessThan(steps.includes('limit') ? 150 : 30);
  },
);

test.each([
  ["repeat(out().simplePath()).until(hasId('t90')).limit(1)", 1, 5],
  ["repeat(out().simplePath()).until(hasId('t190')).limit(7)", 7, 10],
  ["repeat(out()).until(has('n', 90)).limit(2)", 2, 5],
  ["repeat(outE().otherV().simplePath()).emit(hasId('t90')).times(8).limit(1)", 1, 10],
  ["repeat(out().simplePath()).until(hasId('t110').or().loops().is(7)).hasId('t110').limit(1)", 1, 6],
  ["repeat(out().simplePath()).until(hasId('t200')).limit(1)", 0, 0],
])('the route search %s reads each edge about once', async (steps, count, length) => {
  const { result, reads } = await measure(ring, `g.V('t0').${steps}.path().count(local)`);
  expect(result).toEqual(Array(count).fill(length + 1));
  expect(reads).toBeLessThan(3 * 4_000);
});

test('the route search gives the first of the shortest routes', async () => {
  const [{ objects }] = await ring(
    "g.V('t0').repeat(out().simplePath()).until(hasId('t90')).limit(1).path().by(id)",
  );
  expect(objects).toEqual(['t0', 't10', 't30', 't50', 't70', 't90']);
});

test.each([
  "repeat(out().simplePath()).until(hasId('t12').or().loops().is(5)).hasId('t12')",
  "repeat(out().simplePath()).emit(hasId('t12')).times(5)",
  "repeat(out().simplePath()).until(loops().is(5).or().hasId('t3')).has('n', gt(11))",
  "repeat(out().simplePath().where(loops().is(lt(5)))).emit(hasId('t12'))",
])('a deepening search gives the breadth-first results in order: %s', async (steps) => {
  const paths = (limit) => dense(`g.V('t0', 't1').${steps}${limit}.path().by(id).conjoin(' ')`);
  const all = await paths('');
  expect(all.length).toBeGreaterThan(100);
  expect(await paths('.limit(100000)')).toEqual(all);
});

test.each([
  'V().both()',
  'V().out().out().out()',
  'V().union(out(), in()).outE()',
  'V().coalesce(out().out(), in())',
  'V().repeat(out()).times(2)',
])('successive ranges of g.%s give every result once', async (steps) => {
  const all = await dense(`g.${steps}.id()`);
  const bounds = [0, 1, 7, 60, all.length + 1];
  const pages = [];
  for (const at of range(4))
    pages.push(...(await dense(`g.${steps}.range(${bounds[at]}, ${bounds[at + 1]}).id()`)));
  expect(pages.sort()).toEqual(all.sort());
});

test.each([
  ["V().aggregate('x').limit(1).cap('x').count(local)", [201]],
  ["V().groupCount('x').by(id).limit(1).cap('x').count(local)", [201]],
  ["V().store('x').limit(3).cap('x').count(local)", [3]],
  ["V().sideEffect(out().store('x')).limit(2).cap('x').count(local)", [40]],
  ["V('t0', 't1').where(out().store('x')).cap('x').count(local)", [2]],
  ["V('t0', 't1').where(out().aggregate('x')).cap('x').count(local)", [40]],
  ["V('t0').not(out().store('x').count().is(0)).cap('x').count(local)", [20]],
  ["V('t0').out().count().is(gt(2))", [20]],
  ["V('t0', 't1').local(union(out().limit(1), in())).count()", [42]],
  ["V('t0').out().property('seen', 1).limit(1).V().has('seen').count()", [20]],
  ["V('t0').in().sideEffect(property('met', 1)).limit(1).V().has('met').count()", [20]],
])('a limit keeps what precedes it: g.%s', async (steps, expected) => {
  expect(await ring(`g.${steps}`)).toEqual(expected);
});

test('timeLimit() ends its input when the time is up', async () => {
  expect(await ring('g.V().timeLimit(1000).count()')).toEqual([201]);
  const scanNow = items.scan.bind(items);
  const { runtime } = regions;
  const slow = (request) => runtime.sleep(15, 'slow scan').then(() => scanNow(request));
  const scan = vi.spyOn(items, 'scan').mockImplementation(slow);
  const [count] = await ring('g.E().timeLimit(20).count()');
  expect(scan).toHaveBeenCalledTimes(3);
  scan.mockRestore();
  expect(count).toBe(9);
});
