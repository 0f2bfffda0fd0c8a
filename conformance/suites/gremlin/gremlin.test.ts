import gremlin from 'gremlin';
import { PartitionStrategy } from 'gremlin/lib/process/traversal-strategy.js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { authenticatorFor, connect, createGraph, GRAPHSON_2, KEY, submit } from '../../harness/gremlin.mjs';
import { TestedServer } from '../../harness/tested-server.ts';

const { statics: __, P, t, order, cardinality } = gremlin.process;
const eventually = (work) => expect.poll(work, { timeout: 20_000 });

describe('the gremlin package', () => {
  const server = TestedServer.during({ flags: ['--regions', 'A,B', '--write', 'single', '--key', KEY] });
  const clients = [];
  const open = (options = {}, place = server) => {
    clients.push(connect(place.apis.gremlin, 'people', { mimeType: GRAPHSON_2, ...options }));
    return clients.at(-1);
  };
  const run = (script, bindings?, options?) => submit(clients[0], script, bindings, options);
  const sources = {};

  beforeAll(async () => {
    sources.sql = await createGraph(server.endpoint, 'people', '/pk');
    open();
    // Both requests wait for one authentication.
    await Promise.all(
      ['a', 'b'].map((name) =>
        run("g.addV('person').property('id', name).property('pk', name).property('age', 3, 'unit', 'y')", {
          name,
        }),
      ),
    );
    await run("g.V('a').addE('knows').to(g.V('b')).property('id', 'ab').property('since', 2017)");
  });
  afterAll(() => Promise.all(clients.filter(({ isOpen }) => isOpen).map((client) => client.close())));

  test("scripts get the service's JSON and status attributes", async () => {
    const result = await open().submit("g.V(['a', 'a']).union(identity(), outE())");
    expect(result.toArray()).toEqual([
      {
        id: 'a',
        label: 'person',
        type: 'vertex',
        properties: {
          pk: [{ id: 'a|pk', value: 'a' }],
          age: [{ id: expect.any(String), value: 3, properties: { unit: 'y' } }],
        },
      },
      {
        id: 'ab',
        label: 'knows',
        type: 'edge',
        inV: 'b',
        outV: 'a',
        inVLabel: 'person',
        outVLabel: 'person',
        properties: { since: 2017 },
      },
    ]);
    expect(result.attributes['x-ms-total-request-charge']).toBeGreaterThan(1);
  });

  test('the SQL API reads and writes the same items', async () => {
    const { items } = sources.sql;
    const { resources } = await items.query("SELECT * FROM c WHERE c.pk = 'a'").fetchAll();
    expect(resources).toMatchObject([
      { age: [{ _value: 3, _meta: { unit: 'y' } }] },
      { _isEdge: true, _vertexId: 'a', _sink: 'b', _sinkPartition: 'b', since: 2017 },
    ]);
    await items.create({ id: 'plain', pk: 'p', age: 50 });
    expect(await run("g.V().has('vertex', 'age', 50).id()")).toEqual(['plain']);
  });

  test.each([
    ['default', {}],
    ['graphson3', { mimeType: 'application/vnd.gremlin-v3.0+json' }],
    ['graphson2', { mimeType: GRAPHSON_2 }],
  ])('bytecode in the %s format', async (pk, options) => {
    const remote = new gremlin.driver.DriverRemoteConnection(server.apis.gremlin, {
      authenticator: authenticatorFor('people'),
      ...options,
    });
    clients.push(remote);
    const g = gremlin.process.AnonymousTraversalSource.traversal()
      .withRemote(remote)
      .withStrategies(
        new PartitionStrategy({ partitionKey: 'pk', writePartition: pk, readPartitions: [pk] }),
      );
    const { value: first } = await g
      .addV('x')
      .property(cardinality.list, 'n', -1.5)
      .property('at', new Date(2 ** 40))
      .next();
    const { value: second } = await g.addV('y').property('n', 2).next();
    await g.V(first).addE('to').to(second).property('w', true).iterate();
    expect(
      await g
        .V()
        .has('n', P.between(-2, 0).or(P.within(2, 3)))
        .order()
        .by('n', order.desc)
        .values('n', 'at')
        .toList(),
    ).toEqual([2, -1.5, 2 ** 40]);
    const { value: path } = await g.V().where(__.out()).outE().inV().path().by(t.label).by().next();
    expect(path.objects).toMatchObject(['x', { label: 'to', inV: { id: second.id } }, 'y']);
    const dates = g.V(first).values('at').asDate().dateAdd(gremlin.process.dt.hour, -1);
    expect(await dates.toList()).toEqual([new Date(2 ** 40 - 3_600_000)]);
    expect(
      await g
        .V(first)
        .values('at')
        .dateDiff(new Date(2 ** 40 - 5))
        .toList(),
    ).toEqual([5]);
    const labels = g.V().label().order().fold().toUpper(gremlin.process.scope.local).combine(['z']);
    expect(await labels.any(P.eq('z')).conjoin('-').concat('!').toList()).toEqual(['X-Y-z!']);
    expect(await g.V().constant(1).barrier().toList()).toEqual([1, 1]);
    await expect(g.V().label().sum().next()).rejects.toMatchObject({ statusCode: 597 });
  });

  test('the driver gets plain numbers for the types that it cannot read', async () => {
    const client = open({ mimeType: 'application/vnd.graphbinary-v1.0' });
    expect(await submit(client, 'g.inject(1.50m, 2n, 3s)')).toEqual([1.5, 2, 3]);
  });

  test('results arrive in batches', async () => {
    const sizes = [];
    for await (const part of open().stream('g.inject(all).unfold()', { all: [...Array(150).keys()] }))
      sizes.push(part.length);
    expect(sizes).toEqual([64, 64, 22]);
  });

  test('a wrong key and a missing graph are refused', async () => {
    await expect(
      open({ authenticator: authenticatorFor('people', 'wrong') }).submit('g.V()'),
    ).rejects.toMatchObject({ statusCode: 401 });
    await expect(open({ authenticator: authenticatorFor('missing') }).submit('g.V()')).rejects.toThrow(
      'Owner resource does not exist',
    );
  });

  test('an endless traversal times out while other requests go on', async () => {
    const endless = run('g.inject(1).repeat(identity())', {}, { evaluationTimeout: 1_500 }).catch(
      (error) => error,
    );
    expect(await Promise.race([endless, run('g.inject(2)')])).toEqual([2]);
    expect(await endless).toMatchObject({ statusCode: 598, statusAttributes: { 'x-ms-status-code': 1009 } });
  });

  test('one client writes before and after a failover', async () => {
    await run("g.V('a').property('before', 1)");
    const response = await fetch(`${server.management}/regions/failover`, {
      method: 'POST',
      body: '{"region":"B"}',
    });
    expect(response.status).toBe(200);
    const write = "g.V('a').property('after', 2).values('before', 'after')";
    await eventually(() => run(write)).toEqual([1, 2]);
    await expect(open({}, server.region(0)).submit(write)).rejects.toMatchObject({
      statusAttributes: { 'x-ms-status-code': 403, 'x-ms-substatus-code': 3 },
    });
  });
});
