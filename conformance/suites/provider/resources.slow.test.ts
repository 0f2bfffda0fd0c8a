import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import { beforeAll, expect, test } from 'vitest';
import { locations, managementClient, tokenClient } from '../../harness/provider.ts';
import { TestedServer } from '../../harness/tested-server.ts';
import { sendTo } from '../../harness/wire.ts';

// A process for each region, so that every setting has to cross processes.
const server = TestedServer.during({ flags: ['--regions', 'West US,East US', '--isolation', 'process'] });
const A = ['orrery', 'orrery'] as const;
const PATIENTLY = { timeout: 20_000 };
const partitionKey = { paths: ['/pk'] };
let arm: ReturnType<typeof managementClient>;
const update = (properties) => arm.databaseAccounts.beginUpdateAndWait(...A, properties);
const write = async (endpoint, id) =>
  (
    await sendTo(
      endpoint,
      'POST /dbs/d/colls/c/docs',
      { id, pk: 1 },
      {
        'x-ms-documentdb-partitionkey': '[1]',
        'x-ms-documentdb-is-upsert': 'true',
        'x-ms-cosmos-allow-tentative-writes': 'true',
      },
    )
  ).status;

beforeAll(async () => {
  arm = managementClient(server.process);
  await arm.sqlResources.beginCreateUpdateSqlDatabaseAndWait(...A, 'd', { resource: { id: 'd' } });
  await arm.sqlResources.beginCreateUpdateSqlContainerAndWait(...A, 'd', 'c', {
    resource: { id: 'c', partitionKey },
  });
});

async function namesOf(pages) {
  const names = [];
  for await (const { name } of pages) names.push(name);
  return names;
}

const schema = (...more) => ({
  columns: [{ name: 'a', type: 'text' }, { name: 'b"; --', type: 'int' }, ...more],
  partitionKeys: [{ name: 'a' }],
  clusterKeys: [{ name: 'b"; --', orderBy: 'Desc' }],
});
const indexes = [{ key: { keys: ['_id'] } }, { key: { keys: ['k', 'n'] }, options: { unique: true } }];

test.each([
  ['sql', 'SqlDatabase', 'SqlContainer', { partitionKey }, { defaultTtl: 60 }],
  ['gremlin', 'GremlinDatabase', 'GremlinGraph', { partitionKey }, { defaultTtl: 60 }],
  ['mongoDB', 'MongoDBDatabase', 'MongoDBCollection', { shardKey: { k: 'Hash' } }, { indexes }],
  [
    'cassandra',
    'CassandraKeyspace',
    'CassandraTable',
    { schema: schema() },
    { defaultTtl: 60, schema: schema({ name: 'c', type: 'map<text, int>' }) },
  ],
  ['table', undefined, 'Table', {}, {}],
])('%s: create, update, scale, list and delete', async (api, database, container, first, change) => {
  const client = arm[`${api}Resources`];
  const parent = database ? [...A, api] : A;
  const path = [...parent, 'things'];
  if (database) {
    const options = { autoscaleSettings: { maxThroughput: 4000 } };
    await client[`beginCreateUpdate${database}AndWait`](...parent, { resource: { id: api }, options });
    expect((await client[`get${database}Throughput`](...parent)).resource).toMatchObject(options);
    expect(await namesOf(client[`list${database}s`](...A))).toEqual(api === 'sql' ? ['d', api] : [api]);
  }
  for (const members of [first, { ...first, ...change }]) {
    const body = { resource: { id: 'things', ...members }, options: { throughput: 500 } };
    expect(await client[`beginCreateUpdate${container}AndWait`](...path, body)).toMatchObject(body);
  }
  const scale = (throughput) =>
    client[`beginUpdate${container}ThroughputAndWait`](...path, { resource: { throughput } });
  await expect(scale(450)).rejects.toMatchObject({ statusCode: 400 });
  expect((await scale(1500)).resource.throughput).toBe(1500);
  expect(
    (await client[`beginMigrate${container}ToAutoscaleAndWait`](...path)).resource.autoscaleSettings
      .maxThroughput,
  ).toBe(2000);
  expect(
    (await client[`beginMigrate${container}ToManualThroughputAndWait`](...path)).resource.throughput,
  ).toBe(2000);
  expect(await namesOf(client[`list${container}s`](...parent))).toEqual(['things']);
  await client[`beginDelete${container}AndWait`](...path);
  await expect(client[`get${container}`](...path)).rejects.toMatchObject({ statusCode: 404 });
  if (database) await client[`beginDelete${database}AndWait`](...parent);
});

test('a stored procedure from the provider runs', async () => {
  const resource = { id: 'p', body: 'function () { getContext().getResponse().setBody(7); }' };
  await arm.sqlResources.beginCreateUpdateSqlStoredProcedureAndWait(...A, 'd', 'c', 'p', { resource });
  expect(await namesOf(arm.sqlResources.listSqlStoredProcedures(...A, 'd', 'c'))).toEqual(['p']);
  expect(
    (
      await sendTo(server.endpoint, 'POST /dbs/d/colls/c/sprocs/p', [], {
        'x-ms-documentdb-partitionkey': '[1]',
      })
    ).text,
  ).toBe('7');
});

test('connection strings connect, and a regenerated key ends an open connection', async ({
  onTestFinished,
}) => {
  const { connectionStrings } = await arm.databaseAccounts.listConnectionStrings(...A);
  const stringOf = (type, kind) =>
    connectionStrings.find((one) => one.type === type && one.keyKind === kind).connectionString;
  await arm.tableResources.beginCreateUpdateTableAndWait(...A, 'rows', { resource: { id: 'rows' } });
  const insert = (kind) =>
    TableClient.fromConnectionString(stringOf('Table', kind), 'rows', {
      allowInsecureConnection: true,
    }).createEntity({ partitionKey: 'p', rowKey: kind });
  await expect(insert('PrimaryReadonly')).rejects.toMatchObject({ statusCode: 403 });
  await insert('Secondary');
  const mongo = await MongoClient.connect(stringOf('MongoDB', 'Secondary'));
  onTestFinished(() => mongo.close());
  const isServed = () =>
    mongo
      .db('m')
      .collection('c')
      .findOne()
      .then(
        () => true,
        () => false,
      );
  expect(await isServed()).toBe(true);
  await arm.databaseAccounts.beginRegenerateKeyAndWait(...A, { keyKind: 'secondary' });
  await expect.poll(isServed, PATIENTLY).toBe(false);
  await insert('Primary');
});

test('a token of the development issuer has the rights of its role, with keys disabled', async () => {
  const body = new URLSearchParams({
    grant_type: 'client_credentials',
    client_id: 'app',
    scope: server.endpoint,
  });
  const granted = await (
    await fetch(`${server.management}/adfs/oauth2/token`, { method: 'POST', body })
  ).json();
  await arm.sqlResources.beginCreateUpdateSqlRoleAssignmentAndWait(...A, 'a1', {
    roleDefinitionId: '00000000-0000-0000-0000-000000000002',
    principalId: 'app',
    scope: `${server.process.resourceId}/dbs/d`,
  });
  await update({ disableLocalAuth: true });
  await expect.poll(() => write(server.endpoint, 'keyed'), PATIENTLY).toBe(403);
  const client = tokenClient(server.process, granted.access_token);
  expect((await client.database('d').container('c').items.create({ id: 'token' })).statusCode).toBe(201);
  await expect(client.database('d').delete()).rejects.toMatchObject({ code: 403 });
  client.dispose();
  await update({ disableLocalAuth: false });
});

test('IP rules keep clients out, but not the provider', async () => {
  await update({ ipRules: [{ ipAddressOrRange: '192.0.2.0/24' }] });
  expect(await write(server.endpoint, 'ip')).toBe(403);
  await expect(MongoClient.connect(server.apis.mongo, { serverSelectionTimeoutMS: 300 })).rejects.toThrow();
  expect((await arm.sqlResources.getSqlContainerThroughput(...A, 'd', 'c')).resource.throughput).toBe(400);
  await update({ ipRules: [{ ipAddressOrRange: '127.0.0.0/8' }] });
  expect(await write(server.endpoint, 'ip')).toBe(201);
});

test('the write mode changes only once the regions have exchanged their writes', async () => {
  const east = server.region(1).endpoint;
  await server.cutAll();
  expect(await write(east, 'cut')).toBe(201);
  const pending = await arm.databaseAccounts.beginUpdate(...A, { enableMultipleWriteLocations: false });
  await expect(update({ tags: {} })).rejects.toMatchObject({ statusCode: 412 });
  await expect(pending.pollUntilDone()).rejects.toThrow('The write mode was not changed');
  await server.faults.quiesce();
  await update({
    enableMultipleWriteLocations: false,
    consistencyPolicy: { defaultConsistencyLevel: 'Strong' },
  });
  await expect.poll(() => write(server.endpoint, 'cut'), PATIENTLY).toBe(200);
  expect(await write(east, 'later')).toBe(403);
  await update({
    enableMultipleWriteLocations: true,
    consistencyPolicy: { defaultConsistencyLevel: 'Session' },
  });
  await expect.poll(() => write(east, 'later'), PATIENTLY).toBe(201);
});

test('a region goes offline, comes back and is removed', async () => {
  const accounts = arm.databaseAccounts;
  await accounts.beginOfflineRegionAndWait(...A, { region: 'westus' });
  expect((await accounts.get(...A)).readLocations).toMatchObject(locations('East US'));
  await expect(accounts.beginOfflineRegionAndWait(...A, { region: 'eastus' })).rejects.toThrow('only online');
  await accounts.beginOnlineRegionAndWait(...A, { region: 'westus' });
  expect((await accounts.get(...A)).readLocations).toMatchObject(locations('East US', 'West US'));
  expect((await update({ locations: locations('West US') })).locations).toMatchObject(locations('West US'));
});
