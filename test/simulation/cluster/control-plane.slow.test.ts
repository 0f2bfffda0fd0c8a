import { expect } from 'vitest';
import { signBackupRequest } from '../../../src/api/management/index.ts';
import { accountResourceId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import { PERFECT_LINK } from '../environment/simulated-network.ts';
import { ACCOUNT, killCoordinator, locations, NAMES, provide, story } from './service-kit.ts';
import { KEY, NODES } from './simulated-cluster.ts';

const LOCAL = { peer: '127.0.0.1' };
const signedIn = (key: string) => ({ ...LOCAL, headers: { authorization: `Bearer ${key}` } });
const statusesAt = (cluster, how) =>
  Promise.all(
    NODES.map(async (node) => (await cluster.request(node, 'GET', '/dbs', undefined, {}, how)).status),
  );
const everywhere = (status: number) => NODES.map(() => status);

story(
  'a regenerated key and an IP rule hold at every node when the provider answers',
  { shards: 2 },
  async (cluster) => {
    const { primaryMasterKey: key } = (
      await provide(cluster, 'POST', `${ACCOUNT}/regenerateKey`, { keyKind: 'primary' })
    ).body;
    expect(await statusesAt(cluster, { key: KEY })).toEqual(everywhere(401));
    expect(await statusesAt(cluster, { key })).toEqual(everywhere(200));
    await provide(cluster, 'PATCH', ACCOUNT, {
      properties: { ipRules: [{ ipAddressOrRange: '192.0.2.0/24' }] },
    });
    expect(await statusesAt(cluster, { key, peer: '192.0.2.7' })).toEqual(everywhere(200));
    expect(await statusesAt(cluster, { key, peer: '198.51.100.7' })).toEqual(everywhere(403));

    // admin.json still has the first key.
    const body = { kind: 'list', id: 'x', tails: {}, revision: -1, clusterVersion: 4 };
    const headers = {
      authorization: signBackupRequest(KEY, JSON.stringify(body), cluster.running.get('B1').machine.nowMs()),
    };
    expect((await cluster.manage('B1', 'POST', '/backup', body, { headers })).status).toBe(200);
    expect((await cluster.manage('B1', 'POST', '/backup', body, { headers, ...LOCAL })).status).toBe(401);
  },
);

story(
  'the provider manages throughput, graphs, roles, regions and geo-fences',
  { shards: 2 },
  async (cluster) => {
    expect((await cluster.manage('B2', 'GET', '/apis')).body.resourceId).toBe(ACCOUNT);
    expect((await provide(cluster, 'GET', ACCOUNT)).body.properties.documentEndpoint).toBe('http://a/');
    const throughput = `${ACCOUNT}/sqlDatabases/d/containers/c/throughputSettings/default`;
    await provide(cluster, 'PUT', throughput, { properties: { resource: { throughput: 13_000 } } });
    expect((await provide(cluster, 'GET', throughput)).body.properties.resource.throughput).toBe(13_000);
    await provide(cluster, 'PUT', `${ACCOUNT}/gremlinDatabases/g`, { properties: { resource: { id: 'g' } } });
    const resource = { id: 'people', partitionKey: { paths: ['/pk'] } };
    await provide(cluster, 'PUT', `${ACCOUNT}/gremlinDatabases/g/graphs/people`, {
      properties: { resource },
    });
    expect((await cluster.manage('C1', 'GET', '/overview')).body.containers).toContainEqual(
      expect.objectContaining({ container: 'people', api: 'gremlin' }),
    );
    const roleDefinitionId = `${ACCOUNT}/sqlRoleDefinitions/00000000-0000-0000-0000-000000000001`;
    await provide(cluster, 'PUT', `${ACCOUNT}/sqlRoleAssignments/11111111-0000-0000-0000-000000000001`, {
      properties: { roleDefinitionId, principalId: 'app', scope: ACCOUNT },
    });
    expect(cluster.running.get('C2').node.account.security.assignments).toMatchObject([
      { principalId: 'app' },
    ]);

    const move = (...letters: string[]) =>
      provide(cluster, 'PATCH', ACCOUNT, { properties: { locations: locations(...letters) } });
    expect((await move('A', 'B', 'C', 'D')).body.error.message).toContain("no node in 'East US'");
    await move('A', 'B');
    await cluster.client('A1').upsert({ id: 'early' });
    const fence = `/subscriptions/${SUBSCRIPTION_ID}/providers/Microsoft.Authorization/policyAssignments/west`;
    const parameters = { listOfAllowedLocations: { value: [NAMES.A, NAMES.B] } };
    await provide(cluster, 'PUT', fence, {
      properties: { policyDefinitionId: 'e56962a6-4747-49cd-b67b-bf8b01975c4c', parameters },
    });
    await killCoordinator(cluster);
    expect((await move('A', 'B', 'C')).body.error.code).toBe('RequestDisallowedByPolicy');
    await provide(cluster, 'DELETE', fence);
    await move('A', 'B', 'C');
    const node = ['C1', 'C2'].find((name) => cluster.running.has(name));
    await cluster.until(async () => (await cluster.client(node).read('early')).status === 200);
  },
);

story('the provider changes the write mode and fails over', { shards: 2 }, async (cluster) => {
  const writes = () =>
    Promise.all(
      ['A1', 'B1'].map((node) => cluster.client(node).upsert({ id: `${node}-${cluster.runtime.elapsedMs}` })),
    );
  const allowSeveral = (isOn: boolean) =>
    provide(cluster, 'PATCH', ACCOUNT, { properties: { enableMultipleWriteLocations: isOn } });
  await cluster.until(() => cluster.isSettled());
  await allowSeveral(false);
  expect(await writes()).toEqual([201, 403]);
  await provide(cluster, 'POST', `${ACCOUNT}/failoverPriorityChange`, {
    failoverPolicies: locations('B', 'A', 'C'),
  });
  await cluster.until(async () => `${await writes()}` === '403,201');
  await allowSeveral(true);
  await cluster.until(async () => `${await writes()}` === '201,201');
});

story(
  'the audit log, the SLA history and alert rules survive coordinators and their disks',
  {},
  async (cluster) => {
    const rule = { conditions: [{ metric: 'RegionUp', operator: 'LessThan', threshold: 1 }] };
    expect((await cluster.manage('A1', 'PUT', '/alerts/down', rule, signedIn(KEY))).status).toBe(200);
    await cluster.sleep(15_000);
    for (let count = 0; count < 20; count++) await cluster.client('B1').upsert({ id: `${count}` });
    await cluster.sleep(75_000);
    const requests = async (node: string) =>
      JSON.stringify((await cluster.manage(node, 'GET', '/slas')).body).match(/"requests":\d+/)[0];
    const before = await requests('A1');
    expect(Number(before.split(':')[1])).toBeGreaterThanOrEqual(20);
    await killCoordinator(cluster);
    const node = await killCoordinator(cluster);
    expect(await requests(node)).toBe(before);
    expect((await cluster.manage(node, 'GET', '/alerts/down')).body).toMatchObject({ name: 'down' });
    await cluster.manage(node, 'DELETE', '/alerts/down');
    expect((await cluster.manage(node, 'GET', '/audit')).body.value).toMatchObject([
      { caller: 'admin.json', method: 'DELETE', path: '/alerts/down' },
      { caller: 'primary key', method: 'PUT', address: LOCAL.peer },
    ]);
  },
);

story(
  'with sign-in required, every node asks loopback callers too',
  { management: { requireSignIn: true } },
  async (cluster) => {
    const status = async (node, path, how) =>
      (await cluster.manage(node, 'GET', path, undefined, how)).status;
    for (const node of NODES) {
      expect(await status(node, '/healthz', LOCAL)).toBe(200);
      for (const path of ['/account', '/cluster']) {
        const callers = [LOCAL, signedIn(btoa('wrong')), signedIn(KEY), {}];
        expect(await Promise.all(callers.map((how) => status(node, path, how)))).toEqual([
          401, 401, 200, 200,
        ]);
      }
    }
    cluster.directory.isDown = true;
    await cluster.sleep(10_000);
    expect([await status('A1', '/cluster', LOCAL), await status('A1', '/cluster', signedIn(KEY))]).toEqual([
      401, 200,
    ]);
  },
);

story('otherwise loopback callers operate the cluster, but get no keys', {}, async (cluster) => {
  expect((await cluster.manage('A1', 'PATCH', '/account', { rateLimit: false }, LOCAL)).status).toBe(200);
  const keys = `${ACCOUNT}/listKeys?api-version=2025-10-15`;
  expect((await cluster.manage('A1', 'POST', keys, undefined, LOCAL)).status).toBe(401);
  for (const path of ['/account', '/cluster'])
    expect((await cluster.manage('A1', 'GET', path, undefined, { peer: '192.0.2.7' })).status).toBe(401);
});

story(
  'a permission holds at every node once it is created, and at none once it is deleted',
  { shards: 2 },
  async (cluster) => {
    await cluster.until(() => cluster.isSettled());
    // The far node's copy of the account lags.
    const far = NODES.find((node) => node !== cluster.coordinator && node[0] === 'C');
    cluster.network.setLink(cluster.coordinator, far, { ...PERFECT_LINK, delayMs: 300 });
    const near = cluster.coordinator;
    await cluster.request(near, 'POST', '/dbs/d/users', { id: 'u' });
    const permission = { id: 'p', permissionMode: 'read', resource: 'dbs/d/colls/c' };
    const { body } = await cluster.request(near, 'POST', '/dbs/d/users/u/permissions', permission);
    const headers = { authorization: encodeURIComponent(body._token) };
    const status = async () =>
      (await cluster.request(far, 'GET', '/dbs/d/colls/c', undefined, headers)).status;
    expect(await status()).toBe(200);
    await cluster.request(near, 'DELETE', '/dbs/d/users/u/permissions/p');
    expect(await status()).toBe(403);
  },
);

story('a client that comes over TLS is sent on over TLS', {}, async (cluster) => {
  const id = accountResourceId('shop');
  await provide(cluster, 'PUT', id, { properties: { locations: locations('A') } });
  const key = (await provide(cluster, 'POST', `${id}/listKeys`)).body.primaryMasterKey;
  const endpointFor = async (secure: boolean) =>
    (await cluster.request('A1', 'GET', '/', undefined, {}, { tenant: 'shop', key, secure })).body
      .writableLocations[0].databaseAccountEndpoint;
  expect([await endpointFor(false), await endpointFor(true)]).toEqual(['http://A:1/', 'https://A:1/']);
});
