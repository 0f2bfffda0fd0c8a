import { readdir } from 'node:fs/promises';
import { beforeAll, expect, test } from 'vitest';
import { IS_CLUSTER, oneMachine } from '../../harness/deployment.ts';
import {
  accountIn,
  connectionOf,
  locations,
  managementClient,
  POLICIES,
  policy,
  provide,
  tokenClient,
} from '../../harness/provider.ts';
import { connect, KEY, SDKS } from '../../harness/sdks.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../../harness/server-process.ts';
import { send } from '../../harness/wire.ts';

const [{ sdk }] = SDKS;
const ACCOUNTS = '/resourceGroups/orrery/providers/Microsoft.DocumentDB/databaseAccounts';
const LIST = ['0473574d-2d43-4217-aefe-941fcdf7e684', 'listOfAllowedLocations'] as const;
let server: ServerProcess;
const accounts = () => managementClient(server).databaseAccounts;
const tenant = () => connectionOf(managementClient(server), 'one');
const statusWith = async (endpoint, key) =>
  (await send(endpoint, { method: 'GET', target: '/', key })).status;

beforeAll(async () => {
  server = await ServerProcess.start({
    flags: ['--regions', 'West US', '--rate-limit', ...(IS_CLUSTER ? [] : ['--accept-any-token'])],
    spareRegions: ['East US'],
  });
  await accounts().beginCreateOrUpdateAndWait('orrery', 'one', { ...accountIn('eastus'), tags: { a: 'b' } });
});

test('the ready line names the default account, which cannot be deleted', async () => {
  expect((await accounts().get('ORRERY', 'orrery')).id).toBe(server.resourceId);
  expect((await provide(server, 'DELETE', `${ACCOUNTS}/orrery`)).status).toBe(400);
});

oneMachine('only orrery start has this flag').test(
  '--accept-any-token serves a client that has no key',
  async () => {
    const client = tokenClient(server, 'any');
    expect((await client.databases.create({ id: 'keyless' })).statusCode).toBe(201);
    client.dispose();
  },
);

test('accounts share neither keys nor data', async () => {
  const { endpoint, key } = await tenant();
  expect(await statusWith(endpoint, KEY)).toBe(401);
  expect(await statusWith(server.endpoint, key)).toBe(401);
  expect((await connect(sdk, { endpoint, key }).databases.readAll().fetchAll()).resources).toEqual([]);
});

test('a backup that leaves out further accounts names them, and exits with 1', async () => {
  await tenant();
  const backUp = async (url) =>
    runCommand(['backup', `--to=${await makeDataFolder()}/b`, `--management=${url}`]);
  const { code, stderr } = await backUp(server.management);
  const [own, further] = stderr.match(/http\S+\/management/g);
  expect([code, further]).toEqual([1, expect.stringContaining('/databaseAccounts/one/')]);
  expect((await backUp(own)).code).toBe(0);
});

test('an account at its limit leaves the budget of another untouched', async () => {
  const writerTo = async ({ endpoint, key }) => {
    const { database } = await connect(sdk, { endpoint, key }).databases.create({ id: 'd' });
    await database.containers.create({ id: 'c', partitionKey: '/id', throughput: 400 });
    const headers = { 'x-ms-documentdb-partitionkey': '["x"]', 'x-ms-documentdb-is-upsert': 'true' };
    const request = {
      method: 'POST',
      target: '/dbs/d/colls/c/docs',
      resourceType: 'docs',
      resourceLink: 'dbs/d/colls/c',
      key,
      headers,
    };
    return async (bytes) =>
      (await send(endpoint, { ...request, body: JSON.stringify({ id: 'x', text: 'x'.repeat(bytes) }) }))
        .status;
  };
  const [noisy, quiet] = [
    await writerTo(await tenant()),
    await writerTo({ endpoint: server.endpoint, key: KEY }),
  ];
  await expect.poll(() => noisy(1_500_000), { interval: 1, timeout: 20_000 }).toBe(429);
  expect([await quiet(10), await quiet(10)]).toEqual([201, 200]);
});

test("IP rules guard a tenant's SQL and Table endpoints, and no other account", async () => {
  const restrict = (ipRules) => accounts().beginUpdateAndWait('orrery', 'one', { ipRules });
  await restrict([{ ipAddressOrRange: '192.0.2.1' }]);
  const { properties } = await provide(server, 'GET', `${ACCOUNTS}/one`);
  for (const endpoint of [properties.locations[0].documentEndpoint, properties.tableEndpoint])
    expect(await (await fetch(endpoint)).text()).toContain('IP rules');
  expect(await statusWith(server.endpoint, KEY)).toBe(200);
  await restrict([]);
});

test.each([
  { locations: [] },
  { locations: 'East US' },
  { locations: locations('East US', 'eastus') },
  { locations: locations('East US', 'Atlantis') },
  { locations: [...locations('East US'), ...locations('West US')] },
  ...[1, -1, 0.5, '0'].map((failoverPriority) => ({
    locations: [{ locationName: 'East US', failoverPriority }],
  })),
  { consistencyPolicy: { defaultConsistencyLevel: 'Strong' }, enableMultipleWriteLocations: true },
  { consistencyPolicy: { defaultConsistencyLevel: 'BoundedStaleness', maxStalenessPrefix: 1 } },
  ...['300.1.1.1', '10.0.0.0/33', '::1'].map((ipAddressOrRange) => ({ ipRules: [{ ipAddressOrRange }] })),
  { isVirtualNetworkFilterEnabled: true },
])('%j is refused for a new and an existing account', async (given) => {
  const body = { properties: { locations: locations('East US'), ...given } };
  expect((await provide(server, 'PUT', `${ACCOUNTS}/fresh`, body)).status).toBe(400);
  expect((await provide(server, 'PATCH', `${ACCOUNTS}/one`, body)).status).toBe(400);
  expect((await accounts().checkNameExists('fresh')).body).toBe(false);
});

test.each([
  ['China North', 'West US', 'China'],
  ['Germany Central', 'Germany North', 'Germany'],
  ['West US', 'China East', 'Public'],
])('an account in %s cannot reach %s', async (home, other, cloud) => {
  await expect(
    accounts().beginCreateOrUpdateAndWait('orrery', 'fresh', accountIn(home, other)),
  ).rejects.toMatchObject({ statusCode: 403, message: expect.stringContaining(`sovereign-cloud:${cloud}`) });
});

test('a policy guards creation, the management API and restore', async () => {
  await provide(server, 'PUT', `${POLICIES}/east`, policy(...LIST, ['eastus']));
  const denial = expect.stringContaining("policy 'east'");
  for (const createMode of ['Default', 'Restore']) {
    const body = { properties: { locations: locations('UK South'), createMode } };
    expect(await provide(server, 'PUT', `${ACCOUNTS}/fresh`, body)).toMatchObject({
      status: 403,
      error: { message: denial },
    });
  }
  for (const name of ['orrery', 'one']) {
    expect(
      await provide(server, 'POST', `${ACCOUNTS}/${name}/management/regions/add`, { region: 'UK South' }),
    ).toMatchObject({ status: 403, message: denial });
  }
  const folder = await makeDataFolder();
  await runCommand([
    'backup',
    '--to',
    `${folder}/b`,
    '--management',
    `${server.management}${server.resourceId}/management`,
  ]);
  const restore = ['restore', '--from', `${folder}/b`, '--data', `${folder}/d`];
  expect(await runCommand(restore)).toMatchObject({ code: 1, stderr: denial });
  expect((await runCommand([...restore, '--allowed-regions', 'westus'])).code).toBe(0);
  const start = await runCommand(['start', '--port=0', `--data=${folder}/d`, '--allowed-regions=East US']);
  expect(start).toMatchObject({ code: 1, stderr: expect.stringContaining("policy '--allowed-regions'") });
});

test('accounts, rotated keys, policies, operations and the audit log survive a crash', async () => {
  const old = await tenant();
  await connect(sdk, old).databases.create({ id: 'kept' });
  await accounts().beginRegenerateKeyAndWait('orrery', 'one', { keyKind: 'primary' });
  const { key } = await tenant();
  const { headers } = await provide(server, 'PATCH', `${ACCOUNTS}/one`, {
    properties: { enableAutomaticFailover: true },
  });
  const operation = /\/providers[^?]+/.exec(headers.get('azure-asyncoperation'))[0];
  const outcome = async () => (await provide(server, 'GET', operation)).status;
  await expect.poll(outcome, { timeout: 20_000 }).toBe('Succeeded');
  await server.kill();
  server = await ServerProcess.start({ data: server.data });
  const { endpoint } = await tenant();
  expect(await statusWith(endpoint, old.key)).toBe(401);
  expect((await connect(sdk, { endpoint, key }).database('kept').read()).statusCode).toBe(200);
  expect(await accounts().get('orrery', 'one')).toMatchObject({
    tags: { a: 'b' },
    enableAutomaticFailover: true,
  });
  expect(await outcome()).toBe('Succeeded');
  expect((await provide(server, 'GET', POLICIES)).value).toHaveLength(1);
  const audit = await (await fetch(`${server.management}/audit`)).json();
  expect(audit.value).toContainEqual(expect.objectContaining({ body: { keyKind: 'primary' }, status: 200 }));
  expect(JSON.stringify(audit)).not.toContain(key);
});

test('deleting an account removes its data, and a namesake has other keys', async () => {
  const { key } = await tenant();
  const { instanceId } = await accounts().get('orrery', 'one');
  const files = async () =>
    (await readdir(server.data, { recursive: true })).filter((path) => path.includes(instanceId));
  expect(await files()).not.toEqual([]);
  await accounts().beginDeleteAndWait('orrery', 'one');
  // A cluster's nodes erase the files when they learn of the deletion.
  await expect.poll(files, { timeout: IS_CLUSTER ? 30_000 : 1_000 }).toEqual([]);
  await accounts().beginCreateOrUpdateAndWait('orrery', 'one', accountIn('East US'));
  expect(await statusWith((await tenant()).endpoint, key)).toBe(401);
  expect((await server.stop()).code).toBe(0);
});
