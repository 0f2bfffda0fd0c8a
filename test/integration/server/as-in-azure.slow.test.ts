/** Rules that recordings of Azure's resource provider show, and serverless accounts. */
import { expect, test } from 'vitest';
import { accountResourceId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import { DOCS, serve } from './managed-server.ts';

const OWN = accountResourceId('orrery');
const locations = [{ locationName: 'West US', failoverPriority: 0 }];
const start = (...flags) => serve('--ephemeral', '--regions', 'West US', ...flags);
const named = (id, more = {}, options = {}) => ({
  body: { properties: { resource: { id, ...more }, options } },
});
const KEYED = { partitionKey: { paths: ['/id'] } };

test('--serverless gives one region, and refuses throughput in every API', async () => {
  const { ask, client, regions } = await serve('--ephemeral', '--serverless');
  expect(regions).toHaveLength(1);
  await client.ask('POST', '/dbs', { body: { id: 'd' } });
  const create = (headers) => client.ask('POST', '/dbs/d/colls', { body: { id: 'c', ...KEYED }, headers });
  const refusal = { status: 400, text: expect.stringContaining('not supported for serverless accounts') };
  expect(await create({ 'x-ms-offer-throughput': '400' })).toMatchObject(refusal);
  expect((await create({})).status).toBe(201);
  const headers = { 'x-ms-documentdb-partitionkey': '["a"]' };
  expect((await client.ask('POST', DOCS, { body: { id: 'a' }, headers })).status).toBe(201);
  expect(await client.ask('GET', '/offers')).toMatchObject(refusal);
  for (const type of ['mongodbDatabases', 'cassandraKeyspaces', 'gremlinDatabases', 'tables']) {
    const put = async (options) =>
      (await ask(`PUT ${OWN}/${type}/${type}1`, named(`${type}1`, {}, options))).status;
    expect([await put({ throughput: 400 }), await put({})], type).toEqual([400, 200]);
  }
  expect((await ask('POST /regions/add', { body: { region: 'East US' } })).body).toContain('serverless');
});

test.each([
  [[], 400, 'BoundedStaleness', 200],
  [['--strict'], 400, 'BoundedStaleness', 405],
])('with %j, capabilities give throughput %i, %s and another API %i', async (flags, ...expected) => {
  const { ask, putAccount } = await start(...flags);
  const capabilities = [{ name: 'EnableServerless' }, { name: 'EnableTable' }];
  const { id, read } = await putAccount('shop', { locations, capabilities });
  expect([
    (await ask(`PUT ${id}/tables/orders`, named('orders', {}, { throughput: 400 }))).status,
    (await read()).consistencyPolicy.defaultConsistencyLevel,
    (await ask(`GET ${id}/mongodbDatabases`)).status,
  ]).toEqual(expected);
});

test('network rules are refused, or recorded with a warning', async () => {
  const filtered = { locations, isVirtualNetworkFilterEnabled: true };
  await expect((await start()).putAccount('shop', filtered)).rejects.toThrow('--record-network-rules');
  const { ask, putAccount, logged } = await start('--record-network-rules');
  const { id, read } = await putAccount('shop', filtered);
  const properties = { privateLinkServiceConnectionState: { status: 'Approved' } };
  await ask(`PUT ${id}/privateEndpointConnections/p`, { body: { properties } });
  expect(await read()).toMatchObject({
    isVirtualNetworkFilterEnabled: true,
    privateEndpointConnections: [{ name: 'p', properties }],
  });
  expect(logged.join()).toContain('protects nothing');
  await ask(`DELETE ${id}/privateEndpointConnections/p`);
  expect((await ask(`GET ${id}/privateEndpointConnections/p`)).status).toBe(404);
});

test('an account shows the defaults of its API, and the settings that it was given', async () => {
  const { ask } = await start();
  const id = accountResourceId('shop');
  const read = async (path = '') => (await ask(`GET ${id}${path}`)).json().properties;
  await ask(`PUT ${id}`, { body: { kind: 'MongoDB', properties: { locations, apiProperties: {} } } });
  await expect
    .poll(() => read())
    .toMatchObject({
      provisioningState: 'Succeeded',
      apiProperties: { serverVersion: '7.0' },
      capabilities: [{ name: 'EnableMongo' }],
      keysMetadata: { secondaryMasterKey: { generationTime: expect.any(String) } },
    });
  await ask(`PUT ${id}/mongodbDatabases/m`, named('m'));
  await ask(`PUT ${id}/mongodbDatabases/m/collections/c`, named('c', { analyticalStorageTtl: 90 }));
  expect((await read('/mongodbDatabases/m/collections/c')).resource.analyticalStorageTtl).toBe(90);
  const indexes = [{ key: { keys: ['_ts'] }, options: { expireAfterSeconds: 60 } }];
  const archived = named('d', { analyticalStorageTtl: -1, indexes });
  expect((await ask(`PUT ${id}/mongodbDatabases/m/collections/d`, archived)).status).toBe(400);
  const permissions = ['readMetadata', 'sqlDatabases/containers/items/read'].map((action) => ({
    dataActions: [`Microsoft.DocumentDB/databaseAccounts/${action}`],
  }));
  await ask(`PUT ${id}/sqlRoleDefinitions/r`, {
    body: { properties: { roleName: 'r', assignableScopes: ['/'], permissions } },
  });
  expect(await read('/sqlRoleDefinitions/r')).toMatchObject({ permissions });
});

test('an account with a continuous policy lists what it had, up to the present', async () => {
  const { ask, putAccount } = await start();
  const { id } = await putAccount('shop', { locations, backupPolicy: { type: 'Continuous' } });
  await ask(`PUT ${id}/sqlDatabases/d`, named('d'));
  for (const name of ['gone', 'kept'])
    await ask(`PUT ${id}/sqlDatabases/d/containers/${name}`, named(name, KEYED));
  await ask(`DELETE ${id}/sqlDatabases/d/containers/gone`);
  const list = async (path) => (await ask(`GET ${path}`)).json().value;
  const [account, ...others] = await list(
    `/subscriptions/${SUBSCRIPTION_ID}/providers/Microsoft.DocumentDB/restorableDatabaseAccounts`,
  );
  expect([account.properties.accountName, others]).toEqual(['shop', []]);
  const events = (await list(`${account.id}/restorableSqlContainers`)).map(
    ({ properties }) => properties.resource,
  );
  expect(events.map((one) => `${one.operationType} ${one.ownerId}`)).toEqual([
    'Create gone',
    'Delete gone',
    'Create kept',
  ]);
  expect(await list(`${account.id}/restorableSqlResources`)).toMatchObject([
    { databaseName: 'd', collectionNames: ['kept'] },
  ]);
  const at = (time) => list(`${account.id}/restorableSqlResources?restoreTimestampInUtc=${time}`);
  expect([await at('2001-01-05T10:00:00%2B0000'), await at('2101-01-05T10:00:00-0130')]).toMatchObject([
    [],
    [{ databaseName: 'd' }],
  ]);
  const { continuousBackupInformation: latest } = (
    await ask(`POST ${id}/sqlDatabases/d/containers/kept/retrieveContinuousBackupInformation`)
  ).json();
  expect(Date.parse(`${latest.latestRestorableTimestamp} UTC`)).toBeGreaterThanOrEqual(
    Date.parse(events.at(-1).eventTimestamp),
  );
});
