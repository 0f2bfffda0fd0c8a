/** `orrery cluster up` as its users run it, and the log's engines against the servers that it starts. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { LogCandidate, loadLogEngine } from '../../src/log/index.ts';
import { createNodeRuntime } from '../../src/runtime/index.ts';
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
  up = await launch('cluster', 'up', `--data=${data}`);
});

afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
  rmSync(data, { recursive: true, force: true });
});

test('it runs twelve processes, and a client of the global endpoint reaches every region', async () => {
  expect(up.processes.map(({ kind }) => kind[0]).join('')).toBe('nnnnnnpppeee');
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

test('both nodes of a region serve MongoDB and Table clients', async () => {
  await fetch(`${up.management}account`, { method: 'PATCH', body: '{"rateLimit":false}' });
  for (const [index, node] of ['West-US-1', 'West-US-2'].entries()) {
    const at = (api: string) =>
      up.apis[api].replace(/127\.0\.0\.1:\d+/, `127.0.0.1:${portOf(`${node} ${api}`)}`);
    const mongo = new MongoClient(at('mongo'));
    const collection = mongo.db('m').collection('c');
    await collection.insertMany([1, 2, 3].map(() => ({ text: 'x'.repeat(1_500_000) })));
    expect(await collection.find().toArray()).toHaveLength(3 * (index + 1));
    await mongo.close();
    const table = TableClient.fromConnectionString(at('table'), 'things', { allowInsecureConnection: true });
    await table.createTable();
    await table.createEntity({ partitionKey: 'p', rowKey: node });
    expect(await table.getEntity('p', 'West-US-1')).toMatchObject({ rowKey: 'West-US-1' });
  }
});

describe.each([
  ['PostgreSQL', postgresUrl],
  ['etcd', () => readJson('credentials/admin.json').directory],
])('%s', (_name, url) => {
  test('a successor finds appends, trims, skips and drops, and the stale leader is fenced', async () => {
    const { log: old, stream } = await seize(url());
    const [small, large] = [Buffer.from('small'), randomBytes(3 << 20)];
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

test('a stopped server with a trimmed log is imported into PostgreSQL', async () => {
  const server = await launch('start', `--data=${data}/old`, '--regions=A', '--checkpoint-bytes=16384');
  const { database } = await clientAt(server.endpoint).databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  await container.items.create({ id: 'early' });
  await until(async () => {
    await container.items.upsert({ id: 'busy', text: 'x'.repeat(20_000) });
    return (await (await fetch(`${server.management}replication`)).json())[0].trimmed > 0;
  });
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
  await node.stop();
});

test('Ctrl-C ends every process, and the next start has the data', async () => {
  const pids = (await processes()).flatMap(({ pid, patroniPid = pid }) => [pid, patroniPid]);
  expect(await up.stop()).toBe(0);
  for (const pid of pids) await eventually(() => expect(() => process.kill(pid, 0)).toThrow('ESRCH'));
  up = await launch('cluster', 'up', `--data=${data}`);
  expect((await clientAt(up.endpoint).database('d').container('c').item('a', 'a').read()).statusCode).toBe(
    200,
  );
});
