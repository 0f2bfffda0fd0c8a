/** What tools for infrastructure as code need around the accounts: metadata, lists, locks and read-back. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { accountResourceId, groupId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import { KEY, scratchFolders, serve } from './managed-server.ts';

const SUBSCRIPTION = `/subscriptions/${SUBSCRIPTION_ID}`;
const OWN = accountResourceId('orrery');
const LOCKS = '/providers/Microsoft.Authorization/locks';
const locations = [{ locationName: 'West US', failoverPriority: 0 }];
const start = () => serve('--ephemeral', '--regions', 'West US', '--key', KEY);
const newFolder = scratchFolders();
const named = (id, more = {}) => ({ body: { properties: { resource: { id, ...more } } } });
/** `ask` appends the API version, which the last parameter swallows. */
const filtered = (path, filter) =>
  `GET ${path}?api-version=2021-04-01&$filter=${encodeURIComponent(filter)}&x=`;

test('the metadata and the token endpoint are as Terraform needs them', async () => {
  const { ask } = await start();
  expect((await ask('GET /metadata/endpoints', { token: '' })).json()).toMatchObject({
    name: 'Orrery',
    resourceManager: 'http://127.0.0.1/',
    microsoftGraphResourceId: 'http://127.0.0.1/',
    suffixes: { storage: 'storage.localhost', keyVaultDns: 'vault.localhost' },
    authentication: { tenant: 'common', identityProvider: 'AAD' },
  });
  const body = `${new URLSearchParams({ grant_type: 'client_credentials', client_id: 't', client_secret: KEY })}`;
  expect((await ask('POST /adfs/adfs/oauth2/v2.0/token', { token: '', body })).status).toBe(200);
});

test('an account shows what it accepted, and defaults for the rest', async () => {
  const { ask, putAccount } = await start();
  expect((await ask(`GET ${OWN}`)).json()).toMatchObject({
    identity: { type: 'None' },
    properties: {
      enableFreeTier: false,
      disableKeyBasedMetadataWriteAccess: false,
      networkAclBypass: 'None',
      EnabledApiTypes: 'Sql',
      backupPolicy: { type: 'Periodic', periodicModeProperties: { backupIntervalInMinutes: 0 } },
      consistencyPolicy: { maxStalenessPrefix: 100, maxIntervalInSeconds: 5 },
    },
  });
  const given = {
    locations: [{ ...locations[0], isZoneRedundant: true }],
    apiProperties: { serverVersion: '4.2' },
    enableFreeTier: true,
    backupPolicy: { type: 'Continuous' },
  };
  await putAccount('shop', given);
  const { read } = await putAccount('shop', { minimalTlsVersion: 'Tls11' });
  expect(await read()).toMatchObject({ ...given, minimalTlsVersion: 'Tls11' });
  await expect(putAccount('shop', { enableFreeTier: 'yes' })).rejects.toThrow(/400.*enableFreeTier/);
});

test("a Cassandra table shows its columns in the request's order and spelling", async () => {
  const { ask } = await start();
  const columns = [
    { name: 'z', type: 'varchar' },
    { name: 'a', type: 'map<int,int>' },
    { name: 'k', type: 'int' },
  ];
  await ask(`PUT ${OWN}/cassandraKeyspaces/k`, named('k'));
  await ask(
    `PUT ${OWN}/cassandraKeyspaces/k/tables/t`,
    named('t', { schema: { columns, partitionKeys: [{ name: 'k' }] } }),
  );
  const { properties } = (await ask(`GET ${OWN}/cassandraKeyspaces/k/tables/t`)).json();
  expect(properties.resource.schema.columns).toEqual(columns);
});

test('resources and providers are listed', async () => {
  const { ask, putAccount } = await start();
  const { id } = await putAccount('shop', { locations });
  await ask(`PATCH ${id}`, { body: { tags: { team: "o'k" } } });
  const names = async (filter, options = {}) =>
    (await ask(filtered(`${SUBSCRIPTION}/resources`, filter), options)).json().value?.map(({ name }) => name);
  await expect.poll(() => names("tagname eq 'team' and tagvalue eq 'o''k'")).toEqual(['shop']);
  expect(await names("startswith(tagname, 'te')")).toEqual(['shop']);
  expect(await names("resourceGroup eq 'orrery' and location eq 'West US'")).toEqual(['orrery', 'shop']);
  expect(await names("resourceType eq 'Microsoft.Insights/actionGroups'")).toEqual([]);
  expect(await names("name eq 'a' or name eq 'b'")).toBeUndefined();
  const token = (await ask(`POST ${OWN}/listKeys`)).json().primaryReadonlyMasterKey;
  expect(await names('', { token })).toEqual(['orrery']);
  const { resourceTypes } = (await ask(`GET ${SUBSCRIPTION}/providers/microsoft.documentdb`)).json();
  expect(resourceTypes.map(({ resourceType }) => resourceType)).toContain(
    'databaseAccounts/sqlDatabases/containers',
  );
});

test('locks are enforced, and the activity log shows the refusals', async () => {
  const { ask } = await start();
  const status = async (line, options = {}) => (await ask(line, options)).status;
  const lock = (scope, level) => status(`PUT ${scope}${LOCKS}/l`, { body: { properties: { level } } });
  const [d, e] = [`${OWN}/sqlDatabases/d`, `${OWN}/sqlDatabases/de`];
  const container = named('c', { partitionKey: { paths: ['/id'] } });
  expect(await lock(d, 'CanNotDelete')).toBe(404);
  await ask(`PUT ${d}`, named('d'));
  await ask(`PUT ${e}`, named('de'));
  expect([await lock(d, 'Other'), await lock(d, 'CanNotDelete')]).toEqual([400, 201]);
  expect(await status(`PUT ${d}/containers/c`, container)).toBe(200);
  for (const id of [
    d,
    d.replace('sqlDatabases', 'SQLDATABASES'),
    `${d}/containers/c`,
    OWN,
    groupId('orrery'),
  ])
    expect(await status(`DELETE ${id}`), id).toBe(409);
  expect(await status(`DELETE ${e}`)).toBe(204);

  expect(await lock(SUBSCRIPTION, 'ReadOnly')).toBe(201);
  expect((await ask(`GET ${groupId('orrery')}${LOCKS}`)).json().value).toHaveLength(2);
  expect([await status(`PUT ${e}`, named('de')), await status(`POST ${OWN}/listKeys`)]).toEqual([409, 409]);
  for (const scope of [SUBSCRIPTION, d]) expect(await status(`DELETE ${scope}${LOCKS}/l`)).toBe(200);
  expect(await status(`DELETE ${d}`)).toBe(204);

  const events = async (filter) =>
    (
      await ask(filtered(`${SUBSCRIPTION}/providers/Microsoft.Insights/eventtypes/management/values`, filter))
    ).json().value;
  expect(
    await events(`eventTimestamp ge 2020-01-01T00:00:00 and resourceId eq '${OWN}' and status eq 'Failed'`),
  ).toMatchObject(
    ['listKeys/action', 'delete'].map((verb) => ({
      operationName: { value: `Microsoft.DocumentDB/databaseAccounts/${verb}` },
      caller: 'primary key',
      resourceGroupName: 'orrery',
    })),
  );
  expect(await events("eventTimestamp ge '2020-01-01' and eventTimestamp le '2020-01-02'")).toEqual([]);
});

test('provider state of format 1 opens', async () => {
  const data = newFolder();
  const flags = ['--data', data, '--regions', 'West US', '--key', KEY];
  await (await serve(...flags)).close();
  const place = { name: 'orrery', location: 'West US', tags: { from: 'format 1' } };
  const accounts = [{ ...place, group: 'orrery', kind: 'GlobalDocumentDB', capabilities: [] }];
  const state = { format: 1, groups: [place], accounts, policies: [], operations: [], extensions: {} };
  mkdirSync(`${data}/service`, { recursive: true });
  writeFileSync(`${data}/service/provider.json`, JSON.stringify(state));
  const { ask } = await serve(...flags);
  expect((await ask(`GET ${OWN}`)).json()).toMatchObject({
    tags: place.tags,
    properties: { enableFreeTier: false },
  });
  expect((await ask(`PUT ${OWN}${LOCKS}/l`, { body: { properties: { level: 'ReadOnly' } } })).status).toBe(
    201,
  );
});

test('with disableKeyBasedMetadataWriteAccess, only the provider changes definitions', async () => {
  const { ask, putAccount } = await start();
  const { id, read, client, key } = await putAccount('shop', {
    locations,
    disableKeyBasedMetadataWriteAccess: true,
  });
  expect(await read()).toMatchObject({ disableKeyBasedMetadataWriteAccess: true });
  const partitionKey = { paths: ['/id'] };
  const schema = { columns: [{ name: 'a', type: 'int' }], partitionKeys: [{ name: 'a' }] };
  for (const [path, more] of [
    ['sqlDatabases/d'],
    ['sqlDatabases/d/containers/c', { partitionKey }],
    ['sqlDatabases/d/containers/c/storedProcedures/p', { body: 'function () {}' }],
    ['mongodbDatabases/m'],
    ['mongodbDatabases/m/collections/c', { indexes: [{ key: { keys: ['a'] } }] }],
    ['cassandraKeyspaces/k'],
    ['cassandraKeyspaces/k/tables/t', { schema }],
  ]) {
    const { status, body } = await ask(`PUT ${id}/${path}`, named(path.split('/').at(-1), more));
    expect(status, `${body}`).toBeLessThan(300);
  }
  const send = (method, path, body, headers) => client.ask(method, path, { body, headers, key });
  const mongo = (text) => send('POST', '/_statements/mongo', { database: 'm', text: JSON.stringify(text) });
  const cql = (text) => send('POST', '/_statements/cassandra', { text });
  const changes = [
    () => send('POST', '/dbs', { id: 'e' }),
    () => send('DELETE', '/dbs/d/colls/c/sprocs/p'),
    () => send('PUT', '/dbs/d/colls/c', { id: 'c', partitionKey, defaultTtl: 1 }),
    () => send('DELETE', '/dbs/d'),
    () => mongo({ insert: 'other', documents: [{}] }),
    () => mongo({ drop: 'c' }),
    () => cql('DROP TABLE k.t'),
  ];
  for (const change of changes)
    expect((await change()).json.message).toContain('disableKeyBasedMetadataWriteAccess');
  expect((await changes[0]()).status).toBe(403);
  for (const write of [
    send('POST', '/dbs/d/colls/c/docs', { id: '1' }, { 'x-ms-documentdb-partitionkey': '["1"]' }),
    mongo({ insert: 'c', documents: [{ a: [1, 2] }] }),
    cql('INSERT INTO k.t (a) VALUES (1) USING TTL 100'),
    cql('TRUNCATE k.t'),
  ])
    expect((await write).status).toBeLessThan(300);
  await putAccount('shop', { disableKeyBasedMetadataWriteAccess: false });
  for (const change of changes) expect((await change()).status).toBeLessThan(300);
});

test('minimalTlsVersion is checked', async () => {
  const { putAccount } = await start();
  await putAccount('shop', { locations, minimalTlsVersion: 'Tls12' });
  await expect(putAccount('shop', { minimalTlsVersion: 'Tls13' })).rejects.toThrow(/^400 .*must be Tls,/);
});
