/** What keeps the accounts of one server apart: failures, keys and throughput. */
import { renameSync } from 'node:fs';
import { expect, test } from 'vitest';
import { accountResourceId, groupId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import { DOCS, KEY, serve } from './managed-server.ts';
import { ROUTE_LINES } from './route-lines.ts';

const at = (...names) => names.map((locationName, failoverPriority) => ({ locationName, failoverPriority }));
const locations = at('West US');
const start = (...flags) => serve('--ephemeral', '--regions', 'West US', '--apis', 'sql', ...flags);

function creatorOf({ client, key }) {
  return (path, id, headers = {}) =>
    client.ask('POST', path, { key, headers, body: { id, partitionKey: { paths: ['/id'] } } });
}

test('a tenant whose log fails stops alone, and an update starts it again', async () => {
  const server = await start('--checkpoint-bytes', '16384');
  const tenant = await server.putAccount('shop', { locations });
  const { client, key } = tenant;
  await creatorOf(tenant)('/dbs', 'd');
  await creatorOf(tenant)('/dbs/d/colls', 'c');
  const log = `${server.dataPath}/tenants/${(await tenant.read()).instanceId}/regions/West-US/log`;
  const write = (id) => {
    const headers = { 'x-ms-documentdb-partitionkey': `["${id}"]` };
    return client.ask('POST', DOCS, { key, headers, body: { id, text: 'x'.repeat(500_000) } });
  };
  expect((await write('kept')).status).toBe(201);
  renameSync(log, `${log}-away`);
  for (let count = 0; count < 20; count++) if ((await write(`${count}`)).status !== 201) break;

  await expect.poll(tenant.read, { timeout: 30_000 }).toMatchObject({ provisioningState: 'Failed' });
  expect((await write('late')).status).toBe(503);
  expect(server.logged).toContainEqual(expect.stringMatching(/^account shop: stopping/));
  await server.client.makeContainer('d', 'c');
  expect((await server.client.create(DOCS, 'x')).status).toBe(201);
  expect((await server.ask('GET /readyz')).status).toBe(200);

  await expect(server.putAccount('shop', {})).rejects.toThrow(/409.*log folder/);
  renameSync(`${log}-away`, log);
  const again = await server.putAccount('shop', {});
  const headers = { 'x-ms-documentdb-partitionkey': '["kept"]' };
  expect((await again.client.ask('GET', `${DOCS}/kept`, { key, headers })).status).toBe(200);
});

test('a read-only key reaches one account, and no secret of a webhook', async () => {
  const { ask, putAccount } = await start('--key', KEY);
  const { id } = await putAccount('shop', { locations });
  const own = accountResourceId('orrery');
  const group = `${groupId('orrery')}/providers`;
  const token = (await ask(`POST ${own}/listKeys`)).json().primaryReadonlyMasterKey;
  for (const line of [
    `POST ${id}/readonlykeys`,
    `GET ${id.toUpperCase()}/readonlykeys`,
    `GET ${id}`,
    `GET ${id}/management/overview`,
    `GET ${group}/Microsoft.Insights/actionGroups`,
    'GET /audit',
  ])
    expect([(await ask(line, { token })).status, (await ask(line)).status], line).toEqual([403, 200]);
  expect((await ask(`POST ${own}/readonlykeys`, { token })).status).toBe(200);
  const listed = await ask(`GET ${group}/Microsoft.DocumentDB/databaseAccounts`, { token });
  expect(listed.json().value).toMatchObject([{ name: 'orrery' }]);

  const conditions = [{ metric: 'RegionFailover', operator: 'GreaterThan', threshold: 9 }];
  await ask('PUT /alerts/a', {
    body: { enabled: false, conditions, webhooks: ['https://hooks.test/secret'] },
  });
  for (const line of ['GET /alerts', 'GET /alerts/a', `GET ${own}/Management/alerts`]) {
    expect((await ask(line)).body).toContain('secret');
    expect((await ask(line, { token })).body).toContain('"webhooks":["(hidden)"]');
  }
});

test("a further account's key reaches no route of the server, or of another account", async () => {
  const { ask, putAccount } = await start('--key', KEY);
  const { id, key: token } = await putAccount('shop', { locations });
  expect((await ask(`GET ${id}/management/overview`, { token })).status).toBe(200);
  for (const line of ROUTE_LINES.filter((one) => !/^GET \/(healthz|readyz)?$/.test(one))) {
    const real = line
      .replace('/subscriptions/x', `/subscriptions/${SUBSCRIPTION_ID}`)
      .replace(/\/(resourceGroups|databaseAccounts)\/x/g, '/$1/orrery');
    expect.soft((await ask(real, { token })).status, real).toBeOneOf([401, 403]);
  }
});

test('totalThroughputLimit holds over databases, containers and regions', async () => {
  const { ask, putAccount } = await start();
  const limited = (totalThroughputLimit, more = {}) =>
    putAccount('shop', { capacity: { totalThroughputLimit }, ...more });
  const tenant = await limited(1000, { locations });
  expect((await tenant.read()).capacity).toEqual({ totalThroughputLimit: 1000 });
  const create = creatorOf(tenant);
  const manual = (rate) => ({ 'x-ms-offer-throughput': String(rate) });
  await create('/dbs', 'd');
  expect((await create('/dbs/d/colls', 'c', manual(700))).status).toBe(201);
  const body = { properties: { resource: { throughput: 1100 } } };
  for (const refused of [
    await create('/dbs', 'e', manual(100_000)),
    await create('/dbs/d/colls', 'e'),
    await create('/dbs/d/colls', 'e', { 'x-ms-cosmos-offer-autopilot-settings': '{"maxThroughput":1000}' }),
    await ask(`PUT ${tenant.id}/sqlDatabases/d/containers/c/throughputSettings/default`, { body }),
    await ask(`POST ${tenant.id}/management/regions/add`, { body: { region: 'East US' } }),
  ])
    expect([refused.status, refused.text ?? refused.body]).toEqual([
      400,
      expect.stringContaining('limit of 1000'),
    ]);
  await expect(limited(600)).rejects.toThrow(/400.*limit of 600/);
  await expect(limited(-2)).rejects.toThrow(/400.*or -1/);
  await limited(1400, { locations: at('West US', 'East US') });
  expect((await tenant.read()).locations).toHaveLength(2);
  await limited(700, { locations });
  expect((await tenant.read()).capacity).toEqual({ totalThroughputLimit: 700 });
  await limited(-1);
  expect((await create('/dbs/d/colls', 'e')).status).toBe(201);
});
