import { createHmac } from 'node:crypto';
import { mkdir, mkdtemp, open, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { initialAccountState, openEmbeddedDirectory } from '../account/index.ts';
import { createManagementApi } from '../api/management/index.ts';
import type { JsonObject } from '../base/index.ts';
import { loggerOf } from '../base/index.ts';
import { createMemoryLog, type Log, openFileLog } from '../log/index.ts';
import { createNodeDisk, createNodeRuntime, type HttpResponse } from '../runtime/index.ts';
import { LocalDeployment } from './local-deployment.ts';

const REGIONS = ['One', 'Two', 'Three'];
const runtime = createNodeRuntime();

let folder: string;
let accountLog: Log;
let deployment: LocalDeployment;
let fatal: unknown[];
let lines: string[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'orrery-planet-'));
  accountLog = createMemoryLog({ runtime });
  fatal = [];
  lines = [];
  await openDeployment();
});

async function openDeployment() {
  const initial = initialAccountState({
    id: 'tested',
    tokenSecret: 'secret',
    regions: REGIONS,
    multipleWriteRegions: true,
    consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  const directory = await openEmbeddedDirectory({ runtime, log: accountLog, initial });
  deployment = new LocalDeployment({
    runtime,
    disk: createNodeDisk(),
    directory,
    pathsOf: (region) => {
      const root = join(folder, region);
      return { root, log: join(root, 'log'), store: join(root, 'store') };
    },
    latencyMs: () => 0,
    keys: { primary: KEY },
    operationTimeoutMs: 5_000,
    endpoints: () => [],
    logger: loggerOf((line) => lines.push(line)),
    onFatal: (reason) => fatal.push(reason),
  });
  await deployment.open();
}

afterEach(async () => {
  await deployment.close();
  await accountLog.close();
  await rm(folder, { recursive: true });
  expect(fatal).toEqual([]);
});

/** Asks the management listener. */
async function manage(method: string, target: string, body?: unknown, headers = {}) {
  const api = createManagementApi({ runtime, deployment, allowFaults: true });
  const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body));
  const answer = await api({ method, target, headers, body: bytes, secure: false });
  return { status: answer.status, json: JSON.parse(String(answer.body)) as JsonObject };
}

const KEY = Buffer.from('a key').toString('base64');

/** A signed request to a region. */
async function ask(
  region: string,
  method: string,
  target: string,
  given: { body?: unknown; headers?: object },
) {
  const parts = target.split('/').slice(1);
  const isFeed = parts.length % 2 === 1;
  const [type, link] = [parts.at(isFeed ? -1 : -2), (isFeed ? parts.slice(0, -1) : parts).join('/')];
  const date = new Date().toUTCString();
  const payload = `${method.toLowerCase()}\n${type}\n${link}\n${date.toLowerCase()}\n\n`;
  const digest = createHmac('sha256', Buffer.from(KEY, 'base64')).update(payload).digest('base64');
  const authorization = encodeURIComponent(`type=master&ver=1.0&sig=${digest}`);
  const answer = await deployment.listenerOf(region).handle({
    method,
    target,
    headers: { authorization, 'x-ms-date': date, ...given.headers },
    body: Buffer.from(given.body === undefined ? '' : JSON.stringify(given.body)),
    secure: false,
  });
  return answer.status;
}

/** Without a signature: 401 from a region that answers, 503 from one that does not. */
async function statusOf(region: string): Promise<number> {
  const request = { method: 'GET', target: '/dbs', headers: {}, body: Buffer.alloc(0), secure: false };
  const answer: HttpResponse = await deployment.listenerOf(region).handle(request);
  return answer.status;
}

const isWaiting = async (answer: Promise<unknown>) =>
  (await Promise.race([answer, new Promise((resolve) => setTimeout(() => resolve('waits'), 50))])) ===
  'waits';

describe('the routes of regions', () => {
  test('refuse a role that does not exist', async () => {
    for (const role of [undefined, 'admin', 1])
      expect((await manage('POST', '/regions/role', { region: 'Two', role })).status).toBe(400);
    expect((await manage('POST', '/regions/add', { region: 'Four', role: 'admin' })).status).toBe(400);
    expect((await manage('POST', '/regions/role', { region: 'Four', role: 'read' })).status).toBe(404);
  });

  test('refuse an unknown field', async () => {
    const refusal = (name) => ({
      status: 400,
      json: { message: expect.stringContaining(`no field "${name}"`) },
    });
    const body = { region: 'Three', rol: 'read' };
    for (const action of ['add', 'remove', 'role', 'offline', 'online', 'failover'])
      expect(await manage('POST', `/regions/${action}`, body)).toMatchObject(refusal('rol'));
    const misnamed = { consistency: { maxStalenessPrefix: 10 } };
    expect(await manage('PATCH', '/account', misnamed)).toMatchObject(refusal('maxStalenessPrefix'));
  });
});

describe('a region', () => {
  test('that is killed answers 503, and answers again when started', async () => {
    expect(await statusOf('One')).toBe(401);
    await deployment.kill('One');
    expect(await statusOf('One')).toBe(503);
    expect((await manage('GET', '/readyz')).json.reason).toBe('not running: One');
    await deployment.start('One');
    expect(await statusOf('One')).toBe(401);
    expect((await manage('GET', '/readyz')).status).toBe(200);
  });

  test('that is removed loses its faults, so a new region of that name is healthy', async () => {
    await manage('POST', '/faults', { kind: 'pause', region: 'Three' });
    await manage('POST', '/faults', { kind: 'skew', region: 'Three', ms: 90_000 });
    expect((await manage('POST', '/regions/remove', { region: 'Three', force: true })).status).toBe(200);
    expect((await manage('GET', '/faults')).json).toEqual([]);
    expect((await manage('POST', '/regions/add', { region: 'Three' })).json.status).toBe('online');
    expect(await statusOf('Three')).toBe(401);
  });

  test('is started once, however many start it concurrently', async () => {
    await deployment.kill('One');
    const starts = await Promise.allSettled([1, 2, 3].map(() => deployment.start('One')));
    expect(starts.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected', 'rejected']);
    expect(await statusOf('One')).toBe(401);
  });

  test('that is killed while it opens ends up down', async () => {
    await deployment.kill('One');
    const starting = deployment.start('One').catch(() => undefined);
    await deployment.kill('One');
    await starting;
    expect(await statusOf('One')).toBe(503);
    expect(await deployment.status('One')).toBeUndefined();
  });

  test('can be wiped only while it is down, and then gets a new origin', async () => {
    await expect(deployment.wipe('One')).rejects.toMatchObject({ code: 'Conflict' });
    await deployment.kill('One');
    await deployment.wipe('One');
    expect((await readdir(folder)).sort()).toEqual(['Three', 'Two']);
    await deployment.start('One');
    expect((await deployment.status('One'))?.origin).toBe(4);
    expect(await statusOf('One')).toBe(401);
  });

  test('that is killed answers a pending write with 408 and a read with 503, and stays inert', async () => {
    const container = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } };
    expect(await ask('One', 'POST', '/dbs', { body: { id: 'd' } })).toBe(201);
    expect(await ask('One', 'POST', '/dbs/d/colls', { body: container })).toBe(201);
    const headers = {
      'x-ms-documentdb-partitionkey': '["p"]',
      // No region ever reaches this position, so the request waits.
      'x-ms-session-token': '0:1#9#1=9#2=0#3=0',
    };
    const body = { id: 'i', pk: 'p' };
    const writing = ask('One', 'POST', '/dbs/d/colls/c/docs', { headers, body });
    const reading = ask('One', 'GET', '/dbs/d/colls/c/docs/i', { headers });
    expect(await isWaiting(writing)).toBe(true);
    await deployment.kill('One');
    expect(await Promise.all([writing, reading])).toEqual([408, 503]);
    // When their wait ends, the objects of the dead region must have no effect.
    await new Promise((resolve) => setTimeout(resolve, 1_200));
    expect(fatal).toEqual([]);
    await deployment.start('One');
    const again = { 'x-ms-documentdb-partitionkey': '["p"]' };
    expect(await ask('One', 'POST', '/dbs/d/colls/c/docs', { headers: again, body })).toBe(201);
  });

  test('that fails to start can be started once the cause is gone', async () => {
    await deployment.kill('One');
    const log = join(folder, 'One', 'log');
    await rename(log, `${log}.away`);
    await writeFile(log, 'a file in the place of a folder');
    await expect(deployment.start('One')).rejects.toThrow();
    expect(await statusOf('One')).toBe(503);
    await rm(log);
    await rename(`${log}.away`, log);
    await deployment.start('One');
    expect(await statusOf('One')).toBe(401);
  });

  test('drops the containers that were deleted while it was down', async () => {
    const container = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } };
    await ask('One', 'POST', '/dbs', { body: { id: 'd' } });
    await ask('One', 'POST', '/dbs/d/colls', { body: container });
    const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };
    await ask('One', 'POST', '/dbs/d/colls/c/docs', { headers, body: { id: 'i', pk: 'p' } });
    await deployment.kill('One');
    expect(await ask('Two', 'DELETE', '/dbs/d/colls/c', {})).toBe(204);
    await deployment.start('One');
    expect(await ask('One', 'GET', '/dbs/d/colls/c', {})).toBe(404);
    await deployment.kill('One');
    const left = await openFileLog({
      runtime,
      disk: createNodeDisk(),
      directory: join(folder, 'One', 'log'),
    });
    expect(left.partitions()).toEqual([]);
    await left.close();
  });

  test('with damage in an unread part of its log reports it, serves, and replaces the segment', async () => {
    const container = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } };
    await ask('One', 'POST', '/dbs', { body: { id: 'd' } });
    await ask('One', 'POST', '/dbs/d/colls', { body: container });
    const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };
    for (let n = 0; n < 6; n++) {
      const body = { id: `i${n}`, pk: 'p', filler: String(n).repeat(1 << 20) };
      expect(await ask('One', 'POST', '/dbs/d/colls/c/docs', { headers, body })).toBe(201);
    }
    await deployment.close();
    await openDeployment();
    await deployment.kill('One');
    const directory = join(folder, 'One', 'log');
    const [first = ''] = (await readdir(directory)).filter((name) => name.endsWith('.segment')).sort();
    const file = await open(join(directory, first), 'r+');
    await file.write('!', 2 << 20);
    await file.close();
    await deployment.start('One');
    await expect
      .poll(() => lines.join('\n'), { timeout: 10_000 })
      .toContain('the log begins at a checkpoint');
    expect(lines.join('\n')).toContain(`region One: log segment ${first} is damaged at offset`);
    expect(await ask('One', 'GET', '/dbs/d/colls/c/docs/i1', { headers })).toBe(200);
    await expect.poll(() => readdir(directory), { timeout: 10_000 }).not.toContain(first);
  });

  test('refuses kill and collect while it is down', async () => {
    await deployment.kill('One');
    await expect(deployment.kill('One')).rejects.toMatchObject({ code: 'Conflict' });
    await expect(deployment.collect('One')).rejects.toMatchObject({ code: 'Conflict' });
  });
});

describe('a pause', () => {
  test('holds requests until its end', async () => {
    const id = await deployment.faults.add({ kind: 'pause', region: 'One' });
    const answer = statusOf('One');
    expect(await isWaiting(answer)).toBe(true);
    expect(await deployment.faults.remove(id)).toBe(true);
    expect(await answer).toBe(401);
  });

  test('releases its requests when the region is killed, and applies again after a restart', async () => {
    const id = await deployment.faults.add({ kind: 'pause', region: 'One' });
    const answer = statusOf('One');
    await deployment.kill('One');
    expect(await answer).toBe(503);
    expect(await statusOf('One')).toBe(503);
    await deployment.start('One');
    const later = statusOf('One');
    expect(await isWaiting(later)).toBe(true);
    await deployment.faults.remove(id);
    expect(await later).toBe(401);
  });

  test('of a region that is down takes effect when it starts', async () => {
    await deployment.kill('One');
    await deployment.faults.add({ kind: 'pause', region: 'One' });
    expect(await statusOf('One')).toBe(503);
    await deployment.start('One');
    const answer = statusOf('One');
    expect(await isWaiting(answer)).toBe(true);
    await deployment.faults.clear();
    expect(await answer).toBe(401);
  });
});

describe('quiescence', () => {
  test('heals, starts and waits', async () => {
    await deployment.faults.add({ kind: 'isolate', region: 'Two' });
    await deployment.faults.add({ kind: 'pause', region: 'Three' });
    await deployment.kill('One');
    await deployment.wipe('One');
    expect(await manage('POST', '/faults/quiesce', { timeoutMs: 10_000 })).toEqual({
      status: 200,
      json: { equal: true },
    });
    expect(deployment.faults.list()).toEqual([]);
    for (const region of REGIONS) expect(await statusOf(region)).toBe(401);
  });

  test('succeeds even after all regions lost their disks', async () => {
    for (const region of REGIONS) {
      await deployment.kill(region);
      await deployment.wipe(region);
    }
    expect((await manage('POST', '/faults/quiesce', { timeoutMs: 10_000 })).status).toBe(200);
  });
});

test('a wiped region waits for a peer with data, but only on its first start', async () => {
  for (const region of REGIONS) await deployment.kill(region);
  await deployment.wipe('One');
  const starting = deployment.start('One');
  while ((await deployment.status('One')) === undefined)
    await new Promise((resolve) => setTimeout(resolve, 10));
  // Two and Three have data, and are down.
  expect(await isWaiting(starting)).toBe(true);
  expect(await statusOf('One')).toBe(503);
  expect((await manage('GET', '/readyz')).json.reason).toBe('not running: Two, Three; catching up: One');
  await deployment.start('Two');
  await starting;
  expect(await statusOf('One')).toBe(401);

  await deployment.kill('Two');
  await deployment.kill('One');
  await deployment.start('One');
  expect(await statusOf('One')).toBe(401);
});

test('the global endpoint answers as the first region that serves', async () => {
  const request = { method: 'GET', target: '/dbs', headers: {}, body: Buffer.alloc(0), secure: false };
  await deployment.faults.add({ kind: 'pause', region: 'One' });
  await deployment.kill('Two');
  expect((await deployment.handleGlobal(request)).status).toBe(401);
  await deployment.kill('Three');
  await deployment.kill('One');
  expect((await deployment.handleGlobal(request)).status).toBe(503);
});

test('a region name that would be a path to other folders is refused, and nothing is deleted', async () => {
  const before = await readdir(folder);
  expect((await manage('POST', '/regions/add', { region: '.' })).status).toBe(400);
  expect(await readdir(folder)).toEqual(before);
});

test('a change of the account that is refused for one of its fields changes none', async () => {
  const before = await manage('GET', '/account');
  const body = { regions: ['Two', 'One', 'Three'], automaticFailover: true, topology: { kind: 'ring' } };
  expect((await manage('PATCH', '/account', body)).status).toBe(400);
  expect(await manage('GET', '/account')).toEqual(before);
});

test('a region is not added again in another spelling, whose folder is the same on some disks', async () => {
  await mkdir(join(folder, 'one'), { recursive: true });
  await expect(deployment.changes.add('one')).rejects.toMatchObject({ code: 'Conflict' });
  expect(await readdir(join(folder, 'one'))).toBeDefined();
});
