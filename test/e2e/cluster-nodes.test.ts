/** Independent nodes on file logs, which need no other program. `npm run test:cluster` has the engines. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { listenTcp } from '../../src/runtime/index.ts';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const root = mkdtempSync(`${tmpdir()}/orrery-nodes-`);
const started: ServerProcess[] = [];
const eventually = (check) => vi.waitFor(check, { timeout: 60_000, interval: 200 });

afterAll(async () => {
  await Promise.all(started.map((one) => one.stop('SIGKILL')));
  rmSync(root, { recursive: true, force: true });
});

function launch([command, ...flags]: string[], env = {}): ServerProcess {
  started.push(new ServerProcess(flags, env, LAUNCH, command));
  return started.at(-1);
}

async function run(args: string[], env = {}): Promise<string> {
  const command = launch(args, env);
  return `${(await command.exited).code} ${command.stderr}`.trim();
}

async function freeAddress(): Promise<string> {
  // Below the range that other tests get for port 0.
  const address = { host: '127.0.0.1', port: 12_000 + Math.floor(Math.random() * 8_000) };
  return listenTcp(address, (socket) => socket.destroy()).then(
    ({ port, close }) => close().then(() => `127.0.0.1:${port}`),
    freeAddress,
  );
}

const clientOf = async (server: ServerProcess) =>
  new SqlClient(JSON.parse(await server.firstLine()).endpoint);

test('a stopped server becomes a cluster whose nodes start in any order', async () => {
  const start = ['start', '--json', '--port=0', '--regions=A,B', `--data=${root}/old`];
  const old = launch(start);
  await (await clientOf(old)).makeContainer('d', 'c');
  await (await clientOf(old)).create(DOCS, 'imported');
  const addresses = { A: await freeAddress(), B: await freeAddress() };
  const init = [
    ...['cluster', 'init', `${root}/new`, `--from=${root}/old`, '--log=file', `--key=${WELL_KNOWN_KEY}`],
    ...[`--directory=node://${addresses.A}`, '--region=A=https://a.test', '--region=B=https://b.test'],
  ];
  expect(await run(init)).toMatch(/^1 .*in use/);
  await old.stop();
  expect(await run(init)).toBe('0');
  expect(await run(init)).toMatch(/^1 .*already holds credentials/);
  expect(await run(start)).toMatch(/^1 .*was moved to a cluster/);
  if (process.platform !== 'win32') expect(statSync(`${root}/new/A.json`).mode & 0o077).toBe(0);

  const node = (region: string) =>
    launch(['node', '--json', '--port=0', '--log=file', `--advertise=${addresses[region]}`], {
      ORRERY_CLUSTER: `${root}/new/${region}.json`,
      ORRERY_DATA: `${root}/new/${region}.data`,
    });
  const b = node('B');
  await eventually(() => expect(b.stderr).toContain('ECONNREFUSED'));
  const a = node('A');
  const atB = await clientOf(b);
  await eventually(async () => expect((await atB.read(DOCS, 'imported')).status).toBe(200));
  expect((await atB.ask('GET', '/')).text).toContain('https://a.test/');
  const admin = `--cluster=${root}/new/admin.json`;
  await eventually(async () => expect(await run(['status', admin])).toBe('0'));
  expect(await run(['backup', admin, `--to=${root}/backup`])).toMatch(/^0/);
  const { management } = JSON.parse(await b.firstLine());
  expect(await (await fetch(`${management}slas`)).text()).toContain('"rateLimit":true');

  await a.stop('SIGKILL');
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]', 'x-ms-cosmos-allow-tentative-writes': 'true' };
  expect((await atB.ask('POST', DOCS, { headers, body: { id: 'alone', pk: 'p' } })).status).toBe(201);
  expect(await run(['cluster', 'credentials', `${root}/new`])).toBe('0');
  const atA = await clientOf(node('A'));
  await eventually(async () => expect((await atA.read(DOCS, 'alone', headers)).status).toBe(200));
  expect(await b.stop()).toMatchObject({ code: 0 });
}, 400_000);

test('cluster up names every missing program', async () => {
  const outcome = await run(['cluster', 'up', `--data=${root}/up`, '--port=0'], { PATH: root });
  expect(outcome).toMatch(/^1 .*etcd is missing \(apt install etcd-server.*patroni is missing \(apt/);
});

test('bad flags are listed together, without a password', async () => {
  const outcome = await run(['node', '--log=mysql://user:secret@host', '--advertise=0.0.0.0']);
  expect(outcome).toMatch(/^2 .*--cluster is required.*--log must be.*--advertise must be/s);
  expect(outcome).not.toContain('secret');
});
