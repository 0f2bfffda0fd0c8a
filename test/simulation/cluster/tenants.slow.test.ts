import { expect } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { AssertionError } from '../../../src/base/index.ts';
import { killCoordinator, locations, provide, story } from './service-kit.ts';
import { DOCS, KEY, NODES, type SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedObjects } from './simulated-objects.ts';

const keyed = (id: string) => ({
  'x-ms-documentdb-partitionkey': `["${id}"]`,
  'x-ms-documentdb-is-upsert': 'true',
});
const nodeIn = (cluster, letter: string) => [...cluster.running.keys()].find((name) => name[0] === letter);

/** Creates an account with one write region and the container of `DOCS`. */
async function createTenant(cluster: SimulatedCluster, name: string, ...letters: string[]) {
  const id = accountResourceId(name);
  expect(
    (await provide(cluster, 'PUT', id, { properties: { locations: locations(...letters) } })).status,
  ).toBe(200);
  await provide(cluster, 'PUT', `${id}/sqlDatabases/d`, { properties: { resource: { id: 'd' } } });
  const properties = {
    resource: { id: 'c', partitionKey: { paths: ['/id'] } },
    options: { throughput: 400 },
  };
  expect((await provide(cluster, 'PUT', `${id}/sqlDatabases/d/containers/c`, { properties })).status).toBe(
    200,
  );
  const how = { tenant: name, key: (await provide(cluster, 'POST', `${id}/listKeys`)).body.primaryMasterKey };
  const ask = async (letter, method, path, body, item, more) =>
    (await cluster.request(nodeIn(cluster, letter), method, path, body, keyed(item), { ...how, ...more }))
      .status;
  return {
    id,
    key: how.key,
    instanceId: (await provide(cluster, 'GET', id)).body.properties.instanceId,
    write: (letter: string, item = 'a') => ask(letter, 'POST', DOCS, { id: item }, item, {}),
    read: (letter: string, item = 'a', more = {}) =>
      ask(letter, 'GET', `${DOCS}/${item}`, undefined, item, more),
  };
}

const streamsOf = (cluster, letter: string, { instanceId }) =>
  [...cluster.logs[letter].streams].filter(([name]) => name.includes(instanceId)).map(([, stream]) => stream);
const succeeds = (cluster, work) => cluster.until(async () => [200, 201].includes(await work()));

story(
  'a tenant has its own keys, data and regions, and outlives coordinators',
  { shards: 2 },
  async (cluster) => {
    const shop = await createTenant(cluster, 'shop', 'A', 'B');
    expect(await shop.write('A')).toBe(201);
    await succeeds(cluster, () => shop.read('B'));
    expect([await shop.read('A', 'a', { key: KEY }), await shop.read('C'), await shop.write('B')]).toEqual([
      401, 403, 403,
    ]);
    expect((await cluster.client('A1').read('a')).status).toBe(404);
    expect((await cluster.request('A1', 'GET', '/dbs', undefined, {}, { key: shop.key })).status).toBe(401);
    expect(['A', 'B', 'C'].map((letter) => streamsOf(cluster, letter, shop).length)).toEqual([2, 2, 0]);
    expect((await provide(cluster, 'GET', shop.id)).body.properties.documentEndpoint).toBe('http://a:1/');
    const rule = { conditions: [{ metric: 'RegionUp', operator: 'LessThan', threshold: 1 }] };
    expect((await provide(cluster, 'PUT', `${shop.id}/management/alerts/down`, rule)).status).toBe(200);

    const node = await killCoordinator(cluster);
    // Longer than the write lease.
    await cluster.sleep(15_000);
    expect(await shop.write('A', 'b')).toBe(201);
    expect((await provide(cluster, 'GET', `${shop.id}/management/alerts/down`)).status).toBe(200);
    expect((await cluster.manage(node, 'GET', '/alerts/down')).status).toBe(404);
    await provide(cluster, 'PATCH', shop.id, { properties: { locations: locations('C', 'A') } });
    expect([await shop.read('C', 'b'), await shop.write('C', 'c'), await shop.write('A')]).toEqual([
      200, 201, 403,
    ]);
  },
);

story("a deleted tenant's items leave every log, also through a node that was down", {}, async (cluster) => {
  const shop = await createTenant(cluster, 'shop', 'A', 'B');
  expect(await shop.write('A')).toBe(201);
  await succeeds(cluster, () => shop.read('B'));
  const late = ['A', 'B'].find((letter) => letter !== cluster.coordinator[0]);
  for (const name of [`${late}1`, `${late}2`]) cluster.crash(name);
  await provide(cluster, 'DELETE', shop.id);
  const left = (letter: string) =>
    streamsOf(cluster, letter, shop).flatMap(({ batches, blobs }) => [...batches, ...blobs]);
  expect(left(late)).not.toEqual([]);
  for (const name of [`${late}1`, `${late}2`]) await cluster.start(name);
  const hasStore = ({ stores }) => [...stores.keys()].some((path) => path.includes(shop.instanceId));
  await cluster.until(
    () => left('A').length + left('B').length === 0 && ![...cluster.running.values()].some(hasStore),
  );
  const again = await createTenant(cluster, 'shop', 'A');
  expect([await again.read('A'), await again.read('A', 'a', { key: shop.key })]).toEqual([404, 401]);
});

story("a deleted tenant's objects leave the store, also after an outage", {}, async (cluster) => {
  const store = new SimulatedObjects(cluster.runtime, cluster.random.split('objects'));
  cluster.objects = store;
  for (const name of ['A1', 'A2']) cluster.crash(name);
  for (const name of ['A1', 'A2']) await cluster.start(name);
  await cluster.sleep(10_000);
  const shop = await createTenant(cluster, 'shop', 'A');
  const left = () => [...store.objects.keys()].filter((key) => key.includes(shop.instanceId));
  await cluster.until(() => shop.write('A', `${cluster.runtime.elapsedMs}`).then(() => left().length > 1));
  store.state = 'refusing';
  await provide(cluster, 'DELETE', shop.id);
  await cluster.sleep(5_000);
  store.state = 'up';
  expect(await cluster.until(() => left().length === 0)).toBeLessThan(store.limits.collectAfterMs);
});

story("one tenant's overload and broken invariant stop no other account", { shards: 2 }, async (cluster) => {
  Object.assign(cluster.settings, { rateLimit: true });
  const [loud, calm] = [await createTenant(cluster, 'loud', 'A'), await createTenant(cluster, 'calm', 'A')];
  const others = async () => [
    await calm.write('A', `${cluster.runtime.elapsedMs}`),
    await cluster.client('A1').upsert({ id: `${cluster.runtime.elapsedMs}` }),
  ];
  const flood = Promise.all(
    Array.from({ length: 400 }, (_, n) => cluster.sleep(n).then(() => loud.write('A', `${n}`))),
  );
  await cluster.sleep(300);
  expect(await others()).toEqual([201, 201]);
  expect(await flood).toContain(429);

  // Every leader of the tenant finds a broken invariant, also after a restart.
  let isBroken = true;
  const bug = (home) => ({
    ...home,
    poll: (...given) => (isBroken ? Promise.reject(new AssertionError('planted')) : home.poll(...given)),
  });
  cluster.tamper = (home, stream) => (stream.includes(loud.instanceId) ? bug(home) : home);
  for (const name of ['A1', 'A2']) {
    cluster.crash(name);
    await cluster.start(name);
  }
  await cluster.until(async () =>
    (await cluster.sleep(3_000).then(others)).every((status) => status === 201),
  );
  for (let round = 0; round < 5; round++) {
    await cluster.sleep(4_000);
    expect([await loud.read('A', '0'), ...(await others())]).toEqual([503, 201, 201]);
  }
  expect(cluster.lines.join('\n')).toMatch(/account loud: its shards on this node stop: .*planted/);
  isBroken = false;
  await succeeds(cluster, () => loud.read('A', '0'));
});

story("a tenant's failing stores and hanging logs stop no other account", { shards: 2 }, async (cluster) => {
  const [sick, calm] = [await createTenant(cluster, 'sick', 'A'), await createTenant(cluster, 'calm', 'A')];
  const expectOthersToWork = async () => {
    await cluster.sleep(500);
    const id = `${cluster.runtime.elapsedMs}`;
    expect([await calm.write('A', id), await cluster.client('A1').upsert({ id })]).toEqual([201, 201]);
  };
  expect(await sick.write('A')).toBe(201);
  const stores = ['A1', 'A2'].flatMap((name) => [...cluster.running.get(name).stores]);
  for (let round = 0; round < 10; round++) {
    for (const [path, store] of stores)
      if (path.includes(sick.instanceId))
        store.disk.failNext({ operation: 'rename', code: 'planted', path: /\.run/ });
    void sick.write('A', `sick ${round}`);
    await expectOthersToWork();
  }
  expect(cluster.lines.join('\n')).toMatch(/account sick: .*planted/);
  for (const [, store] of stores) store.disk.mend();
  await succeeds(cluster, () => sick.read('A'));

  cluster.logs.A.hangs = (stream) => stream.includes(sick.instanceId);
  const waiting = Array.from({ length: 50 }, (_, n) => sick.write('A', `${n}`));
  for (let round = 0; round < 30; round++) await expectOthersToWork();
  expect(await Promise.all(waiting)).not.toContain(201);
  cluster.logs.A.hangs = () => false;
  await succeeds(cluster, () => sick.write('A'));
});

story("a tenant's faults are its own", { management: { allowFaults: true } }, async (cluster) => {
  const shop = await createTenant(cluster, 'shop', 'A', 'B');
  expect(
    (await provide(cluster, 'POST', `${shop.id}/management/faults/kill`, { region: 'West US' })).status,
  ).toBe(200);
  expect([await shop.write('A'), await cluster.client('A1').upsert({ id: 'a' })]).toEqual([503, 201]);
  await provide(cluster, 'POST', `${shop.id}/offlineRegion`, { region: 'West US' });
  await succeeds(cluster, () => shop.write('B'));
});

story('tenants restart without the directory, and return with a restored one', {}, async (cluster) => {
  const shop = await createTenant(cluster, 'shop', 'A');
  expect(await shop.write('A')).toBe(201);
  await cluster.sleep(2_000);
  cluster.directory.isDown = true;
  for (const name of NODES) cluster.crash(name);
  for (const name of NODES) await cluster.start(name, name === 'B1' ? { seed: (copy) => copy } : {});
  await cluster.sleep(1_000);
  await succeeds(cluster, () => shop.read('A'));
  cluster.directory.streams.clear();
  cluster.directory.isDown = false;
  await succeeds(cluster, () => shop.write('A', 'b'));
  await cluster.until(
    async () => (await provide(cluster, 'GET', shop.id)).body?.properties?.provisioningState === 'Succeeded',
  );
});

story(
  'a tenant gains the shards of the default account, also when the coordinator dies',
  { logGroups: ['b'] },
  async (cluster) => {
    const shop = await createTenant(cluster, 'shop', 'A', 'B');
    expect(await shop.write('A')).toBe(201);
    const refused = await provide(cluster, 'POST', `${shop.id}/management/shards/add`, { count: 1 });
    expect(refused.body.message).toContain('add them there');
    void cluster.manage('A1', 'POST', '/shards/add', { count: 2 });
    while (!cluster.running.get('A1').node.account.shards) await cluster.sleep(1);
    await killCoordinator(cluster);
    const inGroup = ({ instanceId }) => streamsOf({ logs: cluster.groups.b }, 'B', { instanceId });
    await cluster.until(() => streamsOf(cluster, 'B', shop).length === 2 && inGroup(shop).length === 1);
    await succeeds(cluster, () => shop.write('A', 'b'));
    await succeeds(cluster, () => shop.read('B'));
    const later = await createTenant(cluster, 'later', 'B');
    expect([streamsOf(cluster, 'B', later).length, inGroup(later).length]).toEqual([2, 1]);
    await provide(cluster, 'DELETE', later.id);
    await cluster.until(() => inGroup(later)[0].batches.length === 0);
  },
);

story('a tenant loses the shards that the default account loses', { shards: 2 }, async (cluster) => {
  const shop = await createTenant(cluster, 'shop', 'A', 'B');
  expect(await shop.write('A')).toBe(201);
  const manage = (method, route, body) => provide(cluster, method, `${shop.id}/management/${route}`, body);
  expect((await manage('POST', 'move', { container: 'c', shard: 1 })).body.isDone).toBe(true);
  expect((await manage('POST', 'shards/remove', { count: 1 })).status).toBe(400);
  expect((await cluster.manage('A1', 'POST', '/shards/remove', { count: 1 })).body.isDone).toBe(true);
  expect((await manage('GET', 'shards')).body).toMatchObject([{ containers: ['d/c'] }]);
  expect([await shop.read('B'), await shop.write('A', 'b')]).toEqual([200, 201]);
});
