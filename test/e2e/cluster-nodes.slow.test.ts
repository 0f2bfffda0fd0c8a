/** Independent nodes on file logs, which need no other program. `npm run test:cluster` has the engines. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { afterAll, expect, test, vi } from 'vitest';
import { accountResourceId } from '../../src/api/protocol/index.ts';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { unpack } from '../fixtures/recorded-data.ts';
import { freeAddress } from '../kit/ports.mjs';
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
  expect(await run(init)).toMatch(/^0($|.*imports neither the provider's state)/);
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

test('an import that cannot keep further accounts is refused before it writes', async () => {
  const old = launch(['start', '--json', '--port=0', '--regions=West US', `--data=${root}/host`]);
  const { management } = JSON.parse(await old.firstLine());
  const shop = new URL(`${accountResourceId('shop')}?api-version=2025-10-15`, management);
  const body = JSON.stringify({
    properties: { locations: [{ locationName: 'West US', failoverPriority: 0 }] },
  });
  await fetch(shop, { method: 'PUT', body });
  await eventually(async () =>
    expect(await (await fetch(shop)).text()).toContain('"provisioningState":"Succeeded"'),
  );
  await old.stop();
  const outcome = await run([
    ...['cluster', 'init', `${root}/refused`, `--from=${root}/host`, '--log=file'],
    ...['--directory=node://127.0.0.1:1', '--region=West US=https://a.test'],
  ]);
  expect(outcome).toMatch(/^1 .*further accounts \(shop\); importing them needs an etcd/);
  expect(existsSync(`${root}/refused`)).toBe(false);
  expect(readFileSync(`${root}/host/format`, 'utf8')).toMatch(/^\d+\n$/);
}, 200_000);

test('an import of trimmed logs without their checkpoints is refused, and leaves the server usable', async () => {
  const data = `${root}/trimmed`;
  unpack(new URL('../fixtures/b77b74bc-data.json.br', import.meta.url), data);
  rmSync(`${data}/regions/One/checkpoints`, { recursive: true });
  const outcome = await run([
    ...[
      'cluster',
      'init',
      `${root}/lacking`,
      `--from=${data}`,
      '--log=file',
      '--directory=node://127.0.0.1:1',
    ],
    ...['One', 'Two', 'Three'].map((name) => `--region=${name}=https://${name}.test`),
  ]);
  expect(outcome).toMatch(/^1 .*'One' has lost checkpoints/);
  expect(readFileSync(`${data}/format`, 'utf8')).toMatch(/^\d+\n$/);
});

test('a new cluster asks for sign-in on loopback, and its IP rules see the clients of a balancer', async () => {
  const address = await freeAddress();
  const init = [
    'cluster',
    'init',
    `${root}/own`,
    `--directory=node://${address}`,
    '--region=A=https://a.test',
  ];
  expect(await run(init)).toBe('0');
  const flags = [
    '--json',
    '--port=0',
    '--log=file',
    `--advertise=${address}`,
    '--proxy-protocol=127.0.0.0/8',
    '--no-require-tls',
  ];
  const node = launch(['node', ...flags, `--cluster=${root}/own/A.json`, `--data=${root}/own/data`]);
  const { endpoint, management } = JSON.parse(await node.firstLine());
  const { key } = JSON.parse(readFileSync(`${root}/own/admin.json`, 'utf8'));
  // A restore without --key is refused only if the account has this mark.
  expect(readFileSync(`${root}/own/A.json`, 'utf8')).toMatch(/"hasHadOwnKey": ?true/);
  expect((await fetch(`${management}account`)).status).toBe(401);
  expect(await run(['status', `--cluster=${root}/own/admin.json`])).toBe('0');
  const account = new URL(`${accountResourceId('orrery')}?api-version=2025-10-15`, management);
  const body = JSON.stringify({ properties: { ipRules: [{ ipAddressOrRange: '192.0.2.0/24' }] } });
  const headers = { authorization: `Bearer ${key}` };
  expect((await fetch(account, { method: 'PATCH', headers, body })).status).toBe(200);
  const statusFor = async (client: string) => {
    const socket = connect(Number(new URL(endpoint).port), '127.0.0.1');
    socket.write(`PROXY TCP4 ${client} 192.0.2.1 5000 443\r\nGET /dbs HTTP/1.1\r\nhost: a\r\n\r\n`);
    const [head] = await once(socket, 'data');
    socket.destroy();
    return Number(String(head).split(' ')[1]);
  };
  await eventually(async () => expect(await statusFor('198.51.100.7')).toBe(403));
  expect(await statusFor('192.0.2.7')).toBe(401);
  expect(await node.stop()).toMatchObject({ code: 0 });
}, 200_000);

test("further names are in each region's certificate, and stay until they are given again", async () => {
  const regions = ['--region=A=https://a.test', '--region=B=https://b.test'];
  const namesOf = (region: string) => {
    const { cert } = JSON.parse(readFileSync(`${root}/named/${region}.json`, 'utf8')).tls;
    return ['a.test', 'b.test', 'db.test', 'new.test'].filter((name) =>
      new X509Certificate(cert).checkHost(name),
    );
  };
  const init = ['cluster', 'init', `${root}/named`, '--directory=node://127.0.0.1:1', regions[0]];
  expect(await run([...init, '--tls-names=db.test:443'])).toMatch(/^2 .*without a port/);
  expect(await run([...init, '--tls-names=db.test'])).toBe('0');
  expect(await run(['cluster', 'credentials', `${root}/named`, regions[1]])).toBe('0');
  expect(['A', 'B'].map(namesOf)).toEqual(Array(2).fill(['a.test', 'b.test', 'db.test']));
  expect(await run(['cluster', 'credentials', `${root}/named`, '--tls-names=new.test'])).toBe('0');
  expect(namesOf('A')).toEqual(['a.test', 'b.test', 'new.test']);
  const node = ['node', `--cluster=${root}/named/A.json`, '--advertise=127.0.0.1:1', '--log=file'];
  expect(await run([...node, '--etcd-key=key.pem'])).toMatch(/^1 .*--etcd-key needs/);
}, 200_000);

test('cluster up names a missing program', async () => {
  const outcome = await run(['cluster', 'up', `--data=${root}/up`, '--port=0'], { PATH: root });
  expect(outcome).toMatch(/^1 .*etcd is missing \(apt install etcd-server/);
});

test('bad flags are listed together, without a password', async () => {
  const outcome = await run([
    'node',
    '--log=mysql://user:secret@host',
    '--advertise=0.0.0.0',
    '--proxy-protocol=10.0.0',
  ]);
  expect(outcome).toMatch(
    /^2 .*--cluster is required.*--log must be.*--advertise must be.*--proxy-protocol must/s,
  );
  expect(outcome).not.toContain('secret');
});
