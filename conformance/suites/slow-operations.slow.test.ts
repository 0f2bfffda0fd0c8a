/** `GET /slow`, with the official client of each API. */

import { CosmosClient } from '@azure/cosmos';
import gremlin from 'gremlin';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { clientsOf } from '../fixtures/five-apis.ts';
import { processLayouts } from '../harness/deployment.ts';
import { authenticatorFor } from '../harness/gremlin.mjs';
import { accountIn, provide } from '../harness/provider.ts';
import { ServerProcess } from '../harness/server-process.ts';

const KEY = Buffer.alloc(64, 7).toString('base64');
const SECRET = 'hunter2';
const NUMBER = 987654321;
const COUNT = 12;
const ONLY_KEYS = { includedPaths: [], excludedPaths: [{ path: '/*' }] };
const numbers = Array.from({ length: COUNT }, (_, n) => n);
const nameOf = (n) => (n === 3 ? SECRET : `name ${n}`);

describe.each(
  processLayouts(
    ['one process', []],
    ['processes with workers', ['--isolation', 'process', '--workers', '2']],
  ),
)('%s', (_, flags) => {
  let server: ServerProcess;
  let clients: ReturnType<typeof clientsOf>;

  beforeAll(async () => {
    server = await ServerProcess.start({ flags: ['--regions', 'West US', '--slow-ms', '0', ...flags] });
    clients = clientsOf(server);
  });
  afterAll(async () => {
    await clients.close();
    await server.stop();
  });

  /** The newest operation. No value of any request may show in the list. */
  async function newest() {
    const text = await (await fetch(`${server.management}/slow`)).text();
    expect(text).not.toMatch(new RegExp(`${SECRET}|${NUMBER}`));
    const { thresholdMs, operations } = JSON.parse(text);
    expect(thresholdMs).toBe(0);
    const times = operations.map(({ time }) => time);
    expect(times).toEqual(times.toSorted((a, b) => b - a));
    expect(operations[0]).toMatchObject({ region: 'West US', durationMs: expect.any(Number) });
    return operations[0];
  }

  test('SQL: the suggested policy spares the scan', async () => {
    const { database } = await clients.cosmos.databases.create({ id: 'shop' });
    const definition = { id: 'orders', partitionKey: { paths: ['/pk'] }, indexingPolicy: ONLY_KEYS };
    const { container } = await database.containers.create(definition);
    for (const n of numbers)
      await container.items.create({ id: `${SECRET}${n}`, pk: 'p', name: nameOf(n), n });
    await container.item(`${SECRET}1`, 'p').read();
    expect(await newest()).toMatchObject({ operation: 'read', shape: 'GET docs/?', itemsReturned: 1 });
    await container.item(SECRET, 'p').read();
    expect(await newest()).toMatchObject({ operation: 'read', failed: true });

    const query = `SELECT * FROM c WHERE c["name"] IN ('${SECRET}', @other) -- ${SECRET}\n AND c.n < ${NUMBER}`;
    const spec = { query, parameters: [{ name: '@other', value: `${SECRET}!` }] };
    const { requestCharge } = await container.items.query(spec, { partitionKey: 'p' }).fetchNext();
    const slow = await newest();
    expect(slow).toMatchObject({
      api: 'sql',
      database: 'shop',
      container: 'orders',
      shape: 'SELECT * FROM c WHERE c["name"] IN (?, …) AND c.n < ?',
      charge: requestCharge,
      itemsRead: COUNT,
      itemsReturned: 1,
      failed: false,
      suggestedIndexes: ['{"includedPaths":[{"path":"/n/?"},{"path":"/name/?"}]}'],
    });
    const indexingPolicy = { ...ONLY_KEYS, ...JSON.parse(slow.suggestedIndexes[0]) };
    await container.replace({ ...definition, indexingPolicy });
    const run = (asked) => container.items.query(asked, { partitionKey: 'p' }).fetchNext().then(newest);
    await expect.poll(() => run(spec)).toMatchObject({ itemsRead: 1, suggestedIndexes: [] });
    expect((await run("SELECT * FROM c WHERE c.name = 'x' AND c.n > 1")).suggestedIndexes).toEqual([
      '{"compositeIndexes":[[{"path":"/name","order":"ascending"},{"path":"/n","order":"ascending"}]]}',
    ]);
  });

  test('MongoDB: finds, cursors, pipelines and writes', async () => {
    const { users } = clients;
    await users.insertMany(numbers.map((n) => ({ name: nameOf(n), n })));
    expect(await newest()).toMatchObject({ shape: '{insert: "users", documents: ?}', itemsRead: null });
    const find = () =>
      users
        .find({ n: { $lt: NUMBER }, name: SECRET })
        .toArray()
        .then(newest);
    expect(await find()).toMatchObject({
      api: 'mongo',
      database: 'app',
      container: 'users',
      shape: '{find: "users", filter: {n: {$lt: ?}, name: ?}}',
      charge: expect.toSatisfy((charge) => charge > 0),
      itemsRead: COUNT,
      itemsReturned: 1,
      suggestedIndexes: ['db.getCollection("users").createIndex({name: 1, n: 1})'],
    });
    await users.find({}, { sort: { n: -1 }, batchSize: 10 }).toArray();
    expect(await newest()).toMatchObject({
      operation: 'getMore',
      shape: '{find: "users", filter: {}, sort: {n: -1}}',
      itemsReturned: 2,
      suggestedIndexes: ['db.getCollection("users").createIndex({n: 1})'],
    });
    const match = { name: { $in: [`$${SECRET}`] }, inner: { [SECRET]: 1 } };
    await users.aggregate([{ $match: match }, { $group: { _id: '$n', a: { $max: SECRET } } }]).toArray();
    expect((await newest()).shape).toBe(
      '{aggregate: "users", pipeline: [{$match: {name: {$in: ?}, inner: ?}}, {$group: {_id: "$n", a: {$max: ?}}}]}',
    );
    await users.updateOne({ name: SECRET }, { $set: { note: `$${SECRET}` } });
    expect((await newest()).shape).toBe('{update: "users", updates: [{q: {name: ?}, u: {$set: {note: ?}}}]}');
    await users.createIndex({ name: 1, n: 1 });
    await expect.poll(find).toMatchObject({ itemsRead: 1, suggestedIndexes: [] });

    const stream = users.watch([], { maxAwaitTimeMS: 20 });
    await stream.tryNext();
    await stream.close();
    expect((await newest()).operation).toBe('find');
  });

  test('Cassandra: the suggested statement spares the scan', async () => {
    const { cql, cassandra } = clients;
    await cql("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await cql('CREATE TABLE ks.users (id int PRIMARY KEY, name text)');
    const query = 'INSERT INTO ks.users (id, name) VALUES (?, ?)';
    await cassandra.batch(
      numbers.map((n) => ({ query, params: [n, nameOf(n)] })),
      { prepare: true },
    );
    expect(await newest()).toMatchObject({ operation: 'batch', shape: query.replace('?)', '…)') });
    const select = () =>
      cql(`SELECT * FROM ks.users /* ${SECRET} */ WHERE name = '${SECRET}' ALLOW FILTERING`).then(newest);
    const slow = await select();
    expect(slow).toMatchObject({
      api: 'cassandra',
      database: 'ks',
      container: 'users',
      shape: 'SELECT * FROM ks.users WHERE name = ? ALLOW FILTERING',
      charge: expect.toSatisfy((charge) => charge > 0),
      itemsRead: COUNT,
      itemsReturned: 1,
      suggestedIndexes: ['CREATE INDEX ON ks.users (name)'],
    });
    await cql(slow.suggestedIndexes[0]);
    await expect.poll(select).toMatchObject({ itemsRead: 1, suggestedIndexes: [] });
  });

  test('Gremlin: scripts and bytecode', async () => {
    const { database } = await clients.cosmos.databases.create({ id: 'graphs' });
    const definition = { id: 'people', partitionKey: { paths: ['/pk'] }, indexingPolicy: ONLY_KEYS };
    const { container } = await database.containers.create(definition);
    for (const n of numbers)
      await clients.gremlin(`g.addV('person').property('pk', 'p').property('name', '${nameOf(n)}')`);
    const script = () => clients.gremlin(`g.V().has('name', '${SECRET}').values('name')`).then(newest);
    const slow = await script();
    expect(slow).toMatchObject({
      api: 'gremlin',
      database: 'graphs',
      container: 'people',
      shape: "g.V().has('name', ?).values('name')",
      charge: expect.toSatisfy((charge) => charge > 0),
      itemsRead: COUNT,
      itemsReturned: 1,
    });
    const indexingPolicy = { ...ONLY_KEYS, ...JSON.parse(slow.suggestedIndexes[0]) };
    await container.replace({ ...definition, indexingPolicy });
    await expect.poll(script).toMatchObject({ itemsRead: 1, suggestedIndexes: [] });

    const remote = new gremlin.driver.DriverRemoteConnection(server.apis.gremlin, {
      authenticator: authenticatorFor('people'),
    });
    onTestFinished(() => remote.close());
    const g = gremlin.process.AnonymousTraversalSource.traversal().withRemote(remote);
    await g.V().has(SECRET, 'age', gremlin.process.P.gt(NUMBER)).toList();
    expect((await newest()).shape).toBe("g.V().has(?, 'age', gt(?))");
  });

  test('Table: a filter that lacks the partition key', async () => {
    const { table } = clients;
    await table.createTable();
    for (const n of numbers) await table.createEntity({ partitionKey: `${SECRET}${n}`, rowKey: 'r', n });
    await table.getEntity(`${SECRET}1`, 'r');
    expect(await newest()).toMatchObject({ shape: 'GET readings(PartitionKey=?,RowKey=?)', itemsRead: 1 });
    const filter = `not (n lt 11) and (RowKey ne '${SECRET}' or n ne ${NUMBER})`;
    await table.listEntities({ queryOptions: { filter } }).next();
    expect(await newest()).toMatchObject({
      api: 'table',
      container: 'readings',
      shape: 'not (n lt ?) and (RowKey ne ? or n ne ?)',
      charge: expect.toSatisfy((charge) => charge > 0),
      itemsRead: COUNT,
      itemsReturned: 1,
      suggestedIndexes: ['PartitionKey eq ?'],
    });
  });
});

test('only what exceeds the threshold is listed, for its own account, after sign-in', async () => {
  const server = await ServerProcess.start({
    flags: ['--regions', 'West US', '--slow-ms', '1000', '--key', KEY],
    spareRegions: ['East US'],
  });
  onTestFinished(() => server.stop());
  const path = '/resourceGroups/orrery/providers/Microsoft.DocumentDB/databaseAccounts/tenant';
  await provide(server, 'PUT', path, { location: 'East US', properties: accountIn('East US') });
  await expect
    .poll(() => provide(server, 'GET', path))
    .toMatchObject({ properties: { provisioningState: 'Succeeded' } });
  const { documentEndpoint: endpoint } = (await provide(server, 'GET', path)).properties;
  const ask = (target, key = KEY, method = 'GET') =>
    fetch(server.management + target, { method, headers: { authorization: `Bearer ${key}` } });
  const listKeys = `${server.resourceId.replace(/[^/]+$/, 'tenant')}/listKeys?api-version=2025-10-15`;
  const { primaryMasterKey: key } = await (await ask(listKeys, KEY, 'POST')).json();
  const cosmos = new CosmosClient({ endpoint, key });
  onTestFinished(() => cosmos.dispose());
  const { database } = await cosmos.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: { paths: ['/id'] } });
  const body = 'function (ms) { const end = Date.now() + ms; while (Date.now() < end); }';
  await container.scripts.storedProcedures.create({ id: 'spin', body });
  await container.item('a', 'a').read();
  await container.scripts.storedProcedure('spin').execute('a', [1050]);

  const { operations } = await provide(server, 'GET', `${path}/management/slow`);
  expect(operations).toMatchObject([{ region: 'East US', operation: 'execute', shape: 'POST sprocs/spin' }]);
  expect(operations[0].durationMs).toBeGreaterThan(1000);
  expect(await (await ask('/slow')).json()).toEqual({ thresholdMs: 1000, operations: [] });
  expect((await ask('/slow', btoa('wrong'))).status).toBe(401);
  expect((await ask('/slow?limit=0')).status).toBe(400);
});
