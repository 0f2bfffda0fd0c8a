/** `orrery cluster up` as its users run it, and the log's engines against the servers that it starts. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { LogCandidate, loadLogEngine } from '../../src/log/index.ts';
import { createClusterCertificate, createNodeRuntime, listenTcp } from '../../src/runtime/index.ts';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import * as graphs from '../harness/gremlin.mjs';
import { mongoClients } from '../harness/mongo.ts';
import { ENTRY, until } from './real-cluster.ts';
import { clientAt } from './sdk-load.ts';

const data = mkdtempSync(`${tmpdir()}/orrery-up-`);
const runtime = createNodeRuntime();
const stops = [];
const eventually = (work) => vi.waitFor(work, { timeout: 60_000, interval: 500 });
const orrery = (...args: string[]) => promisify(execFile)(process.execPath, [ENTRY, ...args]);
const readJson = (name: string) => JSON.parse(readFileSync(`${data}/${name}`, 'utf8'));
const portOf = (name: string) => readJson('cluster.json')[`port of ${name}`];
let up: Awaited<ReturnType<typeof launch>>;

async function launch(...args: string[]) {
  const child = spawn(process.execPath, [ENTRY, ...args, '--json', '--port=0', '--log-level=warn'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(child, 'exit');
  const stop = async () => {
    child.kill('SIGINT');
    return (await exited)[0];
  };
  stops.push(stop);
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  expect(line, 'the ready line').toBeTypeOf('string');
  return { ...JSON.parse(line), stop };
}

const processes = async () => (await fetch(`${up.management}cluster`)).json();

function postgresUrl(names = ['postgres-1', 'postgres-2', 'postgres-3']): string {
  return `postgres://postgres:${readJson('cluster.json').password}@${names.map((name) => `127.0.0.1:${portOf(name)}`)}/postgres`;
}

async function sql(text: string) {
  const primary = await until(async () => (await processes()).find(({ role }) => role === 'primary'));
  const client = new pg.Client(postgresUrl([primary.name]));
  await client.connect();
  return client.query(text).finally(() => client.end());
}

/** Claims a stream at once, as a node does whose clock wrongly says that the lease is over. */
async function seize(url: string, stream: string = randomUUID()) {
  const engine = (await loadLogEngine(url))({ runtime, stream });
  const candidate = new LogCandidate({ runtime, engine, owner: 'test', leaseMs: 3_600_000, silenceMs: 0 });
  const log = await until(() => candidate.poll());
  return { log, engine, stream, blobs: engine.blobs?.(log.position.claim) };
}

beforeAll(async () => {
  up = await launch('cluster', 'up', `--data=${data}`, '--write=single');
});

afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
  rmSync(data, { recursive: true, force: true });
});

test("the console's topology has the nodes, although `/cluster` lists the processes here", async () => {
  const { nodes } = await (await fetch(`${up.management}topology`)).json();
  expect(nodes.filter(({ isCoordinator }) => isCoordinator)).toHaveLength(1);
  expect(nodes.flatMap(({ shards }) => shards)).toContain(0);
});

test('it runs thirteen processes, and a client of the global endpoint reaches every region', async () => {
  expect(up.processes.map(({ kind }) => kind[0]).join('')).toBe('nnnnnnpppeeep');
  for (const node of up.processes.slice(0, 6))
    expect(node).toMatchObject({ role: 'leader', shards: [expect.any(Number)] });
  const client = new CosmosClient({ endpoint: up.endpoint, key: WELL_KNOWN_KEY });
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  await container.items.create({ id: 'a' });
  client.dispose();
  for (const { endpoint } of up.regions)
    await until(
      async () => (await clientAt(endpoint).database('d').container('c').item('a', 'a').read()).resource,
    );
  await eventually(() => orrery('status', `--cluster=${data}/credentials/admin.json`));
});

test("the members of MongoDB's replica set are the regions' balancers, not single nodes", async () => {
  const client = new MongoClient(up.apis.mongo.replace('directConnection=true', 'replicaSet=globaldb'));
  onTestFinished(() => client.close());
  const { hosts } = await client.db('admin').command({ hello: 1 });
  expect(hosts).toEqual(up.regions.map(({ apis }) => new URL(apis.mongo).host));
});

describe("Cassandra's nodes are the regions' balancers", () => {
  const cassandra = cassandraClients();
  const portIn = ({ apis }) => Number(apis.cassandra.contactPoint.split(':')[1]);

  test('at every node of a region', async () => {
    const [first, second, third] = up.regions;
    const settings = { ...second.apis.cassandra, username: `${second.apis.cassandra.username}+regions` };
    for (const port of [portIn(second), ...[1, 2].map((n) => portOf(`North-Europe-${n} cassandra`))]) {
      const client = cassandra({ ...settings, contactPoint: `127.0.0.1:${port}` });
      const select = async (text) => (await client.execute(text)).rows.map((row) => row.values());
      expect(await select('SELECT data_center, rpc_port FROM system.local')).toEqual([
        [second.name, portIn(second)],
      ]);
      expect((await select('SELECT data_center, native_port FROM system.peers_v2')).sort()).toEqual(
        [first, third].map((region) => [region.name, portIn(region)]).sort(),
      );
    }
  });
});

const NUMBERS = [...Array(12).keys()];
/** More than one range can have, so the container lies in both shards. */
const SPREAD = { partitionKey: '/id', throughput: 12_000 };
const fill = (container, more) =>
  Promise.all(NUMBERS.map((n) => container.items.upsert({ id: `${n}`, n: n + more })));
const sorted = async (container) =>
  (await container.items.query('SELECT VALUE c.n FROM c ORDER BY c.n').fetchAll()).resources;

describe('what one node of a region writes, the other reads', () => {
  const [mongo, cassandra] = [mongoClients(), cassandraClients()];
  const at = (node, api, address = up.apis[api]) =>
    address.replace(/127\.0\.0\.1:\d+/, `127.0.0.1:${portOf(`${node} ${api}`)}`);
  async function bothWays(connect, work) {
    const [one, other] = ['West-US-1', 'West-US-2'].map(connect);
    await work(one, other, 1);
    await work(other, one, 2);
  }
  beforeAll(() => fetch(`${up.management}account`, { method: 'PATCH', body: '{"rateLimit":false}' }));

  test('SQL', () =>
    bothWays(
      (node) => clientAt(at(node, 'sql', up.endpoint)).database('d'),
      async (writer, reader, turn) => {
        await fill((await writer.containers.create({ id: `turn${turn}`, ...SPREAD })).container, 0);
        expect(await sorted(reader.container(`turn${turn}`))).toEqual(NUMBERS);
      },
    ));

  test('MongoDB', () =>
    bothWays(
      (node) => mongo(at(node, 'mongo')).db('m'),
      async (writer, reader, turn) => {
        // Consecutive collections go to different shards.
        for (const name of ['first', 'second', 'third']) {
          await writer.collection(name).insertMany([1, 2].map(() => ({ text: 'x'.repeat(1_500_000) })));
          expect(await reader.collection(name).find().toArray()).toHaveLength(2 * turn);
        }
      },
    ));

  test('Cassandra', async () => {
    const settings = up.apis.cassandra;
    const admin = cassandra(settings);
    await admin.execute(CREATE_KEYSPACE);
    await admin.execute(
      'CREATE TABLE ks.t (k int PRIMARY KEY, n int) WITH cosmosdb_provisioned_throughput=12000',
    );
    await bothWays(
      (node) => cassandra({ ...settings, contactPoint: at(node, 'cassandra', settings.contactPoint) }),
      async (writer, reader, turn) => {
        for (const k of NUMBERS) await writer.execute('UPDATE ks.t SET n = ? WHERE k = ?', [turn, k]);
        expect((await reader.execute('SELECT n FROM ks.t')).rows.map(({ n }) => n)).toEqual(
          NUMBERS.map(() => turn),
        );
      },
    );
  });

  test('Gremlin', async () => {
    await graphs.createGraph(up.endpoint, 'g', '/pk');
    const submit = (url, script) => {
      const client = graphs.connect(url, 'g', { mimeType: graphs.GRAPHSON_2 });
      return graphs.submit(client, script).finally(() => client.close());
    };
    await bothWays(
      (node) => at(node, 'gremlin'),
      async (writer, reader, turn) => {
        await submit(
          writer,
          "g.addV().property('pk', 'p').as('a').addV().property('pk', 'q').addE('e').to('a')",
        );
        expect(await submit(reader, 'g.V().out().count()')).toEqual([turn]);
      },
    );
  });

  test('Table', () =>
    bothWays(
      (node) =>
        TableClient.fromConnectionString(at(node, 'table'), 'things', { allowInsecureConnection: true }),
      async (writer, reader, turn) => {
        await writer.createTable();
        await writer.upsertEntity({ partitionKey: 'p', rowKey: 'r', turn });
        expect(await reader.getEntity('p', 'r')).toMatchObject({ turn });
      },
    ));

  test('Table, in a read region', async () => {
    for (const name of ['first', 'second']) {
      const [writer, reader] = ['North-Europe-1', 'North-Europe-2'].map((node) =>
        TableClient.fromConnectionString(at(node, 'table'), name, { allowInsecureConnection: true }),
      );
      await writer.createTable();
      for (const part of [{ a: 1 }, { b: 2 }])
        await writer.upsertEntity({ partitionKey: 'p', rowKey: 'r', ...part });
      expect(await reader.getEntity('p', 'r')).toMatchObject({ a: 1, b: 2 });
    }
  });
});

test('an SDK client with default settings follows the failover of one shard, and the risk is reported', async () => {
  const client = new CosmosClient({ endpoint: up.endpoint, key: WELL_KNOWN_KEY });
  const { container } = await client.database('d').containers.create({ id: 'moving', ...SPREAD });
  const ask = async (path) => (await fetch(up.management + path)).json();
  const writers = async () =>
    (await ask('shards')).map(({ regions }) => regions.find(({ role }) => role === 'readWrite').region);
  const order = async (...words) =>
    (await orrery(...words, 'West US', '--shard=1', `--cluster=${data}/credentials/admin.json`)).stdout;
  await fill(container, 100);
  expect(await order('regions', 'offline')).toMatch(/at risk: .*writes from the last \d+ ms/);
  expect(await writers()).toEqual(['West US', 'North Europe']);
  await fill(container, 0);
  expect(await sorted(container)).toEqual(NUMBERS);
  await order('regions', 'online');
  await eventually(async () =>
    expect(await ask('failovers')).toMatchObject([
      { shard: 1, successor: 'North Europe', atRisk: { isExact: true } },
    ]),
  );
  await order('failover');
  expect(await writers()).toEqual(['West US', 'West US']);
  await fill(container, 1);
  expect(await sorted(container)).toEqual(NUMBERS.map((n) => n + 1));
  client.dispose();
});

test('etcds:// checks the server, and presents a client certificate', async () => {
  const { cert, key, authority } = await createClusterCertificate({
    hosts: ['127.0.0.1'],
    nowMs: Date.now(),
  });
  for (const [name, text] of Object.entries({ ca: authority.cert, cert, key }))
    writeFileSync(`${data}/${name}.pem`, text);
  const listener = await listenTcp({ host: '127.0.0.1', port: 0 }, () => undefined);
  await listener.close();
  const address = `127.0.0.1:${listener.port}`;
  const flags = [
    ...['--data-dir=etcd-tls', '--listen-peer-urls=http://127.0.0.1:0', '--client-cert-auth'],
    ...[`--listen-client-urls=https://${address}`, `--advertise-client-urls=https://${address}`],
    ...['--trusted-ca-file=ca.pem', '--cert-file=cert.pem', '--key-file=key.pem'],
  ];
  const etcd = spawn('etcd', flags, { cwd: data, stdio: 'ignore' });
  onTestFinished(() => void etcd.kill('SIGKILL'));
  const url = (...files) =>
    `etcds://${address}?${files.map((name) => `${name}=${data}/${name}.pem`).join('&')}`;
  const { log, stream } = await eventually(() => seize(url('ca', 'cert', 'key')));
  await log.append(2, 0, [Buffer.from('entry')]);
  expect(`${await (await seize(url('ca', 'cert', 'key'), stream)).log.read(2, 1, 100)}`).toBe('entry');
  await orrery(
    'cluster',
    'init',
    `${data}/tls`,
    `--directory=${url('ca', 'cert', 'key')}`,
    `--region=A=${up.endpoint}`,
  );
  await expect(seize(url('ca'))).rejects.toThrow('etcd at https://');
  await expect(seize(url('cert', 'key'))).rejects.toThrow('certificate');
});

describe.each([
  ['PostgreSQL', postgresUrl],
  ['etcd', () => readJson('credentials/admin.json').directory],
])('%s', (name, url) => {
  test('a successor finds appends, trims, skips and drops, and the stale leader is fenced', async () => {
    const { log: old, stream } = await seize(url());
    const [small, large] = [Buffer.from('small'), randomBytes((name === 'etcd' ? 3 : 17) << 20)];
    await Promise.all([old.append(2, 0, [small]), old.append(3, 0, [small]), old.startAt(4, 70)]);
    await old.append(2, 1, [small, large]);
    await Promise.all([old.trim(2, 2), old.drop(3), old.append(4, 70, [small])]);
    const { log, engine } = await seize(url(), stream);
    await expect(old.append(2, 3, [small])).rejects.toMatchObject({
      cause: 'another node has claimed the log',
    });
    await engine.purge();
    expect(
      log
        .partitions()
        .sort()
        .map((number) => [number, log.head(number), log.tail(number)]),
    ).toEqual([
      [2, 3, 3],
      [4, 71, 71],
    ]);
    expect(large.equals((await log.read(2, 3, 1))[0])).toBe(true);
    expect(await log.read(4, 71, 100)).toEqual([small]);
    expect((await engine.read(2, 1, 1 << 30)).map(({ lastLsn }) => lastLsn)).toEqual([3]);
    expect(await engine.read(3, 1, 100)).toEqual([]);
  });
});

test('only the leader changes checkpoints', async () => {
  const { blobs, stream } = await seize(postgresUrl());
  for (const [name, offset, text] of [
    ['a', 0, 'one '],
    ['a', 4, 'two '],
    ['a', 8, 'three'],
    ['a', 6, 'elve'],
    ['b', 0, 'old'],
  ])
    await blobs.write(name, offset, Buffer.from(text));
  await blobs.rename('a', 'b');
  await seize(postgresUrl(), stream);
  await expect(blobs.remove('b')).rejects.toThrow('only the leader');
  expect([await blobs.list(), await blobs.size('b'), `${await blobs.read('b', 2, 100)}`]).toEqual([
    ['b'],
    10,
    'e twelve',
  ]);
});

test('a changed batch fails its checksum', async () => {
  const { log, stream } = await seize(postgresUrl());
  await log.append(4_000_000_000, 0, [Buffer.from('entry')]);
  await sql('UPDATE orrery_batch SET data = set_byte(data, 10, 0) WHERE part = 4000000000');
  await expect((await seize(postgresUrl(), stream)).log.read(4_000_000_000, 1, 1)).rejects.toThrow(
    'checksum',
  );
});

async function withStandbyNames(names: string, work: () => Promise<void>) {
  await sql(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
  await sql('SELECT pg_reload_conf()');
  await until(
    async () => (await sql('SHOW synchronous_standby_names')).rows[0].synchronous_standby_names === names,
  );
  await work();
  await sql('ALTER SYSTEM RESET synchronous_standby_names');
  await sql('SELECT pg_reload_conf()');
  await eventually(() => seize(postgresUrl()));
}

test('without synchronous replication nothing is acknowledged or claimed', async () => {
  const { log } = await seize(postgresUrl());
  await withStandbyNames('', async () => {
    await expect(log.append(2, 0, [Buffer.from('x')])).rejects.toMatchObject({ code: 'RequestTimeout' });
    await expect(seize(postgresUrl())).rejects.toThrow('commits on 1 of 3 members');
  });
});

test('a commit whose wait for the standbys is cancelled is not acknowledged', async () => {
  const { log } = await seize(`${postgresUrl()}?application_name=cancelled`);
  await withStandbyNames('absent', async () => {
    const outcome = log.append(2, 0, [Buffer.from('x')]).catch(({ cause }) => cause.message);
    const waiting = "pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'cancelled'";
    await until(async () => (await sql(`SELECT pg_cancel_backend(pid) FROM ${waiting}`)).rowCount);
    expect(await outcome).toContain('synchronous replication');
  });
});

test('a stopped server with two shards and a trimmed log is imported into PostgreSQL', async () => {
  const server = await launch(
    'start',
    `--data=${data}/old`,
    '--regions=A',
    '--workers=2',
    '--checkpoint-bytes=16384',
  );
  const { database } = await clientAt(server.endpoint).databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  await container.items.create({ id: 'early' });
  await until(async () => {
    await container.items.upsert({ id: 'busy', text: 'x'.repeat(20_000) });
    return (await (await fetch(`${server.management}replication`)).json())[0].trimmed > 0;
  });
  await fill((await database.containers.create({ id: 'spread', ...SPREAD })).container, 0);
  await server.stop();
  const log = `--log=${postgresUrl()}`;
  const plan = [
    `--from=${data}/old`,
    `--directory=${postgresUrl()}`,
    `--key=${WELL_KNOWN_KEY}`,
    `--region=A=${server.endpoint}`,
  ];
  await orrery('cluster', 'init', `${data}/new`, log, ...plan);
  const node = await launch(
    'node',
    `--cluster=${data}/new/A.json`,
    `--data=${data}/node`,
    log,
    `--advertise=${new URL(server.endpoint).host}`,
  );
  const { resources } = await clientAt(node.endpoint).database('d').container('c').items.readAll().fetchAll();
  expect(resources.map(({ id }) => id).sort()).toEqual(['busy', 'early']);
  expect(await sorted(clientAt(node.endpoint).database('d').container('spread'))).toEqual(NUMBERS);
  await node.stop();
});

test('Ctrl-C ends every process, and the next start has the data', async () => {
  const pids = (await processes()).flatMap(({ pid, patroniPid = pid }) => [pid, patroniPid]);
  expect(await up.stop()).toBe(0);
  for (const pid of pids) await eventually(() => expect(() => process.kill(pid, 0)).toThrow('ESRCH'));
  const otherApis = () => [up, ...up.regions].map(({ apis }) => apis);
  const before = otherApis();
  up = await launch('cluster', 'up', `--data=${data}`);
  expect(otherApis(), 'the connection strings stay').toEqual(before);
  expect((await clientAt(up.endpoint).database('d').container('c').item('a', 'a').read()).statusCode).toBe(
    200,
  );
});
