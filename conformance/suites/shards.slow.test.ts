import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { TableClient } from '@azure/data-tables';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../test/kit/ports.mjs';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { IS_CLUSTER, oneMachine } from '../harness/deployment.ts';
import * as graphs from '../harness/gremlin.mjs';
import { codeOf, mongoClients } from '../harness/mongo.ts';
import { connect, KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { launch, makeDataFolder, runCommand, ServerProcess } from '../harness/server-process.ts';
import { checkSharedTotal } from '../harness/shared-throughput.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [{ sdk }] = SDKS;
const NUMBERS = [...Array(12).keys()];
const SLOW = { timeout: 120_000 };
const eventually = (work) => expect.poll(work, { timeout: 60_000, interval: 200 });
const spreadContainer = async (endpoint) =>
  makeContainer(await makeDatabase(connect(sdk, { endpoint })), { throughput: 12_000 });
const fill = (container, more = 0) =>
  Promise.all(NUMBERS.map((n) => container.items.upsert({ id: `${n}`, pk: `${n}`, n: n + more })));
const sorted = async (container) =>
  (await container.items.query('SELECT VALUE c.n FROM c ORDER BY c.n').fetchAll()).resources;

describe('--workers 2', SLOW, () => {
  const server = TestedServer.during({ flags: ['--regions=A,B', '--workers=2'] });
  const mongo = mongoClients();
  const cassandra = cassandraClients();
  /** Consecutive containers go to different shards. */
  const NAMES = ['first', 'second'];

  test('a logged batch of CQL commits in both shards', async () => {
    const cql = cassandra(server.apis.cassandra);
    await cql.execute("CREATE KEYSPACE logged WITH replication = {'class': 'SimpleStrategy'}");
    await cql.execute(
      'CREATE TABLE logged.t (k int PRIMARY KEY, l list<int>) WITH cosmosdb_provisioned_throughput=12000',
    );
    const append = (n) =>
      NUMBERS.map((k) => ({ query: 'UPDATE logged.t SET l = l + ? WHERE k = ?', params: [[n], k] }));
    await Promise.all([1, 2, 3].map((n) => cql.batch(append(n), { prepare: true })));
    const { rows } = await cql.execute('SELECT l FROM logged.t');
    expect(rows.map(({ l }) => l.toSorted())).toEqual(NUMBERS.map(() => [1, 2, 3]));
  });

  test('the other four APIs write to both shards', async () => {
    const client = mongo(server.apis.mongo);
    for (const collection of NAMES.map((name) => client.db(`shop-${name}`).collection(name))) {
      await collection.createIndex({ mail: 1 }, { unique: true });
      const documents = [1, 2].map((_id) => ({ _id, mail: 'a' }));
      expect(await codeOf(collection.insertMany(documents))).toBe(11000);
      await Promise.all([1, 2, 3].map((n) => collection.updateOne({ _id: 1 }, { $inc: { n } })));
      expect(await collection.find().toArray()).toEqual([{ _id: 1, mail: 'a', n: 6 }]);
    }
    const cql = cassandra(server.apis.cassandra);
    await cql.execute(CREATE_KEYSPACE);
    await cql.execute(
      'CREATE TABLE ks.hits (k int PRIMARY KEY, n counter) WITH cosmosdb_provisioned_throughput=12000',
    );
    for (const k of [...NUMBERS, ...NUMBERS])
      await cql.execute(`UPDATE ks.hits SET n = n + 1 WHERE k = ${k}`);
    expect((await cql.execute('SELECT n FROM ks.hits')).rows.map(({ n }) => Number(n))).toEqual(
      NUMBERS.map(() => 2),
    );
    for (const name of NAMES) {
      const table = TableClient.fromConnectionString(server.apis.table, name, {
        allowInsecureConnection: true,
      });
      await table.createTable();
      const { subResponses } = await table.submitTransaction([
        ['create', { partitionKey: 'p', rowKey: 'r' }],
      ]);
      expect((await table.getEntity('p', 'r')).etag).toBe(subResponses[0].etag);
    }
    for (const name of NAMES) {
      await graphs.createGraph(server.endpoint, name, '/pk');
      const client = graphs.connect(server.apis.gremlin, name, { mimeType: graphs.GRAPHSON_2 });
      await graphs.submit(client, "g.addV().property('pk', 'p').iterate(); g.V().property('n', 1)");
      expect(await graphs.submit(client, "g.V().values('n')").finally(() => client.close())).toEqual([1]);
    }
    const shards = await (await fetch(`${server.management}/shards`)).json();
    for (const { containers } of shards) expect(containers).toContain('ks/hits');
  });

  test('the server sorts, groups, exports and imports across shards', async () => {
    const [first, second] = [await spreadContainer(server.endpoint), await spreadContainer(server.endpoint)];
    const run = async (command, { database, id }, ...words) => {
      const result = await runCommand([
        command,
        `${database.id}/${id}`,
        ...words,
        `--endpoint=${server.endpoint}`,
      ]);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout;
    };
    await fill(first);
    const file = `${await makeDataFolder()}/items.jsonl`;
    await run('export', first, `--to=${file}`);
    await run('import', second, file);
    const top = 'SELECT TOP 3 VALUE c.n FROM c ORDER BY c.n DESC';
    expect(await run('query', second, top, '--json')).toBe('11\n10\n9');
    // This container changes which shard is the emptiest, and so which one coordinates the next.
    await makeContainer(first.database);
    const third = await spreadContainer(server.endpoint);
    await fill(third);
    const groups = 'SELECT c.n, COUNT(1) k FROM c GROUP BY c.n ORDER BY c.n';
    for (const { items } of [second, third])
      expect((await items.query(groups, { maxItemCount: 5 }).fetchAll()).resources).toEqual(
        NUMBERS.map((n) => ({ n, k: 1 })),
      );
  });

  test('groups and items that exceed a message between shards still arrive', async () => {
    const container = await spreadContainer(server.endpoint);
    for (const n of NUMBERS)
      await container.items.create({ pk: `${n}`, text: `${n % 11}`.padEnd(1_900_000) });
    const query = 'SELECT VALUE SUM(g.k * g.k) FROM (SELECT COUNT(1) k FROM c GROUP BY c.text) g';
    await eventually(async () => (await container.items.query(query).fetchAll()).resources).toEqual([14]);
    await container.delete();
  });

  test('a table, a Cassandra table and a graph work across shards', async () => {
    const keys = [...'abcdefghijkl'];
    const tableOf = (name) =>
      TableClient.fromConnectionString(server.apis.table, name, { allowInsecureConnection: true });
    await tableOf('narrow').createTable();
    const tables = connect(sdk, { endpoint: server.endpoint }).database('TablesDB');
    const { partitionKey, indexingPolicy } = (await tables.container('narrow').read()).resource;
    await tables.containers.create({ id: 'wide', partitionKey, indexingPolicy, throughput: 12_000 });
    const table = tableOf('wide');
    for (const key of keys) await table.submitTransaction([['create', { partitionKey: key, rowKey: 'r' }]]);
    const listed = [];
    for await (const page of table.listEntities().byPage({ maxPageSize: 5 })) listed.push(...page);
    expect(listed.map((entity) => entity.partitionKey)).toEqual(keys);

    const cql = cassandra(server.apis.cassandra);
    await cql.execute(CREATE_KEYSPACE.replace('ks', 'wide'));
    await cql.execute('CREATE TABLE wide.t (k text PRIMARY KEY) WITH cosmosdb_provisioned_throughput=12000');
    await cql.batch(
      keys.map((key) => `INSERT INTO wide.t (k) VALUES ('${key}')`),
      { logged: false },
    );
    const rows = [];
    for await (const { k } of await cql.execute('SELECT k FROM wide.t', [], { fetchSize: 5 })) rows.push(k);
    expect(rows.sort()).toEqual(keys);
    const count = async () => Number((await cql.execute('SELECT COUNT(*) FROM wide.t')).first().count);
    expect(await count()).toBe(12);
    await cql.execute('TRUNCATE wide.t');
    expect(await count()).toBe(0);

    await graphs.createGraph(server.endpoint, 'wide', '/pk', 12_000);
    const client = graphs.connect(server.apis.gremlin, 'wide', { mimeType: graphs.GRAPHSON_2 });
    onTestFinished(() => client.close());
    const submit = (script) => graphs.submit(client, script);
    for (const key of keys) await submit(`g.addV().property('id', '${key}').property('pk', '${key}')`);
    await submit("g.V().addE('to').to(__.V('a'))");
    expect(await submit("g.V('b').out().in().id().order()")).toEqual(keys);
    expect(await submit('g.E().count()')).toEqual([12]);
    await submit("g.V('a').drop()");
    expect([await submit('g.V().count()'), await submit('g.E().count()')]).toEqual([[11], [0]]);
  });

  test('a spread container survives a dead worker, a wiped region, and a restore', async () => {
    const container = await spreadContainer(server.endpoint);
    await fill(container);
    const childOf = (pid, name) => Number(execFileSync('pgrep', ['-P', `${pid}`, '-f', name]));
    // The tests of cluster/ kill a cluster's nodes.
    if (!IS_CLUSTER) process.kill(childOf(server.process.pid, 'region-process A shard-1'), 'SIGKILL');
    await eventually(() => sorted(container)).toEqual(NUMBERS);
    await server.faults.add({ kind: 'pause', region: 'B' });
    await server.faults.kill('B');
    await server.faults.wipe('B');
    for (const view of await server.viewsOf(sdk, container)) expect(await sorted(view)).toEqual(NUMBERS);

    const [backup, data] = [await makeDataFolder(), await makeDataFolder()];
    expect(await runCommand(['backup', `--management=${server.management}`, `--to=${backup}`])).toMatchObject(
      {
        code: 0,
      },
    );
    expect(await runCommand(['restore', `--from=${backup}`, `--data=${data}`])).toMatchObject({ code: 0 });
    const copy = await makeDataFolder();
    cpSync(data, copy, { recursive: true });
    const shardsOf = async ({ management }) => (await (await fetch(`${management}/shards`)).json()).length;
    const restored = await ServerProcess.start({ data });
    expect(await shardsOf(restored)).toBe(await shardsOf(server));
    expect(
      await sorted(connect(sdk, restored).database(container.database.id).container(container.id)),
    ).toEqual(NUMBERS);
    expect(await restored.stop()).toMatchObject({ code: 0 });
    if (IS_CLUSTER) return;
    const fewer = await runCommand(['start', '--port=0', `--data=${data}`, '--workers=1']);
    expect(fewer.stderr).toContain('holds an account with --workers');
    for (const flags of [['--workers=1'], []]) {
      const single = await ServerProcess.start({ data: copy, flags });
      expect(await shardsOf(single)).toBe(1);
      await single.stop();
    }
  });
});

describe('--workers 2 --rate-limit', SLOW, () => {
  const server = TestedServer.during({ flags: ['--regions=A', '--workers=2', '--rate-limit'] });

  test("containers in two shards keep to their database's throughput together", async () => {
    const connectionPolicy = { retryOptions: { maxRetryAttemptCount: 0 } };
    const client = new sdk.CosmosClient({ endpoint: server.endpoint, key: KEY, connectionPolicy });
    onTestFinished(() => client.dispose());
    await checkSharedTotal(client, async () => (await fetch(`${server.management}/shards`)).json());
  });
});

const { test: testAlone } = oneMachine('a cluster grows by orrery shards add');

testAlone('ranges spread when --workers grows, and move by hand, under an SDK client', SLOW, async () => {
  const data = await makeDataFolder();
  const small = await ServerProcess.start({ data, flags: ['--regions=A,B'] });
  const created = await spreadContainer(small.endpoint);
  await fill(created);
  await small.stop();
  const grown = await ServerProcess.start({ data, flags: ['--workers=2'] });
  onTestFinished(() => grown.stop());
  const container = connect(sdk, grown).database(created.database.id).container(created.id);
  const name = `${created.database.id}/${created.id}`;
  const placement = async () =>
    (await (await fetch(`${grown.management}/shards`)).json()).map(({ ranges }) => ranges[name]);
  const pages = container.items.query('SELECT VALUE c.id FROM c ORDER BY c.id', { maxItemCount: 2 });
  const ids = (await pages.fetchNext()).resources;
  await eventually(placement).toEqual([['0'], ['1']]);

  let isMoving = true;
  const move = (range, shard) =>
    runCommand(['move', name, `--range=${range}`, `--shard=${shard}`, `--management=${grown.management}`]);
  // A loaded machine may miss the deadline of the switch, which aborts the move.
  const moving = eventually(async () => (await move(1, 0)).stdout)
    .toContain('range 1 was moved to shard 0')
    .finally(() => {
      isMoving = false;
    });
  const increment = async (n) => {
    let expected = n;
    while (isMoving) {
      const { resource } = await container.item(`${n}`, `${n}`).patch([{ op: 'incr', path: '/n', value: 1 }]);
      expect(resource.n).toBe(++expected);
      await setTimeout(40);
    }
    return expected;
  };
  const [, ...counts] = await Promise.all([moving, ...NUMBERS.map(increment)]);
  expect(await placement()).toEqual([['0', '1'], undefined]);
  expect(await sorted(container)).toEqual(counts.sort((a, b) => a - b));
  while (pages.hasMoreResults()) ids.push(...((await pages.fetchNext()).resources ?? []));
  expect(ids).toEqual(NUMBERS.map(String).sort());
  expect(await move(1, 2)).toMatchObject({ code: 1, stderr: expect.stringContaining('no shard 2') });
  const shards = (...words) => runCommand(['shards', ...words, `--management=${grown.management}`]);
  expect((await shards('list')).stdout).toMatch(new RegExp(`^shard 0  ${name} (0,)?1\\nshard 1  `));
  expect(await shards('add', '1')).toMatchObject({ code: 1, stderr: expect.stringContaining('--workers') });
  expect(await shards('remove', '1')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('--workers'),
  });
  expect(await shards('add', 'two')).toMatchObject({ code: 2 });
  expect(await readFile(`${data}/format`, 'utf8')).toBe('7\n');
});

test('an SDK client follows the failover of one shard between nodes', SLOW, async () => {
  const root = await makeDataFolder();
  const regions = await Promise.all(
    ['A', 'B'].map(async (name) => ({
      name,
      port: await freePort(),
      address: `127.0.0.1:${await freePort()}`,
    })),
  );
  await runCommand([
    ...['cluster', 'init', root, '--shards=2', '--write=single', `--key=${KEY}`],
    `--directory=node://${regions[0].address}`,
    ...regions.map(({ name, port }) => `--region=${name}=http://127.0.0.1:${port}`),
  ]);
  const nodes = regions.map(({ name, port, address }) =>
    launch([
      ...['node', '--json', '--log=file', '--apis=sql', `--port=${port}`, '--management-port=0'],
      ...[`--advertise=${address}`, `--cluster=${root}/${name}.json`, `--data=${root}/${name}`],
    ]),
  );
  for (const { output } of nodes)
    await eventually(() => output).toMatchObject({ stdout: [expect.any(String)] });
  const { endpoint, management } = JSON.parse(nodes[0].output.stdout[0]);
  await eventually(async () => (await fetch(`${management}readyz`)).status).toBe(200);
  const order = async (...words) =>
    (await runCommand([...words, 'A', '--shard=1', `--management=${management}`])).stdout;
  const container = await spreadContainer(endpoint);
  await fill(container, 100);
  expect(await order('regions', 'offline')).toMatch(
    /A is offline \(shard 1\)\nat risk: .*writes from the last \d+ ms/,
  );
  await fill(container);
  expect(await sorted(container)).toEqual(NUMBERS);
  const rows = await (await fetch(`${management}replication`)).json();
  expect(rows.filter(({ region, vector }) => region === 'B' && vector.B > 0)).toHaveLength(1);
  expect(await order('regions', 'online')).toContain('A is online');
  expect(await order('failover')).toBe('A is the write region (shard 1)');
  await fill(container, 1);
  expect(await sorted(container)).toEqual(NUMBERS.map((n) => n + 1));
});
