/** One container or database of each API goes from an encrypted backup into the running account. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { TableClient } from '@azure/data-tables';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { FaultClient } from '../harness/fault-client.ts';
import * as graphs from '../harness/gremlin.mjs';
import { mongoClients } from '../harness/mongo.ts';
import { managementClient } from '../harness/provider.ts';
import { connect, KEY, SDKS } from '../harness/sdks.ts';
import { launch, makeDataFolder, runCommand, ServerProcess } from '../harness/server-process.ts';

const openMongo = mongoClients();
const openCassandra = cassandraClients();
const eventually = (check) => vi.waitFor(check, { timeout: 20_000, interval: 100 });

test('the list of drops warns of a container that no backup has copied', async () => {
  const server = await ServerProcess.start({ flags: ['--regions=A'] });
  onTestFinished(() => server.dispose());
  const folder = await makeDataFolder();
  const { database } = await connect(SDKS[0].sdk, server).databases.create({ id: 'shop' });
  const ids = ['missed', 'copied'];
  for (const id of ids) await database.containers.create({ id, partitionKey: '/id' });
  for (const id of ids) {
    await database.container(id).delete();
    await runCommand(['backup', '--to', folder, '--management', server.management]);
  }
  const { stdout, stderr } = await runCommand(['restore', '--list', '--from', folder]);
  expect(stdout).toContain('shop/copied');
  expect(stderr).toContain('shop/missed cannot be restored');
  expect(stderr).not.toContain('shop/copied');
});

test('a restore names the time of its data, and an earlier copy if the last container has none', async () => {
  const server = await ServerProcess.start({ flags: ['--regions=A'] });
  onTestFinished(() => server.dispose());
  const folder = await makeDataFolder();
  const run = (...argv) => runCommand([...argv, '--management', server.management]);
  const restore = (...argv) => run('restore', 'shop/orders', '--from', folder, ...argv);
  const { database } = await connect(SDKS[0].sdk, server).databases.create({ id: 'shop' });
  const { container } = await database.containers.create({ id: 'orders', partitionKey: '/id' });
  await container.items.create({ id: '1' });
  await run('backup', '--to', folder);
  await container.delete();
  await run('backup', '--to', folder);
  const first = await restore();
  const [, copiedAt] = /is restored as of (\S+Z)/.exec(first.stderr);
  expect(first).toMatchObject({ code: 1, stdout: expect.stringContaining(`1 item(s) as of ${copiedAt}`) });

  await container.delete();
  await run('backup', '--to', folder);
  const refused = await restore();
  expect(refused.code).toBe(1);
  expect(refused.stderr).toMatch(/deleted before a backup copied it; .* --at \S+Z/);
  const again = await restore('--at', /--at (\S+Z)/.exec(refused.stderr)[1]);
  expect(again.stdout).toContain(`1 item(s) as of ${copiedAt}`);
});

test.each(['multi', 'single'])(
  'behind a cut, backup, restore, export and copy exit with 1: %s',
  async (write) => {
    const server = await ServerProcess.start({ flags: ['--regions=A,B', `--write=${write}`] });
    onTestFinished(() => server.dispose());
    const folder = await makeDataFolder();
    const run = (...argv) => runCommand([...argv, '--management', server.management]);
    const backUp = (...argv) => run('backup', `--to=${folder}/b`, ...argv);
    const covered = async () =>
      (await (await fetch(`${server.management}/backups`)).json()).backup.coveredUntil;
    const writer = server.regions[write === 'multi' ? 1 : 0];
    const client = connect(SDKS[0].sdk, { endpoint: writer.endpoint, isPinned: true });
    const { database } = await client.databases.create({ id: 'shop' });
    const { container } = await database.containers.create({ id: 'orders', partitionKey: '/id' });
    expect((await backUp()).code).toBe(0);
    const before = await covered();
    const faults = new FaultClient(server.management);
    await faults.add({ kind: 'isolate', region: writer.name });
    await container.items.create({ id: '1' });
    if (write === 'single') {
      await faults.kill('A');
      expect((await run('regions', 'offline', 'A')).code).toBe(0);
    }
    const gap = expect.stringContaining(`may lack the last writes of ${writer.name}`);
    expect(await backUp()).toMatchObject({ code: 1, stderr: gap });
    expect(await covered()).toBe(before);
    const target = await ServerProcess.start({ flags: ['--regions=A'] });
    onTestFinished(() => target.dispose());
    const [from, to] = [server, target].map(
      ({ endpoint }) => `AccountEndpoint=${endpoint};AccountKey=${KEY}`,
    );
    const transfers = (...argv) =>
      Promise.all([
        runCommand(['export', 'shop/orders', `--endpoint=${server.endpoint}`, ...argv]),
        runCommand(['copy', `--from=${from}`, `--to=${to}`, `--state=${folder}/${Date.now()}.json`, ...argv]),
      ]);
    expect(await transfers()).toMatchObject(Array(2).fill({ code: 1, stderr: gap }));
    const restore = (name, ...argv) =>
      runCommand(['restore', `--from=${folder}/b`, `--data=${folder}/${name}`, ...argv]);
    expect(await restore('one')).toMatchObject({
      code: 1,
      stdout: expect.stringContaining('restored 1'),
      stderr: gap,
    });
    expect(await restore('two', '--allow-partial')).toMatchObject({ code: 0, stderr: gap });
    if (write === 'single') return expect((await backUp('--allow-partial')).code).toBe(0);
    await faults.quiesce();
    expect(await backUp()).toMatchObject({ code: 0 });
    expect(await transfers()).toMatchObject([{ code: 0, stdout: '{"id":"1"}' }, { code: 0 }]);
    expect(await run('restore', 'shop/orders', '--as=all', `--from=${folder}/b`)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('1 item(s)'),
    });
  },
);

describe.concurrent('in two regions with two workers each', () => {
  let server: ServerProcess;
  let backup: ReturnType<typeof launch>;
  let source: string[];
  const get = async (path) => (await fetch(server.management + path)).json();
  const sql = () => connect(SDKS[0].sdk, server);
  const tryRestore = (...argv) =>
    runCommand(['restore', ...argv, ...source, '--management', server.management]);
  async function restore(...argv) {
    const run = await tryRestore(...argv);
    expect(run.code, run.stderr).toBe(0);
  }

  beforeAll(async () => {
    server = await ServerProcess.start({ flags: ['--regions=A,B', '--workers=2'] });
    const folder = await makeDataFolder();
    writeFileSync(`${folder}/key`, randomBytes(32).toString('base64'));
    const key = `--encryption-key-file=${folder}/key`;
    source = [`--from=${folder}/backup`, key];
    backup = launch([
      'backup',
      `--to=${folder}/backup`,
      key,
      '--continuous',
      '--management',
      server.management,
    ]);
    await eventually(async () => expect((await get('/backups')).takesRestores).toBe(true));
  });
  afterAll(async () => {
    backup?.child.kill();
    await backup?.exited;
    await server?.dispose();
  });

  test('a NoSQL container returns with its settings, scripts and items, beside the others', async () => {
    const { database } = await sql().databases.create({ id: 'shop' });
    const definition = {
      partitionKey: { paths: ['/pk'] },
      defaultTtl: 3600,
      uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/n'] }] },
    };
    const made = await database.containers.create({ id: 'orders', ...definition, throughput: 20_000 });
    const { container: other } = await database.containers.create({ id: 'other', ...definition });
    const orders = made.container;
    const body = 'function () { getContext().getResponse().setBody(7); }';
    await orders.scripts.storedProcedures.create({ id: 'seven', body });
    const items = Array.from({ length: 40 }, (_, n) => ({ id: `${n}`, pk: `p${n % 7}`, n }));
    await Promise.all(items.map((item) => orders.items.create(item)));
    const { resource: first } = await orders.item('0', 'p0').read();
    await eventually(async () =>
      expect(Date.parse((await get('/backups')).backup.coveredUntil) / 1000).toBeGreaterThan(first._ts + 1),
    );
    const at = new Date().toISOString();
    expect((await tryRestore('shop/orders')).stderr).toContain('shop/orders exists');
    await orders.item('0', 'p0').delete();
    await orders.delete();
    await other.items.create({ id: 'later', pk: 'p' });
    expect((await get('/backups')).drops).toContainEqual(
      expect.objectContaining({ database: 'shop', container: 'orders' }),
    );

    await restore('shop/orders');
    await restore('shop/orders', '--at', at, '--as', 'archive/before');
    const fresh = sql();
    const restored = fresh.database('shop').container('orders');
    const before = fresh.database('archive').container('before');
    const query = 'SELECT c.id, c.pk, c.n FROM c WHERE c.n >= 0 ORDER BY c.n';
    expect((await restored.items.query(query).fetchAll()).resources).toEqual(items.slice(1));
    expect((await before.items.query(query).fetchAll()).resources).toEqual(items);
    expect((await before.item('0', 'p0').read()).resource._ts).toBe(first._ts);
    expect((await restored.read()).resource).toMatchObject(definition);
    expect((await restored.readOffer()).resource.content.offerThroughput).toBe(20_000);
    expect((await restored.scripts.storedProcedure('seven').execute('p0')).resource).toBe(7);
    await expect(restored.items.create({ id: 'twin', pk: 'p1', n: 1 })).rejects.toMatchObject({ code: 409 });
    expect((await other.item('later', 'p').read()).statusCode).toBe(200);
    expect((await runCommand(['restore', '--list', ...source])).stdout).toContain('shop/orders');
    expect((await tryRestore('shop/none')).stderr).toContain('the backup has no container shop/none');
  });

  test('a NoSQL database returns with its users, their permissions and its secondary indexes', async () => {
    const { database, resource: made } = await sql().databases.create({ id: 'club' });
    const { container, resource } = await database.containers.create({ id: 'c', partitionKey: '/pk' });
    const materializedViewDefinition = { sourceCollectionId: 'c', definition: 'SELECT c.mail FROM c' };
    await database.containers.create({ id: 'by-mail', partitionKey: '/mail', materializedViewDefinition });
    await container.items.create({ id: 'a', pk: 'p', mail: 'm' });
    const grant = async (id, link) => {
      const { user } = await database.users.create({ id });
      return (await user.permissions.create({ id: 'read', permissionMode: 'Read', resource: link })).resource;
    };
    const old = await grant('ann', container.url);
    await grant('bob', `dbs/${made._rid}/colls/${resource._rid}`);
    await database.delete();
    await restore('club');
    await restore('club', '--as', 'club2');

    const readWith = (id, { _token }) => {
      const client = new SDKS[0].sdk.CosmosClient({
        endpoint: server.endpoint,
        tokenProvider: async () => _token,
      });
      return client
        .database(id)
        .container('c')
        .item('a', 'p')
        .read()
        .finally(() => client.dispose());
    };
    for (const id of ['club', 'club2']) {
      const restored = sql().database(id);
      for (const user of ['ann', 'bob']) {
        const { resource: permission } = await restored.user(user).permission('read').read();
        expect(permission.resource).toBe(`dbs/${id}/colls/c`);
        await eventually(async () => expect((await readWith(id, permission)).statusCode).toBe(200));
      }
      const rows = () => restored.container('by-mail').items.query('SELECT c._id, c.mail FROM c').fetchAll();
      await eventually(async () => expect((await rows()).resources).toEqual([{ _id: 'a', mail: 'm' }]));
    }
    await expect(readWith('club', old)).rejects.toMatchObject({ code: expect.toBeOneOf([401, 403]) });
  });

  test('a MongoDB database returns with its indexes and validators', async () => {
    const db = (await openMongo(server.apis.mongo)).db('crm');
    const people = await db.createCollection('people', { validator: { age: { $gte: 0 } } });
    await people.createIndex({ mail: 1 }, { unique: true });
    await people.insertMany([1, 2, 3].map((age) => ({ _id: age, age, mail: `m${age}` })));
    await db.collection('notes').insertOne({ _id: 1 });
    await db.dropDatabase();
    await restore('crm');
    expect(await people.find({ mail: 'm2' }).hint('mail_1').toArray()).toEqual([
      { _id: 2, age: 2, mail: 'm2' },
    ]);
    expect(await db.collection('notes').countDocuments()).toBe(1);
    await expect(people.insertOne({ age: 4, mail: 'm1' })).rejects.toMatchObject({ code: 11000 });
    await expect(people.insertOne({ age: -1, mail: 'm5' })).rejects.toMatchObject({ code: 121 });
  });

  test('a Cassandra table returns with its type, its index and the times of its cells', async () => {
    const client = openCassandra(server.apis.cassandra);
    for (const statement of [
      CREATE_KEYSPACE,
      'CREATE TYPE ks.place (city text)',
      'CREATE TABLE ks.t (k int, c int, v text, p frozen<place>, PRIMARY KEY (k, c))',
      'CREATE INDEX by_v ON ks.t (v)',
      "INSERT INTO ks.t (k, c, v, p) VALUES (1, 2, 'x', {city: 'Oslo'}) USING TIMESTAMP 77",
      'DROP TABLE ks.t',
      'DROP TYPE ks.place',
    ])
      await client.execute(statement);
    await restore('ks/t');
    await restore('ks/t', '--as', 'twin');
    for (const table of ['t', 'twin']) {
      const { rows } = await client.execute(
        `SELECT c, p.city AS city, writetime(v) AS w FROM ks.${table} WHERE v = 'x'`,
      );
      expect(rows.map(({ c, city, w }) => [c, city, Number(w)])).toEqual([[2, 'Oslo', 77]]);
    }
  });

  test('a graph and a table return', async () => {
    await graphs.createGraph(server.endpoint, 'g', '/pk');
    const client = graphs.connect(server.apis.gremlin, 'g');
    await graphs.submit(
      client,
      "g.addV('a').property('pk', 'p').as('a').addV('b').property('pk', 'q').addE('to').to('a')",
    );
    await client.close();
    await restore('graphs/g', '--as', 'h');
    const copy = graphs.connect(server.apis.gremlin, 'h');
    expect(await graphs.submit(copy, "g.V().hasLabel('a').in('to').label()")).toEqual(['b']);
    await copy.close();

    const table = TableClient.fromConnectionString(server.apis.table, 'things', {
      allowInsecureConnection: true,
    });
    await table.createTable();
    await table.createEntity({ partitionKey: 'p', rowKey: 'r', size: 3n });
    const { timestamp } = await table.getEntity('p', 'r');
    await table.deleteTable();
    await restore('TablesDB/things');
    expect(await table.getEntity('p', 'r')).toMatchObject({ size: 3n, timestamp });
  });

  test('the provider restores with createMode, through the running backup', async () => {
    const { database } = await sql().databases.create({ id: 'arm' });
    const { container } = await database.containers.create({ id: 'c', partitionKey: '/pk' });
    await container.items.create({ id: 'a', pk: 'p' });
    await database.delete();
    const [, , , , group, , , , account] = server.resourceId.split('/');
    const { sqlResources } = managementClient(server);
    const put = (id) =>
      sqlResources.beginCreateUpdateSqlDatabaseAndWait(
        ...[group, account, id],
        { resource: { id, createMode: 'Restore' } },
        { updateIntervalInMs: 100 },
      );
    await put('arm');
    expect((await sql().database('arm').container('c').item('a', 'p').read()).statusCode).toBe(200);
    await expect(put('never')).rejects.toThrow('the backup has no container in never');
  });

  test('the age of the backup is in the status and the metrics, and has an alert rule', async () => {
    expect((await runCommand(['status', '--management', server.management])).stdout).toMatch(/Backup/);
    await eventually(async () => {
      const text = await (await fetch(`${server.management}/metrics`)).text();
      expect(text).toMatch(/^orrery_backup_age_seconds\S* \d/m);
      expect(JSON.stringify(await get('/alerts'))).toContain('backup-overdue');
    });
  });
});
