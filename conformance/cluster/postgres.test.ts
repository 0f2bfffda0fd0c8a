/** The log against one real PostgreSQL: its URLs, and what other sessions can do to it. */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import type { Container } from '@azure/cosmos';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { LogCandidate, loadLogEngine } from '../../src/log/index.ts';
import { createNodeRuntime } from '../../src/runtime/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { ENTRY, until } from './real-cluster.ts';
import { clientAt } from './sdk-load.ts';
import { SingleServers } from './single-servers.ts';

const runtime = createNodeRuntime();
const servers = new SingleServers();
const CA = `sslrootcert=${servers.path}/ca.pem`;
const eventually = (work) => vi.waitFor(work, { timeout: 60_000, interval: 1_000 });
const orrery = (...args: string[]) => promisify(execFile)(process.execPath, [ENTRY, ...args]);
let postgres: Awaited<ReturnType<SingleServers['postgres']>>;

const urlOf = (query = '', login = 'orrery@127.0.0.1') =>
  `postgres://${login}:${postgres.port}/orrery?${query}`;

async function open(url = urlOf(), durability = 'managed') {
  const engine = (await loadLogEngine(url))({ runtime, stream: randomUUID(), durability });
  onTestFinished(() => engine.close());
  return engine;
}

async function lead() {
  const engine = await open();
  const log = await new LogCandidate({
    runtime,
    engine,
    owner: 't',
    leaseMs: 3_600_000,
    silenceMs: 0,
  }).poll();
  return { engine, log, blobs: engine.blobs(log.position.claim) };
}

async function session() {
  const client = await postgres.admin();
  onTestFinished(() => client.end());
  return client;
}

beforeAll(async () => {
  postgres = await servers.postgres();
});
afterAll(() => servers.close());

describe('a URL', () => {
  test.each([
    ['no sslmode', ''],
    ['allow', 'sslmode=allow'],
    ['prefer', 'sslmode=prefer'],
    ['require, with an unknown authority', 'sslmode=require'],
    ['verify-ca, with another host name', `sslmode=verify-ca&${CA}`, 'orrery@localhost'],
    ['verify-full', `sslmode=verify-full&${CA}&target_session_attrs=read-write`],
    ['no sslmode, where TLS is refused', '', 'plain@127.0.0.1'],
    ['disable', 'sslmode=disable', 'plain@127.0.0.1'],
  ])('that psql accepts works: %s', async (_name, query, login = undefined) => {
    await promisify(execFile)('psql', ['-c', 'SELECT 1', urlOf(query, login)]);
    expect(await (await open(urlOf(query, login))).peek()).toMatchObject({ term: 0 });
  });

  test.each([
    ['a missing authority', 'sslmode=verify-full&sslrootcert=/no/ca.pem', "open '/no/ca.pem'"],
    ['a missing key', `${CA}&sslkey=/no/client.key`, "open '/no/client.key'"],
    ['an unknown authority', 'sslmode=verify-full', 'with sslrootcert=FILE'],
    ["the system's authorities", 'sslrootcert=system', 'with sslrootcert=FILE'],
    ['ssl=true and an unknown authority', 'ssl=true', 'with sslrootcert=FILE'],
    ['another host name', `sslmode=verify-full&${CA}`, 'or sslmode=verify-ca', 'orrery@localhost'],
    ['an unknown mode', 'sslmode=verify', 'sslmode must be'],
    ['require, where TLS is refused', 'sslmode=require', 'pg_hba.conf', 'plain@127.0.0.1'],
    ['disable, where TLS is needed', 'sslmode=disable', 'no encryption'],
  ])('fails with its reason: %s', async (_name, query, reason, login = undefined) => {
    await expect((await open(urlOf(query, login))).peek()).rejects.toThrow(reason);
  });

  test('with require checks the authority that it names', async () => {
    servers.certificate('stranger');
    const engine = await open(urlOf(`sslmode=require&sslrootcert=${servers.path}/stranger.pem`));
    await expect(engine.peek()).rejects.toThrow('certificate');
  });
});

test("checkpoints are deleted under a publication, also in an earlier release's table", async () => {
  await (await open()).peek();
  const admin = await session();
  await admin.query(
    'ALTER TABLE orrery_blob REPLICA IDENTITY DEFAULT; CREATE PUBLICATION everything FOR ALL TABLES',
  );
  const { blobs } = await lead();
  await blobs.write('a', 0, Buffer.from('x'));
  await blobs.remove('a');
  await admin.query('DROP PUBLICATION everything');
});

test('new entries reuse the pages of trimmed ones, without autovacuum', async () => {
  const { log } = await lead();
  const admin = await session();
  await admin.query('ALTER TABLE orrery_batch SET (autovacuum_enabled = off)');
  const entries = Array(50).fill(Buffer.alloc(100_000, 'x'));
  for (let tail = 0; tail < 8 * entries.length; tail += entries.length) {
    await log.append(1, tail, entries);
    await log.trim(1, tail + entries.length);
    await log.compact();
  }
  const { rows } = await admin.query("SELECT pg_total_relation_size('orrery_batch')::float8 AS bytes");
  expect(rows[0].bytes).toBeLessThan(20_000_000);
});

test.skipIf(spawnSync('pgbouncer', ['-V']).status !== 0)('PgBouncer works in session mode', async () => {
  const port = await freePort();
  writeFileSync(`${servers.path}/users.txt`, '"plain" ""\n');
  const settings = [
    ...['[databases]', `orrery = host=127.0.0.1 port=${postgres.port} user=orrery`, '[pgbouncer]'],
    ...['listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir =', 'pool_mode = session'],
    ...['auth_type = trust', 'auth_file = users.txt', 'server_tls_sslmode = require'],
  ];
  writeFileSync(`${servers.path}/pooler.ini`, settings.join('\n'));
  servers.run('pgbouncer', [...(process.getuid() === 0 ? ['-u', 'nobody'] : []), 'pooler.ini']);
  const engine = await open(`postgres://plain@127.0.0.1:${port}/orrery`);
  await vi.waitFor(() => engine.peek(), { timeout: 10_000, interval: 200 });
  const options = { runtime, engine, owner: 't', leaseMs: 60_000, silenceMs: 0 };
  const log = await new LogCandidate(options).poll();
  await log.append(2, log.tail(2), [Buffer.from('entry')]);
});

test('a checkpoint statement that fails, or loses its connection, fails no commit', async () => {
  const { log, blobs } = await lead();
  const [locker, admin] = [await session(), await session()];
  await locker.query('BEGIN; LOCK orrery_blob IN SHARE MODE');
  const waiting = "pg_stat_activity WHERE wait_event_type = 'Lock'";
  const terminate = () =>
    until(async () => (await admin.query(`SELECT pg_terminate_backend(pid) FROM ${waiting}`)).rowCount);
  for (const [reason, disturb] of [['lock timeout'], ['terminating connection', terminate]]) {
    let failure: Error | undefined;
    blobs.write('a', 0, Buffer.from('x')).catch((error) => {
      failure = error;
    });
    const disturbed = disturb?.();
    while (failure === undefined) await log.append(2, log.tail(2), [Buffer.from('entry')]);
    await disturbed;
    expect(failure.message).toContain(reason);
  }
  await locker.query('COMMIT');
  await blobs.write('a', 0, Buffer.from('x'));
  expect([await blobs.size('a'), log.holdsLease()]).toEqual([1, true]);
});

test('a checkpoint statement whose wait for the standbys is cancelled fails', async () => {
  const { blobs } = await lead();
  const admin = await session();
  const setStandbys = async (names: string) => {
    await admin.query(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
    await admin.query('SELECT pg_reload_conf()');
  };
  await setStandbys('absent');
  onTestFinished(() => setStandbys(''));
  const write = async () => {
    for (;;) await blobs.write('a', 0, Buffer.from('x'));
  };
  const outcome = write().catch(({ message }) => message);
  const waiting = "pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'orrery'";
  await until(async () => (await admin.query(`SELECT pg_cancel_backend(pid) FROM ${waiting}`)).rowCount);
  expect(await outcome).toContain('synchronous replication');
});

test('a primary without standbys is reported, unless its provider answers for durability', async () => {
  expect(await (await open(urlOf(), 'majority')).health()).toMatchObject({
    streamingStandbys: 0,
    warnings: [expect.stringMatching(/0 of 2 standbys.*patronictl reinit/)],
  });
  expect(await (await open()).health()).toEqual({ snapshotAge: expect.any(Number), warnings: [] });
});

describe('a node', () => {
  const admin = `--cluster=${servers.path}/prod/admin.json`;
  let node: ChildProcess;
  let container: Container;
  let logged = '';

  beforeAll(async () => {
    const peer = `127.0.0.1:${await freePort()}`;
    const plan = [`--directory=node://${peer}`, '--region=A=http://127.0.0.1', `--key=${WELL_KNOWN_KEY}`];
    await orrery('cluster', 'init', `${servers.path}/prod`, '--lease=30000', ...plan);
    const flags = [
      ...[`--cluster=${servers.path}/prod/A.json`, `--data=${servers.path}/node`, `--advertise=${peer}`],
      ...[`--log=${urlOf()}`, '--log-durability=managed', '--checkpoint-bytes=100000', '--no-rate-limit'],
    ];
    node = spawn(process.execPath, [ENTRY, 'node', '--json', '--port=0', ...flags]);
    node.stderr.on('data', (chunk) => {
      logged += chunk;
    });
    const { endpoint } = JSON.parse((await once(createInterface(node.stdout), 'line'))[0]);
    const { database } = await clientAt(endpoint).databases.create({ id: 'd' });
    ({ container } = await database.containers.create({ id: 'c', partitionKey: '/id' }));
  });
  afterAll(() => void node.kill('SIGKILL'));

  test('keeps its term and takes writes while the table of checkpoints is locked', async () => {
    const locker = await session();
    const checkpoints = async () =>
      (await locker.query("SELECT FROM orrery_blob WHERE name LIKE '%.checkpoint'")).rowCount;
    await locker.query('BEGIN; LOCK orrery_blob IN SHARE MODE');
    while (!logged.includes('checkpoints are delayed'))
      await container.items.upsert({ id: 'a', text: 'x'.repeat(20_000) });
    expect(await checkpoints()).toBe(0);
    await locker.query('COMMIT');
    await until(checkpoints);
    expect(logged.match(/leads in term/g)).toHaveLength(1);
  });

  test("warns of another role's old snapshot in its log and its status, until the snapshot ends", async () => {
    const [dump, other] = [await session(), await session()];
    const status = async () => (await orrery('status', admin)).stdout;
    await dump.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
    await other.query('SET synchronous_commit = off');
    await other.query('DO $$ BEGIN FOR n IN 0..10000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$');
    await eventually(() => expect(logged).toMatch(/log: a snapshot in PostgreSQL .* pg_dump/));
    expect(await status()).toContain('WARNING: a snapshot in PostgreSQL');
    await dump.query('COMMIT');
    await eventually(async () => expect(await status()).not.toContain('WARNING'));
  });
});
