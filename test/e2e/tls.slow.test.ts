/** `--require-tls` and the renewal of certificates, on every port of every kind of deployment. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { connect as connectTls } from 'node:tls';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { createDevelopmentCertificates } from '../../src/runtime/index.ts';
import { frame } from '../kit/cql-client.ts';
import { messageOf } from '../kit/mongo-client.ts';
import { freeAddress } from '../kit/ports.mjs';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const host = '127.0.0.1';
const root = mkdtempSync(`${tmpdir()}/orrery-tls-`);
afterAll(() => rmSync(root, { recursive: true, force: true }));

function launch(command: string, ...flags: string[]): ServerProcess {
  const server = new ServerProcess(flags, {}, LAUNCH, command);
  onTestFinished(async () => void (await server.stop('SIGKILL')));
  return server;
}

/** The server's first bytes; none if it closes the connection. */
function exchange(port: number, request: Buffer, ca?: string): Promise<string> {
  const socket =
    ca === undefined ? connect({ host, port }) : connectTls({ host, port, ca, servername: 'localhost' });
  socket.write(request);
  return new Promise((resolve) => {
    socket.once('data', (data) => resolve(data.toString('latin1'))).once('close', () => resolve(''));
    socket.on('error', () => resolve(''));
  }).finally(() => socket.destroy());
}

async function serialAt(port: number, ca: string): Promise<string> {
  const socket = connectTls({ host, port, ca, servername: 'localhost' });
  await once(socket, 'secureConnect');
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

const get = (path: string) => Buffer.from(`GET ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`);

async function expectOnlyTls({ sql, mongo, cassandra, gremlin, table }, ca: string): Promise<void> {
  const cases = [
    [sql, get('/dbs'), /^HTTP\/1.1 403/, /^HTTP\/1.1 401/],
    [table, get('/Tables'), /^HTTP\/1.1 400/, /^HTTP\/1.1 403/],
    [gremlin, get('/'), /^HTTP\/1.1 403/, /^HTTP\/1.1 426/],
    [mongo, messageOf({ hello: 1 }), /requires TLS/, /isWritablePrimary/],
    [cassandra, frame(5), /requires TLS/, /CQL_VERSION/],
  ];
  for (const [port, request, plain, secured] of cases) {
    expect(await exchange(port, request)).toMatch(plain);
    expect(await exchange(port, request, ca)).toMatch(secured);
  }
}

const portIn = (text: string) => Number(/:(\d+)(\/|$)/.exec(text)[1]);
const portsOf = ({ endpoint, apis }) => ({
  sql: portIn(endpoint),
  ...Object.fromEntries(Object.entries(apis).map(([api, how]) => [api, portIn(how.contactPoint ?? how)])),
});

test.each([1, 2])('a server with %i workers requires TLS, and reloads its certificate', async (workers) => {
  const first = await createDevelopmentCertificates({ nowMs: Date.now() - 390 * 86_400_000 });
  const ca = first.authority.cert;
  const [cert, key, seed] = ['cert.pem', 'key.pem', 'seed.json'].map((name) => `${root}/${workers}-${name}`);
  const install = (pair) => [writeFileSync(cert, pair.cert), writeFileSync(key, pair.key)];
  install(first);
  const container = { id: 'c', partitionKey: '/pk', items: [{ id: 'seeded', pk: 'seeded' }] };
  writeFileSync(seed, JSON.stringify({ databases: [{ id: 'd', containers: [container] }] }));
  const server = launch(
    ...['start', '--json', '--port=0', '--ephemeral', '--regions=A', `--workers=${workers}`, '--require-tls'],
    ...[`--tls-cert=${cert}`, `--tls-key=${key}`, `--seed=${seed}`],
  );
  const ready = JSON.parse(await server.firstLine());
  expect(JSON.stringify(ready)).not.toMatch(/http:|ws:|=http;/);
  expect(ready.apis).toMatchObject({ mongo: expect.stringContaining('tls=true'), cassandra: { tls: true } });
  const places = [ready, ...ready.regions].map(portsOf);
  for (const ports of places) await expectOnlyTls(ports, ca);
  for (const { endpoint } of [ready, ...ready.regions])
    expect((await new SqlClient(endpoint, ca).read('/dbs/d/colls/c/docs', 'seeded')).status).toBe(200);
  const management = portIn(ready.management);
  expect(await exchange(places[0].sql, get('/ready'))).toMatch(/^HTTP\/1.1 200/);
  expect(await exchange(management, get('/readyz'))).toMatch(/^HTTP\/1.1 200/);
  expect(await exchange(management, get('/metrics'))).toMatch(/^HTTP\/1.1 403/);
  expect(await exchange(management, get('/metrics'), ca)).toMatch(/^HTTP\/1.1 200/);

  expect(server.stderr).toContain('the certificate of --tls-cert expires on');
  const second = await createDevelopmentCertificates({ nowMs: Date.now(), authority: first.authority });
  install(second);
  for (const port of [management, ...places.flatMap(Object.values)])
    await expect
      .poll(() => serialAt(port, ca), { timeout: 20_000 })
      .toBe(new X509Certificate(second.cert).serialNumber);
  expect(await server.stop()).toMatchObject({ code: 0 });
});

test('a node requires TLS, and reloads renewed credentials', async () => {
  const address = await freeAddress();
  const folder = `${root}/cluster`;
  const init = ['init', folder, `--directory=node://${address}`, '--region=A=https://a.test'];
  expect(await launch('cluster', ...init, `--key=${WELL_KNOWN_KEY}`).exited).toMatchObject({ code: 0 });
  const node = launch(
    ...['node', '--json', '--port=0', '--log=file', `--advertise=${address}`, '--require-tls'],
    ...[`--cluster=${folder}/A.json`, `--data=${root}/node`],
  );
  const { endpoint, management, apiPorts } = JSON.parse(await node.firstLine());
  const ca = readFileSync(`${folder}/ca.pem`, 'utf8');
  const ports = { sql: portIn(endpoint), ...apiPorts };
  await expectOnlyTls(ports, ca);
  for (const probe of ['/alive', '/ready'])
    expect(await exchange(ports.sql, get(probe))).toMatch(/^HTTP\/1.1 200/);
  expect((await fetch(`${management}cluster`)).status, 'management is on loopback').toBe(200);

  expect(await launch('cluster', 'credentials', folder).exited).toMatchObject({ code: 0 });
  const { serialNumber } = new X509Certificate(JSON.parse(readFileSync(`${folder}/A.json`, 'utf8')).tls.cert);
  for (const port of Object.values(ports))
    await expect.poll(() => serialAt(port, ca), { timeout: 20_000 }).toBe(serialNumber);
  const status = () => launch('status', `--cluster=${folder}/admin.json`).exited;
  await expect.poll(status, { timeout: 30_000 }).toMatchObject({ code: 0 });
});
