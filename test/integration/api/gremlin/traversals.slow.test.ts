import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import { createGraph, gremlinClient } from '../../../kit/gremlin-client.ts';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const { regions, endpoint } = await openApiDeployment('gremlin');
const runner =
  (graph, region = 'A', key = KEYS.primary) =>
  (script, bindings?) =>
    regions.until(gremlinClient(endpoint(region), graph, key).submit(script, bindings));
const run = runner('graph');

const TOWNS = `g.addV('town').property(id, 'a').property('pk', 'n').property('size', 30).as('a')
  .property(list, 'name', 'Aln', 'since', 1900).property('name', 'Alne')
  .addV('town').property(id, 'b').property('pk', 'n').property('size', 10).as('b')
  .addV('port').property(id, 'c').property('pk', 's').property('size', 20).as('c')
  .addE('road').from('a').to('b').property('km', 5).property(id, 'ab')
  .addE('road').from('b').to('c').property('km', 7).property(id, 'bc')
  .addE('rail').from('a').to('c').property('km', 9).property(id, 'ac')`;

async function towns(graph, paths?) {
  await regions.until(createGraph(endpoint('A'), graph, paths));
  await runner(graph)(TOWNS);
  return runner(graph);
}

beforeAll(async () => {
  await towns('graph');
});
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const READS = [
  ["g.V().out().group().by(label).by(inE().values('km').sum())", [{ town: 5, port: 32 }]],
  [
    "g.V('b').toE(OUT).toV(IN).elementMap().order(local).by(keys).select(keys)",
    [['id', 'label', 'pk', 'size']],
  ],
  ["g.V().select(all, 'x')", []],
  ["g.V(['s','c'], ['s','a'], 'b').id()", ['c', 'b']],
  ["g.V().has('town', 'size', gt(5).and(lt(30))).id()", ['b']],
  ["g.V().has('name', TextP.endingWith('ne')).Values('name'); // both", ['Aln', 'Alne']],
  [
    "g.V().hasNot('name').hasId(neq('c')).valueMap(true)",
    [{ id: 'b', label: 'town', pk: ['n'], size: [10] }],
  ],
  ["g.V().properties().hasKey('name').hasValue('Aln').properties()", [{ key: 'since', value: 1900 }]],
  ["g.V('b').bothE().otherV().id()", ['c', 'a']],
  ["g.V('c').inE().has('km', between(7, 9)).bothV().label()", ['town', 'port']],
  ["g.V().order().by('size', decr).range(1, -1).id()", ['c', 'b']],
  ["g.V().values('size').fold().order(local).tail(local, 2)", [[20, 30]]],
  ["g.V().values('size').union(sum(), min(), max(), mean(), count())", [60, 10, 30, 20, 3]],
  ["g.V().group().by(label).by(values('size').sum())", [{ town: 40, port: 20 }]],
  ["g.V().out().groupCount('m').by(id).cap('m')", [{ b: 1, c: 2 }]],
  [
    "g.V('a','c').project('n','km').by(out().count()).by(coalesce(outE('rail').values('km'), constant(0)))",
    [
      { n: 2, km: 9 },
      { n: 0, km: 0 },
    ],
  ],
  [
    "g.V('a').repeat(both().simplePath()).until(hasId('c')).path().by(id).select(values)",
    [
      ['a', 'c'],
      ['a', 'b', 'c'],
    ],
  ],
  ["g.V('a').emit().repeat(out('road')).times(1).id()", ['a', 'b']],
  ["g.V('a').repeat(both().dedup()).emit().count()", [3]],
  ['g.V().repeat(both()).times(30).count()', [3 * 2 ** 30]],
  ["g.V('b').out().tree().by(id)", [{ b: { key: 'b', value: { c: { key: 'c', value: {} } } } }]],
  ["g.V().as('x').out().as('y').where('x', lt('y')).by('size').select('x','y').by(id)", [{ x: 'b', y: 'c' }]],
  ["g.V('a').out().aggregate('x').in().where(without('x')).dedup().id()", ['a']],
  ["g.V('a','c').choose(label()).option('town', constant(1)).option(none, constant(2))", [1, 2]],
  ["g.V('b','c').optional(out()).id()", ['c', 'c']],
  ['g.V().local(outE().limit(1)).sample(5).count()', [2]],
  ["g.V().where(out().and().in()).not(hasLabel('port')).id()", ['b']],
  ["g.V().match(as('x').out('road').as('y'), as('y').hasLabel('port')).select('x').id()", ['b']],
  ["g.withSack(1).E('ab').sack(sum).by('km').sack().math('-_ ^ 2 + 1')", [-35]],
  [
    "g.withStrategies(PartitionStrategy.build().partitionKey('pk').readPartitions('n').create()).V().out().id()",
    ['b'],
  ],
  [
    "g.inject(0x10, 1_0L, -1.5e1d, '''it's''', '\\u0041\\n', [a: [:]], null)",
    [16, 10, -15, "it's", 'A\n', { a: {} }, null],
  ],
];

test.each(READS)('%s', async (script, expected) => {
  expect(await run(script)).toEqual(expected);
});

test.each([
  ['g.V()\n.jump()', 1004, "Unable to find any method 'jump' @ line 2, column 2."],
  ["g.V().limit('x')", 1004, 'with arguments of type: (String)'],
  ['g.V().map{ it }', 1004, "'closure'"],
  ['Math.abs(1)', 1004, "Unable to resolve symbol 'Math'"],
  ['g.V().drop(); g.V().by()', 1004, 'no step to modulate'],
  ["g.V('a').property('pk', 'x')", 1000, 'read-only'],
  ["g.V('a').addE('x').to(g.V('missing'))", 1000, 'existing vertex'],
  ["g.addV().property(id, 'a').property('pk', 'n')", 409, 'Conflict'],
  ["g.inject(1).repeat(project('a', 'b')).times(60)", 1003, 'One value'],
  ["g.addV().property(id, 'a/b')", 400, 'illegal chars'],
  ['g.inject(1).repeat(fold())', 1003, 'nest'],
  ['g.V().repeat(both()).times(40).addV()', 1003, 'A traversal may hold'],
])('refuses %j and changes nothing', async (script, status, text) => {
  await expect(run(script)).rejects.toMatchObject({
    message: expect.stringContaining(text),
    attributes: { 'x-ms-status-code': status },
  });
  expect(await run('g.V().count()')).toEqual([3]);
});

test('the longest allowed traversal runs', async () => {
  expect(await run(`g.inject(1)${'.is(1)'.repeat(999)}`)).toEqual([1]);
  expect(await run(`g.inject(1, 1)${'.fold().unfold().dedup()'.repeat(332)}.limit(1)`)).toEqual([1]);
  await expect(run(`g.inject(1)${'.is(1)'.repeat(1_000)}`)).rejects.toThrow('1000 steps');
});

test.each(['/pk', '/id', '/label', '/a/b', '/pk,/other'])(
  'writes with the partition key %s',
  async (paths) => {
    const run = await towns(paths.replaceAll('/', '-'), paths.split(','));
    expect(
      await run("g.V('a').as('a').out('road').in().property('size', 1).select('a').values('size')"),
    ).toEqual([1]);
    await run(
      "g.V('a').properties('name').hasValue('Alne').drop(); g.V('a').properties('name').property('to', 2)",
    );
    expect(await run("g.V('a').properties('name').valueMap()")).toEqual([{ since: 1900, to: 2 }]);
    await run("g.inject(1, 2).coalesce(V('d'), addV().property(id, 'd'))");
    await run("g.inject(1, 2).mergeE([(label): 'x', (OUT): 'a', (IN): 'd']).option(onMatch, [km: 1])");
    await run("g.V('b').drop()");
    expect(await run("g.E().values('km').order()")).toEqual([1, 9]);
  },
);

test('vertices with one id in two partitions keep their own edges', async () => {
  const run = await towns('twins');
  expect(await run("g.addV().property(id, 'b').property('pk', 's').both()")).toEqual([]);
  expect(await run("g.V(['s', 'b']).drop(); g.E().count()")).toEqual([3]);
});

test('property() may repeat the label of an element, and cannot change it', async () => {
  const own = await towns('labels');
  expect(await own("g.E('ab').property('label', 'road').property('km', 6).values('km')")).toEqual([6]);
  expect(await own("g.V('a').property('label', 'town').property(label, 'town').label()")).toEqual(['town']);
  const upsert = (found) =>
    `g.V().has('id', 'b').as('from').V().has('id', 'a').${found}.property('label', 'path')`;
  const add = "addE('path').from('from')";
  for (let round = 0; round < 2; round++)
    expect(await own(`${upsert(`coalesce(inE('path'), ${add})`)}.label()`)).toEqual(['path']);
  // Where the edge exists, this form goes on with the vertex.
  await expect(own(upsert(`choose(inE('path'), identity(), ${add})`))).rejects.toThrow(
    "'label' is read-only",
  );
  expect(await own("g.V('a').union(label(), inE('path').count())")).toEqual(['town', 1]);
});

test('after a cut, both keys survive and an edge of a dropped vertex is hidden', async () => {
  const [a, b] = [await towns('cut'), runner('cut', 'B')];
  await regions.run(2_000);
  regions.isolate('A');
  await a("g.V('a').property('x', 1).V('b').drop()");
  await b("g.V('a').property('y', 2).addE('new').to(V('b')).V('b').addE('new').to(V('a'))");
  regions.heal();
  await regions.run(10_000);
  for (const run of [a, b]) {
    expect(await run("g.V('a').union(values('x', 'y'), bothE().id(), both().count(), E().count())")).toEqual([
      1,
      2,
      'ac',
      1,
      1,
    ]);
  }
});

test.each(['pk', 'id'])('a vertex created again gets no old edges, partitioned by %s', async (key) => {
  const [a, b] = [await towns(`again-${key}`, [`/${key}`]), runner(`again-${key}`, 'B')];
  const add = (id) => `g.addV().property(id, '${id}').property('pk', 'n')`;
  await regions.run(2_000);
  regions.isolate('A');
  await a(`g.V('b').drop(); ${add('b')}.addE('fresh').to(V('a'))`);
  await b("g.V('a').addE('stale').to(V('b')).V('b').addE('stale').to(V('a'))");
  // Only one of two concurrent creates wins, but the edges of both stay.
  for (const run of [a, b]) await run(`${add('twin')}.addE('kept').to(V('a'))`);
  regions.heal();
  await regions.run(10_000);
  for (const run of [a, b]) {
    for (const edges of ['g.E()', "g.V('a').bothE()"])
      expect(await run(`${edges}.label().order()`)).toEqual(['fresh', 'kept', 'kept', 'rail']);
    expect(await run('g.V().count()')).toEqual([4]);
  }
});

test.each(['A', 'B'])(
  'a vertex that %s adds after a delete through SQL gets no old edges',
  async (region) => {
    const graph = `reborn-${region}`;
    const [a, b] = [await towns(graph), runner(graph, 'B')];
    const { items } = endpoint('A').engine;
    const target = { path: { database: 'db', container: graph }, partitionKey: ['n'] };
    const put = (item) => regions.until(items.upsert({ ...target, body: Buffer.from(JSON.stringify(item)) }));
    await put({ id: 'loaded', pk: 'n', label: 'town' });
    await a("g.V('loaded').addE('stale').to(V('a'))");
    await regions.run(2_000);
    regions.isolate('C');
    await runner(graph, 'C')("g.V('a').addE('stale').to(V('b'))");
    for (const id of ['b', 'loaded']) await regions.until(items.delete({ ...target, id }));
    await regions.run(2_000);
    for (const id of ['b', 'loaded'])
      await runner(
        graph,
        region,
      )(`g.addV().property(id, '${id}').property('pk', 'n').addE('fresh').to(V('a'))`);
    regions.heal();
    await regions.run(10_000);
    const labels = "g.V('a').bothE().label().order()";
    for (const run of [a, b]) expect(await run(labels)).toEqual(['fresh', 'fresh', 'rail']);

    // An import gives a vertex another rid, and keeps its edges.
    const { body } = await regions.until((async () => items.read({ ...target, id: 'b' }))());
    await regions.until(items.delete({ ...target, id: 'b' }));
    await put(JSON.parse(body));
    expect(await a(labels)).toEqual(['fresh', 'fresh', 'rail']);
    expect(await a("g.V('b').properties().key()")).toEqual(['pk']);
  },
);

test.each(['during the cut', 'long after it'])(
  'an imported vertex that is dropped and added again %s gets no old edges',
  async (when) => {
    const graph = when.replaceAll(' ', '-');
    const [a, b] = [await towns(graph), runner(graph, 'B')];
    const { items } = endpoint('A').engine;
    const target = { path: { database: 'db', container: graph }, partitionKey: ['n'] };
    const put = (item) => regions.until(items.create({ ...target, body: Buffer.from(JSON.stringify(item)) }));
    for (const item of [{ id: 'plain' }, { id: 'foreign', _birth: '1:900000' }])
      await put({ ...item, pk: 'n' });
    await regions.run(2_000);
    regions.isolate('A');
    const ids = "'b', 'plain', 'foreign'";
    await b(`g.V(${ids}).property('seen', 1).iterate(); g.V(${ids}).addE('stale').to(V('a'))`);
    await a(`g.V(${ids}).drop()`);
    const add = `g.inject(${ids}).addV().property(id, identity()).property('pk', 'n').addE('fresh').to(V('a'))`;
    if (when === 'during the cut') await a(`${add}; g.V(${ids}).drop(); ${add}`);
    regions.heal();
    await regions.run(60_000);
    if (when === 'long after it') await a(add);
    const { body } = await regions.until((async () => items.read({ ...target, id: 'plain' }))());
    expect(JSON.parse(body)._birth.includes('#')).toBe(when === 'during the cut');
    // An import of the new vertex changes its rid, and neither adds nor removes an edge.
    await regions.until(items.delete({ ...target, id: 'plain' }));
    await put(JSON.parse(body));
    await regions.run(2_000);
    for (const run of [a, b]) expect(await run("g.V('a').inE().label()")).toEqual(Array(3).fill('fresh'));
    const { rows } = await regions.until(items.scan({ path: target.path, order: {} }));
    expect(
      rows.filter((row) => row.includes('"id":"dropped-')),
      'only for the foreign birth',
    ).toHaveLength(1);
  },
);

test('a vertex added after the expiry of another with its id gets no old edges', async () => {
  const partitionKey = { paths: ['/pk'], kind: 'Hash', version: 2 };
  const { resources } = endpoint('A').engine;
  await regions.until(resources.createContainer('db', { id: 'expiring', partitionKey, defaultTtl: -1 }));
  const run = runner('expiring');
  const add = "addV().property(id, 'v').property('pk', 1)";
  await run(`g.${add}.property('ttl', 1).addE('stale').to(addV().property('pk', 1))`);
  expect(await run('g.E().label()')).toEqual(['stale']);
  await regions.run(3_000);
  expect(await run(`g.${add}.bothE()`)).toEqual([]);
});

test('has() through the index equals has() on every element', async () => {
  const run = await towns('index');
  const value = fc.constantFrom(-1, 0, 2.5, 7, '', 'n', 'no', '\uffff', '😀', true, false, [0]);
  for (const [x, y] of await fc.sample(fc.tuple(value, value), { seed: 1, numRuns: 25 }))
    await run("g.addV('n').property(list, 'v', x).property(list, 'v', y).addE('no').property('v', x)", {
      x,
      y,
    });
  const predicate = fc.constantFrom(
    'x',
    'neq(x)',
    'lt(x)',
    'gte(x)',
    'between(x,y)',
    'outside(x,y)',
    'within(x,y)',
    'within()',
    'startingWith(x)',
    'gt(x).or(neq(y))',
  );
  const cases = fc.tuple(
    fc.constantFrom('V()', 'E()', 'V().inE()'),
    fc.constantFrom('v', 'v', 'pk', 'label', 'id'),
    predicate,
    value,
    value,
  );
  for (const [start, key, test, x, y] of await fc.sample(cases, { seed: 2, numRuns: 200 })) {
    const ids = (gap) => run(`g.${start}${gap}.has(key, ${test}).id().order()`, { key, x, y });
    expect(await ids(''), JSON.stringify([start, key, test, x, y])).toEqual(await ids('.identity()'));
  }
});

test('a filter and a hop take one index scan each, which the profile shows', async () => {
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  const [{ metrics }] = await run("g.V().has('size', lt(25)).in('road').executionProfile()");
  expect(scan.mock.settledResults.map(({ value }) => value.examinedCount)).toEqual([2, 2]);
  scan.mockRestore();
  expect(metrics).toMatchObject([
    { name: 'GetVertices', counts: { resultCount: 2 }, storeOps: [{ count: 2 }] },
    { name: 'GetNeighborVertices', counts: { resultCount: 2 } },
  ]);
});

test('concurrent lookups by id share one scan', async () => {
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  const lookups = ['a', 'c', 'ab', 'a'].map((x) => gremlinClient(endpoint('A')).submit('g.V(x).id()', { x }));
  expect(await regions.until(Promise.all(lookups))).toEqual([['a'], ['c'], [], ['a']]);
  expect(scan).toHaveBeenCalledTimes(1);
  scan.mockRestore();
});

test('both ends of a new edge are found by one scan, unless the traversal has written', async () => {
  const run = await towns('ends');
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  expect(await run("g.V('c').addE('road').to(g.V('a')).inV().id()")).toEqual(['a']);
  expect(scan).toHaveBeenCalledTimes(1);
  scan.mockRestore();
  expect(await run("g.V('a').addV().property(id, 'd').V('d').id()")).toEqual(['d']);
});

test('a graph runs eight scans at a time, and the others wait', async () => {
  const { items } = endpoint('A').engine;
  const scanNow = items.scan.bind(items);
  const held = [];
  const scan = vi
    .spyOn(items, 'scan')
    .mockImplementation((request) => new Promise((resolve) => held.push(() => resolve(scanNow(request)))));
  const answers = Array.from({ length: 20 }, () =>
    gremlinClient(endpoint('A')).submit("g.V().has('size', 10).id()"),
  );
  await regions.run(100);
  scan.mockRestore();
  expect(held).toHaveLength(8);
  for (const release of held) release();
  expect(await regions.until(Promise.all(answers))).toEqual(Array(20).fill(['b']));
});

test('--strict refuses what the service refuses', async () => {
  const strict = await openApiDeployment('gremlin', { settings: { strict: true } });
  await strict.regions.until(createGraph(strict.endpoint('A')));
  const run = (script) => strict.regions.until(gremlinClient(strict.endpoint('A')).submit(script));
  expect(await run(TOWNS)).toHaveLength(1);
  await expect(run('g.V().elementMap()')).rejects.toThrow('Unable to find any method');
  await expect(run('g.addV()')).rejects.toThrow('partition key');
  await expect(run('g.V().repeat(both())')).rejects.toThrow('32 loops');
  await strict.regions.close();
});

test('rate limiting and read-only keys', async () => {
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  scan.mockRejectedValueOnce(new DatabaseError('TooManyRequests', 'Slow down.', { retryAfterMs: 3_950 }));
  await expect(run('g.V()')).rejects.toMatchObject({
    code: 500,
    attributes: { 'x-ms-status-code': 429, 'x-ms-retry-after-ms': '00:00:03.9500000' },
  });
  scan.mockRestore();
  await expect(runner('graph', 'A', KEYS.primaryReadOnly)('g.V().where(drop())')).rejects.toThrow(
    'Insufficient permissions',
  );
});

test('runStatement pages, and locates errors', async () => {
  const statement = (text, continuation?) =>
    regions.until(endpoint('A').runStatement({ database: 'db', container: 'graph', text, continuation }));
  const text = 'g.V().repeat(both()).times(9).id()';
  const { rows, continuation } = await statement(text);
  expect([rows.length, (await statement(text, continuation)).rows.length]).toEqual([1_000, 536]);
  await expect(statement('g.V().jump()')).rejects.toMatchObject({ position: 6 });
});

test('fuzz: spliced scripts get a result or a Gremlin error', async () => {
  const scripts = READS.map(([script]) => script).filter((script) => !script.includes('repeat'));
  const script = fc.constantFrom(...scripts);
  for (const [a, b, end, start, separator] of await fc.sample(
    fc.tuple(script, script, fc.nat(), fc.nat(), fc.constantFrom('', '.', '(')),
    { seed: 3, numRuns: 800 },
  )) {
    const [left, right] = [a.split(separator), b.split(separator)];
    const text = [...left.slice(0, 1 + (end % left.length)), ...right.slice(start % right.length)].join(
      separator,
    );
    await run(text).catch(({ code }) => expect(code, text).toBe(597));
  }
});
