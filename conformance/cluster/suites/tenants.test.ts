/** What the simulator cannot show about tenants: work that takes real CPU time, and the import of real files. */
import { readdirSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { accountIn, connectionOf, managementClient, provide } from '../../harness/provider.ts';
import { connect, KEY, SDKS } from '../../harness/sdks.ts';
import { runCommand, ServerProcess } from '../../harness/server-process.ts';

const [{ sdk }] = SDKS;
const SHOP = '/resourceGroups/orrery/providers/Microsoft.DocumentDB/databaseAccounts/shop';
const NUMBERS = Array.from({ length: 300 }, (_, n) => n);

async function createTenant(server: ServerProcess, name: string, ...regions: string[]) {
  const arm = managementClient(server);
  await arm.databaseAccounts.beginCreateOrUpdateAndWait('orrery', name, accountIn(...regions));
  return connectionOf(arm, name);
}

/** A container with a range in each shard. */
async function createContainer(connection) {
  const { database } = await connect(sdk, connection).databases.create({ id: 'd' });
  return (await database.containers.create({ id: 'c', partitionKey: '/id', throughput: 12_000 })).container;
}

test("one tenant's endless scripts and queries stop no other account", async () => {
  const server = await ServerProcess.start({ flags: ['--regions=West US'] });
  onTestFinished(() => server.kill());
  const loud = await createContainer(await createTenant(server, 'loud', 'West US'));
  const others = [
    await createContainer(await createTenant(server, 'calm', 'West US')),
    await createContainer({ endpoint: server.endpoint, key: KEY }),
  ];
  const ids = [...'abcdef'];
  const work = async ({ items, scripts }, id: string) => {
    await items.upsert({ id });
    const found = await items.query(`SELECT VALUE c.id FROM c WHERE c.id = '${id}'`).fetchAll();
    return [found.resources, (await scripts.storedProcedure('one').execute(id)).resource];
  };
  for (const container of others) {
    const body = 'function () { getContext().getResponse().setBody(1); }';
    await container.scripts.storedProcedures.create({ id: 'one', body });
    for (const id of ids) await expect.poll(() => work(container, id)).toEqual([[id], 1]);
  }
  await loud.scripts.storedProcedures.create({ id: 'loop', body: 'function () { for (;;); }' });
  await loud.items.create({ id: 'a', n: NUMBERS });
  const join =
    'SELECT VALUE SUM(w * x + y * z) FROM c JOIN w IN c.n JOIN x IN c.n JOIN y IN c.n JOIN z IN c.n';

  // A node runs four scripts of an account at a time. Each request starts again when the server ends it.
  const stop = new AbortController();
  const options = { abortSignal: stop.signal, partitionKey: 'a' };
  const ended = { script: [], query: [] };
  const repeat = async (kind: string, request: () => Promise<unknown>) => {
    while (!stop.signal.aborted)
      ended[kind].push(
        await request().then(
          () => 200,
          (error) => error.code,
        ),
      );
  };
  const load = [
    ...Array.from({ length: 5 }, () =>
      repeat('script', () => loud.scripts.storedProcedure('loop').execute('a', [], options)),
    ),
    ...Array.from({ length: 2 }, () => repeat('query', () => loud.items.query(join, options).fetchAll())),
  ];
  onTestFinished(async () => {
    stop.abort();
    await Promise.all(load);
  });
  await expect.poll(() => ended.script).toContain(408);

  // Work that had to wait for the loud tenant would see one of its requests end first.
  const endedCount = () => ended.script.length + ended.query.length;
  const workAndCount = async (container, id: string) => {
    const before = endedCount();
    return [...(await work(container, id)), endedCount() - before];
  };
  for (const container of others)
    for (const id of ids) await expect.poll(() => workAndCount(container, id)).toEqual([[id], 1, 0]);
  expect([...ended.script, ...ended.query]).not.toContain(200);
});

test("an import keeps a server's tenants with their items, keys, tags and alerts, and its audit log", async () => {
  const old = await ServerProcess.startAlone({ flags: ['--regions=West US'] });
  const before = await createTenant(old, 'shop', 'East US', 'West US');
  await (await createContainer(before)).items.create({ id: 'kept' });
  await managementClient(old).databaseAccounts.beginUpdateAndWait('orrery', 'shop', { tags: { a: 'b' } });
  const rule = { conditions: [{ metric: 'RegionUp', operator: 'LessThan', threshold: 1 }] };
  await provide(old, 'PUT', `${SHOP}/management/alerts/down`, rule);
  await old.stop();

  const refused = await runCommand([
    ...['cluster', 'init', `${old.data}-new`, `--from=${old.data}`, '--log=file'],
    ...[`--directory=${process.env.TEST_CLUSTER_DIRECTORY}`, '--region=West US=http://127.0.0.1:1'],
  ]);
  expect(refused.stderr).toContain("the account shop: the imported region 'East US' needs a --region");
  expect(() => readdirSync(`${old.data}-new`)).toThrow('ENOENT');

  const server = await ServerProcess.start({ data: old.data, spareRegions: ['East US'] });
  onTestFinished(() => server.dispose());
  const arm = managementClient(server);
  const { tags, readLocations } = await arm.databaseAccounts.get('orrery', 'shop');
  expect([tags, (await connectionOf(arm, 'shop')).key]).toEqual([{ a: 'b' }, before.key]);
  const [east, west] = await Promise.all(
    [0, 1].map(async (at) => {
      const endpointOf = async () =>
        (await arm.databaseAccounts.get('orrery', 'shop')).readLocations[at]?.documentEndpoint;
      await expect.poll(endpointOf).toBeTruthy();
      return connect(sdk, { endpoint: await endpointOf(), key: before.key, isPinned: true })
        .database('d')
        .container('c');
    }),
  );
  expect(readLocations).toHaveLength(2);
  await expect.poll(() => east.items.upsert({ id: 'new' })).toBeDefined();
  const idsInWest = async () =>
    (await west.items.query('SELECT VALUE c.id FROM c ORDER BY c.id').fetchAll()).resources;
  await expect.poll(idsInWest).toEqual(['kept', 'new']);
  expect(await provide(server, 'GET', `${SHOP}/management/alerts/down`)).toMatchObject({ name: 'down' });
  const audit = await (await fetch(`${server.management}/audit`)).json();
  expect(audit.value).toContainEqual(expect.objectContaining({ body: { tags: { a: 'b' } } }));
});
