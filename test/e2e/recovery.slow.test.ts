import { execFileSync } from 'node:child_process';
import { cp, open, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage, pause, type Ready, ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const REGIONS = ['--regions', 'One,Two'];

const own = ownServers();
const { running, clients } = own;

async function start(
  ...flags: string[]
): Promise<{ server: ServerProcess; ready: Ready; client: SqlClient }> {
  const regions = flags.includes('--regions') ? [] : REGIONS;
  const started = await ServerProcess.start('--data', own.data, ...regions, ...flags);
  running.push(started.server);
  return { ...started, client: clientOf(started.ready.endpoint) };
}

function clientOf(endpoint: string): SqlClient {
  const client = new SqlClient(endpoint);
  clients.push(client);
  return client;
}

async function idsIn(endpoint: string): Promise<Set<string>> {
  const ids = new Set<string>();
  const client = clientOf(endpoint);
  for (let continuation = ''; ;) {
    const headers = {
      'x-ms-max-item-count': '1000',
      ...(continuation && { 'x-ms-continuation': continuation }),
    };
    const page = await client.ask('GET', DOCS, { headers });
    for (const { id } of page.json.Documents as { id: string }[]) ids.add(id);
    continuation = String(page.headers['x-ms-continuation'] ?? '');
    if (continuation === '') return ids;
  }
}

/** Until both regions hold every one of `ids`. */
async function expectEverywhere(ready: Ready, ids: ReadonlySet<string>): Promise<void> {
  for (const { endpoint } of ready.regions) {
    const deadline = Date.now() + 60_000;
    let missing: string[];
    do {
      const found = await idsIn(endpoint);
      missing = [...ids].filter((id) => !found.has(id));
      if (missing.length > 0) await pause(100);
    } while (missing.length > 0 && Date.now() < deadline);
    expect(missing).toEqual([]);
  }
}

describe('the store is only a view', () => {
  async function fill(): Promise<Set<string>> {
    const { server, client } = await start();
    await client.makeContainer('d', 'c');
    const ids = new Set<string>();
    for (let n = 0; n < 200; n++) {
      const { status } = await client.create(DOCS, `i${n}`, { n });
      expect(status).toBe(201);
      ids.add(`i${n}`);
    }
    await server.stop();
    return ids;
  }
  const storeOf = (region: string) => join(own.data, 'regions', region, 'store');

  test('deleted, it is made again from the log', async () => {
    const ids = await fill();
    for (const region of ['One', 'Two']) await rm(storeOf(region), { recursive: true });
    const { ready } = await start();
    await expectEverywhere(ready, ids);
  });

  test('damaged where its items lie, it is found out and made again', async () => {
    const ids = await fill();
    const files = (await readdir(storeOf('One'))).filter((name) => name.endsWith('.run'));
    for (const name of files) {
      const path = join(storeOf('One'), name);
      const { size } = await stat(path);
      await writeFile(path, Buffer.alloc(size, 0xab));
    }
    const { ready } = await start();
    await expectEverywhere(ready, ids);
  });

  test('damaged beyond opening, it is set aside and made again', async () => {
    const ids = await fill();
    await writeFile(join(storeOf('One'), 'runs.manifest'), 'garbage');
    const { ready, server } = await start();
    await expectEverywhere(ready, ids);
    expect(server.stderr).toContain('Set aside as runs.manifest.1.damaged');
  });
});

describe('a log that is damaged in the middle', () => {
  /** Overwrites bytes amid the items of a region, of which many more follow, and deletes its store. */
  async function damage(region: string): Promise<{ path: string; segment: string; size: number }> {
    const folder = join(own.data, 'regions', region, 'log');
    const segment = (await readdir(folder)).filter((name) => name.endsWith('.segment')).sort()[0] ?? '';
    const path = join(folder, segment);
    const file = await open(path, 'r+');
    const { bytesRead, buffer } = await file.read(Buffer.alloc(1 << 20), 0, 1 << 20, 0);
    const offset = buffer.subarray(0, bytesRead).indexOf('"i40"') + 2;
    await file.write(Buffer.from('!'), 0, 1, offset);
    await file.close();
    await rm(join(own.data, 'regions', region, 'store'), { recursive: true });
    return { path, segment, size: (await stat(path)).size };
  }

  async function fill(...flags: string[]): Promise<Set<string>> {
    const { server, ready, client } = await start(...flags);
    await client.makeContainer('d', 'c');
    const ids = new Set<string>();
    for (let n = 0; n < 100; n++) {
      await client.create(DOCS, `i${n}`, { filler: 'x'.repeat(1000) });
      ids.add(`i${n}`);
    }
    await expectEverywhere(ready, ids);
    await server.stop();
    return ids;
  }

  test.each(['none', 'process'])('keeps that region down, and no other (isolation %s)', async (isolation) => {
    const flags = ['--isolation', isolation];
    const ids = await fill(...flags);
    const { path, segment, size } = await damage('One');

    const { server, ready, client } = await start(...flags);
    const found = new RegExp(`log segment ${segment} is damaged at offset \\d+`);
    expect(ready.down).toEqual([{ name: 'One', reason: expect.stringMatching(found) }]);
    expect(server.stderr).toMatch(new RegExp(`"msg":"region One stays down: ${found.source}`));
    const readiness = await manage(ready, 'GET', '/readyz');
    expect(readiness.status).toBe(503);
    expect(readiness.json.reason).toMatch(new RegExp(`^not running: One \\(${found.source}`));
    expect((await manage(ready, 'GET', '/healthz')).status).toBe(200);
    // The other one answers, also at the global endpoint.
    expect((await client.read(DOCS, 'i40')).status).toBe(200);
    expect((await client.create(DOCS, 'later')).status).toBe(201);
    // Nothing was cut off or mended behind the operator's back, and it is found again.
    expect((await stat(path)).size).toBe(size);
    const again = await manage(ready, 'POST', '/faults/start', { region: 'One' });
    expect([again.status, again.json.message]).toEqual([503, expect.stringMatching(found)]);
    const quiet = await manage(ready, 'POST', '/faults/quiesce', { timeoutMs: 300 });
    expect([quiet.status, quiet.json.differences]).toEqual([
      504,
      [{ region: 'One', reason: expect.stringMatching(found) }],
    ]);

    // Given up, it takes everything from the other one.
    expect((await manage(ready, 'POST', '/faults/wipe', { region: 'One' })).status).toBe(200);
    expect((await manage(ready, 'GET', '/readyz')).json.reason).toBe('not running: One');
    expect((await manage(ready, 'POST', '/faults/start', { region: 'One' })).status).toBe(200);
    expect((await manage(ready, 'GET', '/readyz')).status).toBe(200);
    const account = await client.ask('GET', '/');
    const places = account.json.writableLocations as { name: string; databaseAccountEndpoint: string }[];
    const endpoint = places.find(({ name }) => name === 'One')?.databaseAccountEndpoint ?? '';
    await expectEverywhere({ ...ready, regions: [{ name: 'One', endpoint }] }, new Set([...ids, 'later']));
  });

  test('and found while the region serves is repaired, and a wiped region is seeded past it', async () => {
    const flags = REGIONS;
    const first = await start(...flags);
    await first.client.makeContainer('d', 'c');
    const ids = new Set<string>();
    // More than a first segment holds: those that are full are looked at when they are read.
    for (let n = 0; n < 8; n++) {
      const { status } = await first.client.create(DOCS, `i${n}`, { filler: 'x'.repeat(1_000_000) });
      expect(status).toBe(201);
      ids.add(`i${n}`);
    }
    await expectEverywhere(first.ready, ids);
    await first.server.stop();
    const folder = join(own.data, 'regions', 'One', 'log');
    const segments = (await readdir(folder)).filter((name) => name.endsWith('.segment')).sort();
    expect(segments.length).toBeGreaterThan(1);
    const file = await open(join(folder, segments[0] ?? ''), 'r+');
    await file.write(Buffer.from('!'), 0, 1, 2_000_000);
    await file.close();

    const { server, ready } = await start(...flags);
    expect(ready.down).toBeUndefined();
    for (const action of ['kill', 'wipe', 'start'])
      expect((await manage(ready, 'POST', `/faults/${action}`, { region: 'Two' })).status).toBe(200);
    await expectEverywhere(ready, ids);
    await expect
      .poll(() => server.stderr, { timeout: 10_000 })
      .toMatch(/region One: log segment .* log begins at/);
    await expect.poll(async () => (await manage(ready, 'GET', '/readyz')).status).toBe(200);
  });

  test('in every region refuses to start, naming segment and offset', async () => {
    await fill();
    const { path, segment, size } = await damage('One');
    await damage('Two');
    const refused = new ServerProcess(['--port', '0', '--data', own.data, ...REGIONS]);
    running.push(refused);
    expect((await refused.exited).code).toBe(1);
    expect(refused.stderr).toContain(segment);
    expect(refused.stderr).toMatch(/offset \d+/);
    expect((await stat(path)).size).toBe(size);
  });
});

test.each(['none', 'process'])(
  'an older copy of one region takes it down alone (isolation %s)',
  async (isolation) => {
    const flags = ['--isolation', isolation];
    const one = join(own.data, 'regions', 'One');
    const first = await start(...flags);
    await first.client.makeContainer('d', 'c');
    await first.client.create(DOCS, 'before');
    await first.server.stop();
    await cp(one, `${one}.copy`, { recursive: true });
    const second = await start(...flags);
    await second.client.create(DOCS, 'after');
    await expectEverywhere(second.ready, new Set(['before', 'after']));
    await second.server.stop();
    await rm(one, { recursive: true });
    await rename(`${one}.copy`, one);

    const { server, ready } = await start(...flags);
    const reason = async () => String((await manage(ready, 'GET', '/readyz')).json.reason);
    while (!(await reason()).startsWith('not running: One')) await pause(50);
    expect(server.stderr).toContain('is a copy from an earlier time');
    expect((await manage(ready, 'POST', '/faults/wipe', { region: 'One' })).status).toBe(200);
    expect((await manage(ready, 'POST', '/faults/start', { region: 'One' })).status).toBe(200);
    await expectEverywhere(ready, new Set(['before', 'after']));
  },
);

test('an older copy of everything gives no number out again to what is written after --restored', async () => {
  const first = await start();
  await first.client.makeContainer('d', 'c');
  await first.client.create(DOCS, 'before');
  await first.server.stop();
  await cp(own.data, `${own.data}.copy`, { recursive: true });
  const second = await start();
  const { headers } = await second.client.create(DOCS, 'lost');
  await second.server.stop();
  await rm(own.data, { recursive: true });
  await rename(`${own.data}.copy`, own.data);

  const { ready, client } = await start('--restored');
  expect((await client.create(DOCS, 'after')).status).toBe(201);
  await expectEverywhere(ready, new Set(['before', 'after']));
  const token = { 'x-ms-session-token': String(headers['x-ms-session-token']) };
  const read = await client.read(DOCS, 'after', token);
  expect([read.status, read.headers['x-ms-substatus']], 'what the token names is lost').toEqual([
    404,
    '1002',
  ]);
});

test('a start goes on while it waits for nothing but a write from far away', async () => {
  const first = await start();
  await first.client.makeContainer('d', 'c');
  await manage(first.ready, 'POST', '/faults', { kind: 'isolate', region: 'Two' });
  await first.client.create(DOCS, 'lacking');
  await first.server.stop('SIGKILL');

  const { ready } = await start('--restored', '--latency', '100');
  await expectEverywhere(ready, new Set(['lacking']));
});

test('a region makes its views anew for what an older disk led to and nobody remembered in time', async () => {
  const [last, ids] = [join(own.data, 'regions', 'Three'), new Set(['x', 'y'])];
  const { server, ready, client } = await start('--regions', 'One,Two,Three');
  const post = async (path: string, body: object) => {
    const { status, json } = await manage(ready, 'POST', path, body);
    expect([path, status]).toEqual([path, 200]);
    return json;
  };
  const restart = async (region: string, between: () => Promise<unknown>) => {
    await post('/faults/kill', { region });
    await between();
    await post('/faults/start', { region });
  };
  await client.makeContainer('d', 'c');
  for (const id of ids) await client.create(DOCS, id);
  await expectEverywhere(ready, ids);
  await restart('Three', () => cp(last, `${last}.copy`, { recursive: true }));
  expect((await client.ask('DELETE', `${DOCS}/x`, { headers: keyHeader('x') })).status).toBe(204);
  const marks = async () => {
    const rows = (await manage(ready, 'GET', '/replication')).json as unknown as { tombstones: number }[];
    return [rows.length, ...rows.map(({ tombstones }) => tombstones)];
  };
  await expect.poll(marks, { timeout: 10_000 }).toEqual([3, 0, 0, 0]);

  await restart('Three', async () => {
    await rm(last, { recursive: true });
    await rename(`${last}.copy`, last);
    // As with a copy from the same start, no count shows that it is older.
    await rm(join(own.data, 'account', 'known-logs'), { recursive: true });
    await restart('Two', () => post('/faults/wipe', { region: 'Two' }));
    await post('/faults', { kind: 'cut', from: 'One', to: 'Three', direction: 'both' });
    await post('/faults', { kind: 'cut', from: 'Two', to: 'Three', direction: 'both' });
  });
  const atThree = clientOf(ready.regions[2]?.endpoint ?? '');
  const headers = { ...keyHeader('x'), 'x-ms-documentdb-is-upsert': 'true' };
  const body = { id: 'x', pk: 'x', of: 'the dead' };
  expect((await atThree.ask('POST', DOCS, { headers, body })).status).toBe(200);
  const [, second] = (await manage(ready, 'GET', '/faults')).json as unknown as { id: string }[];
  await manage(ready, 'DELETE', `/faults/${second?.id}`);
  await expect
    .poll(() => server.stderr, { timeout: 10_000 })
    .toMatch(/region One: write .* rebuilding that partition/);
  expect(await post('/faults/quiesce', { timeoutMs: 20_000 })).toEqual({ equal: true });
  for (const { endpoint } of ready.regions) expect(await idsIn(endpoint)).toEqual(new Set(['y']));
});

test('a write region that takes long to start again is replaced without waiting for it', async () => {
  const { server, ready } = await start('--write', 'single', '--isolation', 'process');
  await manage(ready, 'POST', '/faults/kill', { region: 'One' });
  const others = server.children();
  // A pipe that nobody writes to: its store never opens.
  const manifest = join(own.data, 'regions', 'One', 'store', 'runs.manifest');
  await rm(manifest);
  execFileSync('mkfifo', [manifest]);
  manage(ready, 'POST', '/faults/start', { region: 'One' }).catch(() => undefined);
  await expect.poll(() => server.children(), { timeout: 10_000 }).toHaveLength(2);
  const stuck = server.children().filter((pid) => !others.includes(pid));
  try {
    const offline = manage(ready, 'POST', '/regions/offline', { region: 'One' });
    offline.catch(() => undefined);
    const atTwo = clientOf(ready.regions[1]?.endpoint ?? '');
    const write = async () => (await atTwo.ask('POST', '/dbs', { body: { id: 'd' } })).status;
    await expect.poll(write, { timeout: 10_000 }).toBe(201);
    expect((await offline).status).toBe(200);
  } finally {
    for (const pid of stuck) process.kill(pid, 'SIGKILL');
  }
});
