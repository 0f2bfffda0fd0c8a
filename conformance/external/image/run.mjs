// Builds both images of the Dockerfile on a base from `debootstrap`, starts each one's entry point as its
// user, and uses it through a forwarded port. `--folder DIR` keeps the images, and `--only base|build|test`
// runs one step.
// Needs: Root, `buildah`, `debootstrap`, Debian's and npm's registries, and the default ports.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { Agent } from 'node:https';
import { connect, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { resolve } from 'node:path';
import { test } from 'node:test';
import { parseArgs } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { WELL_KNOWN_KEY } from '../../../dist/config/index.js';
import { isFree } from '../../../test/kit/ports.mjs';
import { makeDataFolder, readyLine, startProcess, within } from '../../harness/program.mjs';
import { notRun, requireProgram } from '../../harness/requirements.mjs';
import { buildahIn, buildBase, buildImages } from './build.mjs';

const PEM = 'cosmos/appdata/.system/profiles/Client/AppData/Local/CosmosDBEmulator/emulator.pem';

const { values } = parseArgs({ options: { folder: { type: 'string' }, only: { type: 'string' } } });
const wants = (step) => (values.only ?? step) === step;
for (const program of ['buildah', 'debootstrap'])
  requireProgram(program, 'Debian has a package of that name');
if (process.getuid() !== 0) notRun('debootstrap and buildah need root');
const folder = resolve(values.folder ?? (await makeDataFolder()));
mkdirSync(folder, { recursive: true });
if (wants('base')) buildBase(folder);
if (wants('build')) buildImages(folder);
if (!wants('test')) process.exit(0);
// Without a container engine, the image listens on this machine's own ports.
for (const port of [1234, 8080, 8081, 8082, 8083, 8084, 8090])
  if (!(await isFree(port))) notRun(`Port ${port} is in use: stop its server`);

// An engine's published ports reach a container from beyond its loopback.
const OUTSIDE =
  Object.values(networkInterfaces())
    .flat()
    .find(({ family, address }) => family === 'IPv4' && !address.startsWith('127.'))?.address ??
  notRun('This machine has no address besides loopback');

const [program, ...storage] = buildahIn(folder);
const buildah = (...argv) => execFileSync(program, [...storage, ...argv], { encoding: 'utf8' }).trim();

/** `buildah run` applies the image's user and variables. The command is what `docker run` would make of `args`. */
function createContainer(t, image) {
  const { config } = JSON.parse(buildah('inspect', '--type=image', image)).Docker;
  const name = buildah('from', '--pull-never', image);
  const inside = (...flags) => ['run', '--isolation=chroot', ...flags, name, '--'];
  const exec = (...argv) => buildah(...inside(), ...argv);
  const stops = [];
  t.after(async () => {
    await Promise.all(stops.map((stop) => stop()));
    buildah('rm', name);
  });
  async function start(isReady, args = config.Cmd ?? [], ...flags) {
    const running = startProcess([program, ...storage, ...inside(...flags), ...config.Entrypoint, ...args]);
    const stop = () => {
      running.child.kill('SIGTERM');
      return within(30_000, running.exited, 'the container does not stop');
    };
    stops.push(stop);
    await readyLine(running, isReady);
    return stop;
  }
  return { exec, start, checkHealth: () => exec(...config.Healthcheck.Test.slice(1)) };
}

/** Publishes a port under another number. */
async function forward(t, port) {
  const sockets = [];
  const server = createServer((client) => {
    const upstream = connect(port, OUTSIDE);
    for (const socket of [client, upstream]) sockets.push(socket.on('error', () => socket.destroy()));
    client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return server.address().port;
}

async function expectRefusal(t, port) {
  const response = await fetch(`http://127.0.0.1:${await forward(t, port)}/`);
  assert.equal(response.status, 403);
  assert.match(await response.text(), /ORRERY_ALLOW_PUBLIC_KEY/);
}

async function openOrders(t, endpoint, agent) {
  const client = new CosmosClient({ endpoint, key: WELL_KNOWN_KEY, agent });
  t.after(() => client.dispose());
  const { readableLocations } = (await client.getDatabaseAccount()).resource;
  assert.deepEqual([...new Set(readableLocations.map((one) => one.databaseAccountEndpoint))], [endpoint]);
  const { database } = await client.databases.createIfNotExists({ id: 'shop' });
  return (await database.containers.createIfNotExists({ id: 'orders', partitionKey: '/id' })).container;
}

test('the server runs as its user, passes its health check, and keeps its data through a stop', async (t) => {
  const { exec, start, checkHealth } = createContainer(t, 'orrery-server');
  const isReady = (line) => line.startsWith('orrery ready');
  const stopClosed = await start(isReady);
  for (const port of [8081, 8090]) await expectRefusal(t, port);
  checkHealth();
  await stopClosed();
  const startOpen = () => start(isReady, undefined, '--env=ORRERY_ALLOW_PUBLIC_KEY=true');
  const stop = await startOpen();
  const endpoint = `http://127.0.0.1:${await forward(t, 8081)}/`;
  const orders = await openOrders(t, endpoint);
  await orders.items.create({ id: '1', total: 42 });
  await orders.scripts.storedProcedures.create({
    id: 's',
    body: 'function () { getContext().getResponse().setBody(7); }',
  });
  assert.equal((await orders.scripts.storedProcedure('s').execute('1')).resource, 7);
  assert.equal(exec('stat', '--format=%U', '/data/format'), 'node');
  checkHealth();
  assert.match(await (await fetch(`http://127.0.0.1:${await forward(t, 8090)}/`)).text(), /<html/);
  await stop();
  await assert.rejects(fetch(`${endpoint}alive`, { signal: AbortSignal.timeout(1_000) }));
  await startOpen();
  const again = await openOrders(t, `http://127.0.0.1:${await forward(t, 8081)}/`);
  assert.equal((await again.item('1', '1').read()).resource.total, 42);
});

test("the emulator takes the emulator's arguments and variables, and has its certificate file", async (t) => {
  const { exec, start, checkHealth } = createContainer(t, 'orrery-emulator');
  await start((line) => line === 'Started', ['--protocol', 'https'], '--env=ENABLE_TELEMETRY=false');
  const agent = new Agent({ ca: exec('cat', `${exec('node', '-p', 'os.tmpdir()')}/${PEM}`) });
  const orders = await openOrders(t, `https://localhost:${await forward(t, 8081)}/`, agent);
  assert.equal((await orders.items.create({ id: '1' })).statusCode, 201);
  assert.equal(exec('stat', '--format=%U', '/data/format'), 'node');
  checkHealth();
  await expectRefusal(t, 1234);
  assert.match(exec('orrery', 'status'), /South Central US/);
});
