import { mkdtemp, rm } from 'node:fs/promises';
import { request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { manage, pause, type Ready, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';

/** One server for all: each test leaves it healed and whole. */
let data: string;
let server: ServerProcess;
let ready: Ready;
let everybody: SqlClient[];

beforeAll(async () => {
  data = await mkdtemp(join(tmpdir(), 'orrery-e2e-'));
  const flags = ['--regions', 'One,Two,Three', '--isolation', 'process', '--apis', 'sql', '--data', data];
  // A write of the consistency prober would end the convergence that a test has waited for.
  ({ server, ready } = await ServerProcess.start(...flags, '--probe-seconds', '0'));
  everybody = [ready.endpoint, ...ready.regions.map(({ endpoint }) => endpoint)].map(
    (endpoint) => new SqlClient(endpoint),
  );
  await client(0).makeContainer('d', 'c', 13_000);
});
afterAll(async () => {
  for (const each of everybody) each.close();
  const { code } = await server.stop();
  await rm(data, { recursive: true, force: true });
  expect(code).toBe(0);
});

/** 0: by the global endpoint; else of that region. */
function client(place: number): SqlClient {
  const found = everybody[place];
  if (found === undefined) throw new RangeError(`there is no region ${place}`);
  return found;
}

async function post(path: string, body: unknown): Promise<void> {
  const { status, json } = await manage(ready, 'POST', path, body);
  expect([status, json]).toEqual([200, expect.anything()]);
}

async function fault(body: unknown): Promise<() => Promise<void>> {
  const { json } = await manage(ready, 'POST', '/faults', body);
  return async () => {
    expect((await manage(ready, 'DELETE', `/faults/${json.id}`)).status).toBe(200);
  };
}

/** Undefined when nobody answers there. */
const statusAt = (place: number) =>
  client(place)
    .read(DOCS, 'one')
    .then(
      ({ status }) => status,
      () => undefined,
    );
const quiesce = () => post('/faults/quiesce', { timeoutMs: 20_000 });
const readiness = async () => (await manage(ready, 'GET', '/readyz')).status;

/** Waits until `isSo`, for five seconds at most. */
async function soon(isSo: () => Promise<boolean>): Promise<void> {
  for (let left = 100; left > 0 && !(await isSo()); left--) await pause(50);
  expect(await isSo()).toBe(true);
}

test('each region is a process, and what one takes all get', async () => {
  expect(server.children()).toHaveLength(3);
  expect((await client(1).create(DOCS, 'one')).status).toBe(201);
  expect((await client(3).create(DOCS, 'three')).status).toBe(201);
  await quiesce();
  for (const place of [0, 1, 2, 3]) {
    expect((await client(place).read(DOCS, 'one')).status).toBe(200);
    expect((await client(place).read(DOCS, 'three')).status).toBe(200);
  }
});

test.runIf(process.platform === 'linux')(
  'the ports between the processes tell a stranger nothing, and hang up',
  async () => {
    const announced = JSON.stringify(ready).match(/(?<=127\.0\.0\.1:)\d+/g) ?? [];
    const inner = server.ports().filter((port) => !announced.includes(`${port}`));
    // The supervisor's, and one for each node.
    expect(inner).toHaveLength(1 + 3);
    const visits = inner.map(async (port) => {
      let heard = '';
      const socket = connect(port, '127.0.0.1').on('error', () => undefined);
      socket.on('data', (chunk) => {
        heard += chunk;
      });
      // How a frame of 256 bytes begins.
      socket.write(Buffer.concat([Buffer.from([0, 0, 1, 0]), Buffer.alloc(100)]));
      const closed = new Promise((resolve) => socket.once('close', () => resolve(true)));
      const isClosed = await Promise.race([closed, pause(5_000).then(() => false)]);
      socket.destroy();
      return { heard, isClosed };
    });
    expect(await Promise.all(visits)).toEqual(inner.map(() => ({ heard: '', isClosed: true })));
  },
);

test('killed, the region is away and the global endpoint goes on; started, it has what it had', async () => {
  await post('/faults/kill', { region: 'One' });
  expect(await readiness()).toBe(503);
  expect((await manage(ready, 'POST', '/faults/kill', { region: 'One' })).status).toBe(409);
  // Official clients turn to another region when they are told this, and not when nobody answers.
  const told = await client(1).read(DOCS, 'one');
  expect([told.status, told.json.code]).toEqual([503, 'ServiceUnavailable']);
  expect((await client(0).create(DOCS, 'meanwhile')).status).toBe(201);
  // Two at once are no more than one.
  const starts = [1, 2].map(() => manage(ready, 'POST', '/faults/start', { region: 'One' }));
  expect((await Promise.all(starts)).map(({ status }) => status).sort()).toEqual([200, 409]);
  expect(await readiness()).toBe(200);
  await quiesce();
  expect((await client(1).read(DOCS, 'one')).status).toBe(200);
  expect((await client(1).read(DOCS, 'meanwhile')).status).toBe(200);
});

test('wiped, it learns everything from the others before it answers', async () => {
  expect((await manage(ready, 'POST', '/faults/wipe', { region: 'Two' })).status).toBe(409);
  await post('/faults/kill', { region: 'Two' });
  await post('/faults/wipe', { region: 'Two' });
  await post('/faults/start', { region: 'Two' });
  expect((await client(2).read(DOCS, 'one')).status).toBe(200);
  expect((await client(2).create(DOCS, 'after-the-wipe')).status).toBe(201);
  await quiesce();
  expect((await client(1).read(DOCS, 'after-the-wipe')).status).toBe(200);
});

test('having learnt it once, it starts although nobody can be reached', async () => {
  const heal = await fault({ kind: 'isolate', region: 'Two' });
  await client(1).create(DOCS, 'not-for-two');
  await post('/faults/kill', { region: 'Two' });
  await post('/faults/start', { region: 'Two' });
  expect((await client(2).read(DOCS, 'one')).status).toBe(200);
  await heal();
  await quiesce();
});

test('a cut is in force when it is answered, and faults last over the life of a process', async () => {
  await fault({ kind: 'cut', from: 'One', to: 'Three', direction: 'both' });
  await fault({ kind: 'cut', from: 'Two', to: 'Three', direction: 'both' });
  await client(1).create(DOCS, 'cut-off');
  await post('/faults/kill', { region: 'Three' });
  await post('/faults/start', { region: 'Three' });
  await pause(300);
  expect((await client(3).read(DOCS, 'cut-off')).status).toBe(404);
  const differing = await manage(ready, 'GET', '/replication');
  expect(JSON.stringify(differing.json)).toContain('"region":"Three"');
  await quiesce();
  expect((await client(3).read(DOCS, 'cut-off')).status).toBe(200);
});

test('a paused process holds up neither the start of another nor the global endpoint', async () => {
  const heal = await fault({ kind: 'pause', region: 'One' });
  expect((await client(0).read(DOCS, 'one')).status).toBe(200);
  await post('/faults/kill', { region: 'Two' });
  await post('/faults/start', { region: 'Two' });
  // A start that waited for the paused region would return at its timeout, before Two serves.
  expect(await statusAt(2)).toBe(200);
  const waiting = client(1).read(DOCS, 'one');
  expect(await Promise.race([waiting, pause(300).then(() => 'waits')])).toBe('waits');
  await heal();
  expect((await waiting).status).toBe(200);
  await quiesce();
});

test('what is paused when it is killed is paused again when it is started', async () => {
  const heal = await fault({ kind: 'pause', region: 'Three' });
  await post('/faults/kill', { region: 'Three' });
  await post('/faults/start', { region: 'Three' });
  const waiting = client(3).read(DOCS, 'one');
  expect(await Promise.race([waiting, pause(300).then(() => 'waits')])).toBe('waits');
  await heal();
  expect((await waiting).status).toBe(200);
});

test('a region that is removed answers what it was being asked', async () => {
  await post('/regions/add', { region: 'Four' });
  const account = await client(0).ask('GET', '/');
  const locations = account.json.readableLocations as { name: string; databaseAccountEndpoint: string }[];
  const four = locations.find(({ name }) => name === 'Four')?.databaseAccountEndpoint ?? '';
  const asked = request(new URL(DOCS, four), { method: 'POST', headers: { 'content-length': 2 } });
  const status = new Promise((resolve, reject) => {
    asked.on('response', (response) => resolve(response.resume().statusCode));
    asked.on('error', reject);
  });
  await new Promise<void>((written) => asked.write('{', () => written()));
  await Promise.all([post('/regions/remove', { region: 'Four' }), pause(400).then(() => asked.end('}'))]);
  expect(await status).toBe(403);
});

test('connections to the global endpoint leave a region that is taken offline', async () => {
  const [asking, reading] = [new SqlClient(ready.endpoint), new SqlClient(ready.endpoint)];
  const listed = async () => {
    const { status, json } = await asking.ask('GET', '/');
    expect(status).toBe(200);
    return (json.readableLocations as { name: string }[]).map(({ name }) => name);
  };
  const [first, ...others] = await listed();
  expect((await reading.read(DOCS, 'one')).status).toBe(200);
  await post('/regions/offline', { region: first });
  try {
    expect(await listed()).toEqual(others);
    expect((await asking.read(DOCS, 'one')).status).toBe(200);
    expect((await reading.read(DOCS, 'one')).status).toBe(200);
  } finally {
    for (const each of [asking, reading]) each.close();
    await post('/regions/online', { region: first });
    expect((await manage(ready, 'PATCH', '/account', { regions: [first, ...others] })).status).toBe(200);
    await quiesce();
  }
});

test('a process that dies by itself is restarted, and by hand if it dies again at once', async () => {
  const before = server.children();
  process.kill(before[0], 'SIGKILL');
  const successor = () => server.children().find((pid) => !before.includes(pid));
  await soon(async () => successor() !== undefined && (await readiness()) === 200);
  expect(server.stderr).toContain('signal SIGKILL); restarting it');
  const victim = successor();
  process.kill(victim ?? 0, 'SIGKILL');
  await soon(async () => (await readiness()) === 503);
  await soon(async () => {
    const statuses = await Promise.all([1, 2, 3].map((place) => statusAt(place)));
    return statuses.filter((status) => status === 503).length === 1;
  });
  expect(server.stderr).toMatch(/region (One|Two|Three): its process ended \(code null, signal SIGKILL\)/);
  await quiesce();
  expect(await readiness()).toBe(200);
  expect(server.children()).toHaveLength(3);
});

test('while a region starts again its port tells clients to go elsewhere', async () => {
  await post('/faults/kill', { region: 'One' });
  let isStarted = false;
  const starting = post('/faults/start', { region: 'One' }).finally(() => {
    isStarted = true;
  });
  const statuses: (number | undefined)[] = [];
  for (; !isStarted; await pause(5)) statuses.push(await statusAt(1));
  await starting;
  const count = (status?: number) => statuses.filter((each) => each === status).length;
  // Nobody answers for the moment in which the port changes hands.
  expect(count(undefined)).toBeLessThan(count(503));
  await quiesce();
});

test('a paused region cannot collect, and that is said at once', async () => {
  const resume = await fault({ kind: 'pause', region: 'Two' });
  const { status } = await manage(ready, 'POST', '/faults/collect', { region: 'Two' });
  await resume();
  expect(status).toBe(409);
});

test('quiesce with timeout 0 succeeds after convergence', async () => {
  await quiesce();
  for (let round = 0; round < 20; round++) await post('/faults/quiesce', { timeoutMs: 0 });
});
