/** What a backup policy keeps, without a backup. conformance/suites/provider has the clients of all APIs. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { accountResourceId, SUBSCRIPTION_ID } from '../../../src/api/protocol/index.ts';
import { scratchFolders, serve } from './managed-server.ts';

const OWN = accountResourceId('orrery');
const RESTORABLE = `/subscriptions/${SUBSCRIPTION_ID}/providers/Microsoft.DocumentDB/restorableDatabaseAccounts`;
const CONTINUOUS = { backupPolicy: { type: 'Continuous' } };
const locations = [{ locationName: 'West US', failoverPriority: 0 }];
const headers = { 'x-ms-documentdb-partitionkey': '["p"]', 'x-ms-documentdb-is-upsert': 'true' };
const periodic = (backupRetentionIntervalInHours) => ({
  backupPolicy: { type: 'Periodic', periodicModeProperties: { backupRetentionIntervalInHours } },
});
const folder = scratchFolders();

async function moment() {
  await sleep(5);
  const time = new Date().toISOString();
  await sleep(5);
  return time;
}

async function start(...flags) {
  const server = await serve(
    '--apis=sql',
    ...(flags.length > 0 ? flags : ['--ephemeral', '--regions=West US']),
  );
  /** Sends a request, and waits for its operation. */
  async function operate(line, properties) {
    const response = await server.ask(line, { body: { properties } });
    const at = response.headers.indexOf('azure-asyncoperation');
    if (at < 0) return response.json().error?.message ?? 'Succeeded';
    const poll = async () => (await server.ask(`GET ${new URL(response.headers[at + 1]).pathname}`)).json();
    await vi.waitUntil(async () => (await poll()).status !== 'Dequeued', 60_000);
    const { status, error } = await poll();
    return error?.message ?? status;
  }
  const restoreAt = (path, restoreTimestampInUtc, more = {}) =>
    operate(`PUT ${OWN}/sqlDatabases/${path}`, {
      resource: {
        id: path.split('/').at(-1),
        createMode: 'Restore',
        restoreParameters: { restoreTimestampInUtc, ...more },
      },
    });
  const list = async (path) => (await server.ask(`GET ${path}`)).json().value;
  return { ...server, ...dataOf(server.client), operate, restoreAt, list };
}

function dataOf(client, key) {
  const send = (method, path, body, more) => client.ask(method, path, { key, body, headers: more });
  return {
    send,
    async create(id, more = {}) {
      await send('POST', '/dbs', { id: 'd' });
      await send('POST', '/dbs/d/colls', { id, partitionKey: { paths: ['/pk'] }, ...more });
    },
    async put(container, id, more = {}) {
      const { status } = await send(
        'POST',
        `/dbs/d/colls/${container}/docs`,
        { id, pk: 'p', ...more },
        headers,
      );
      expect(status).toBeLessThan(300);
    },
    ids: async (container) =>
      (await send('GET', `/dbs/d/colls/${container}/docs`)).json.Documents?.map(({ id }) => id).sort(),
  };
}

test('an account without a policy shows no retention, lists nothing, and refuses a restore', async () => {
  const { ask, create, send, restoreAt, list, operate } = await start();
  const read = async () => (await ask(`GET ${OWN}`)).json().properties.backupPolicy;
  const backupPolicy = await read();
  expect(backupPolicy.periodicModeProperties.backupRetentionIntervalInHours).toBe(0);
  expect(await operate(`PATCH ${OWN}`, { backupPolicy })).toBe('Succeeded');
  await create('c');
  await send('DELETE', '/dbs/d/colls/c');
  expect([await read(), await list(RESTORABLE)]).toEqual([backupPolicy, []]);
  expect(await restoreAt('d/containers/c')).toContain('backupPolicy keeps nothing');
  const unknown = { type: 'Continuous', continuousModeProperties: { tier: 'Always' } };
  expect(await operate(`PATCH ${OWN}`, { backupPolicy: unknown })).toContain('tier');
});

test('a periodic policy keeps a drop for its retention, and a retention of 0 frees it', async () => {
  const { create, put, ids, send, restoreAt, operate, putAccount } = await start();
  await operate(`PATCH ${OWN}`, periodic(8));
  await create('c');
  await put('c', 'a');
  await send('DELETE', '/dbs/d');
  expect((await send('GET', '/dbs')).json.Databases).toEqual([]);
  expect((await send('DELETE', '/dbs/%23kept')).status).toBe(404);
  expect([await restoreAt('d'), await ids('c')]).toEqual(['Succeeded', ['a']]);
  await send('DELETE', '/dbs/d');
  await operate(`PATCH ${OWN}`, periodic(0));
  await operate(`PATCH ${OWN}`, periodic(8));
  expect(await restoreAt('d')).toContain('had no d since');
  // Terraform sends 0 for a number that its user left out.
  const { backupPolicy } = await (await putAccount('new', { locations, ...periodic(0) })).read();
  expect(backupPolicy.periodicModeProperties.backupRetentionIntervalInHours).toBe(8);
});

test('all that is listed for a moment is restored as it was then, across checkpoints and a restart', async () => {
  const flags = [`--data=${folder()}`, '--regions=West US', '--checkpoint-bytes=16384'];
  const first = await start(...flags);
  await first.create('old');
  const early = await moment();
  await first.operate(`PATCH ${OWN}`, CONTINUOUS);
  await first.create('c', { defaultTtl: 3600 });
  await first.send('POST', '/dbs', { id: 'empty' });
  await first.put('c', 'a');
  const then = await moment();
  await first.send('PUT', '/dbs/d/colls/c', { id: 'c', partitionKey: { paths: ['/pk'] }, defaultTtl: 7200 });
  // Without the policy, each of these rounds lets the region trim the log.
  for (let round = 0; round < 4; round++, await sleep(1200))
    for (let n = 0; n < 20; n++) await first.put('c', 'b', { text: randomBytes(4000).toString('hex') });
  expect((await first.ask('GET /storage')).body.toString()).toContain('retention');
  for (const id of ['d', 'empty']) await first.send('DELETE', `/dbs/${id}`);
  await first.close();

  const { list, restoreAt, ids, send } = await start(...flags);
  const [{ id }] = await list(RESTORABLE);
  const listedAt = (time) => list(`${id}/restorableSqlResources?restoreTimestampInUtc=${time}`);
  expect(await listedAt(early)).toEqual([]);
  expect(await restoreAt('d', early)).toContain('keeps only the time since');
  expect(await listedAt(then)).toMatchObject([
    { databaseName: 'd', collectionNames: ['old', 'c'] },
    { databaseName: 'empty', collectionNames: [] },
  ]);
  expect([await restoreAt('d', then), await restoreAt('empty', then)]).toEqual(['Succeeded', 'Succeeded']);
  expect([await ids('old'), await ids('c')]).toEqual([[], ['a']]);
  expect((await send('GET', '/dbs/d/colls/c')).json.defaultTtl).toBe(3600);
  expect((await send('GET', '/dbs/empty')).status).toBe(200);
}, 60_000);

test('items do not expire in a dropped container, so a restore without expiry has them', async () => {
  const { create, put, ids, send, restoreAt, operate } = await start();
  await operate(`PATCH ${OWN}`, CONTINUOUS);
  await create('c', { defaultTtl: 2 });
  await put('c', 'a');
  await send('DELETE', '/dbs/d/colls/c');
  await sleep(4000);
  await restoreAt('d/containers/c', undefined, { restoreWithTtlDisabled: true });
  expect(await ids('c')).toEqual(['a']);
}, 30_000);

test('a restore waits for the writes of a region that was cut off at the drop', async () => {
  const server = await start('--ephemeral', '--regions=West US,East US');
  const { ask, create, ids, send, restoreAt, operate } = server;
  await operate(`PATCH ${OWN}`, CONTINUOUS);
  await create('c');
  const cut = await ask('POST /faults', { body: { kind: 'isolate', region: 'East US' } });
  expect(cut.status).toBeLessThan(300);
  await dataOf(server.connect(server.regions[1].endpoint)).put('c', 'far');
  await send('DELETE', '/dbs/d/colls/c');
  expect(await restoreAt('d/containers/c')).toContain('lack the last writes of East US');
  await ask('DELETE /faults');
  expect([await restoreAt('d/containers/c'), await ids('c')]).toEqual(['Succeeded', ['far']]);
}, 90_000);

test('the window passes by itself', async () => {
  const flags = [`--data=${folder()}`, '--regions=West US', '--allow-faults'];
  const first = await start(...flags);
  await first.operate(`PATCH ${OWN}`, CONTINUOUS);
  await first.create('c');
  const { _rid: rid } = (await first.send('GET', '/dbs/d/colls/c')).json;
  await first.send('DELETE', '/dbs/d/colls/c');
  const isKept = async ({ ask }) =>
    (await ask(`GET /faults/hub?container=${encodeURIComponent(rid)}`)).status === 200;
  expect(await isKept(first)).toBe(true);
  await first.close();
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true, now: Date.now() + 31 * 86_400_000 });
  onTestFinished(() => vi.useRealTimers());
  const later = await start(...flags);
  expect(await isKept(later)).toBe(false);
  const [{ id }] = await later.list(RESTORABLE);
  expect(await later.list(`${id}/restorableSqlContainers`)).toEqual([]);
});

test('a new account gets what another had at a moment, or the named part of it', async () => {
  const { create, put, send, operate, list, putAccount } = await start();
  await operate(`PATCH ${OWN}`, CONTINUOUS);
  for (const id of ['dropped', 'live']) {
    await create(id);
    await put(id, 'a');
  }
  const restoreTimestampInUtc = await moment();
  await put('live', 'later');
  await send('DELETE', '/dbs/d/colls/dropped');
  const [{ id: restoreSource }] = await list(RESTORABLE);
  const restoring = (more) => ({
    locations,
    createMode: 'Restore',
    restoreParameters: { restoreMode: 'PointInTime', restoreSource, restoreTimestampInUtc, ...more },
  });
  const only = (name) => ({ databasesToRestore: [{ databaseName: 'd', collectionNames: [name] }] });
  const itemsIn = ({ client, key }) => Promise.all(['dropped', 'live'].map(dataOf(client, key).ids));
  expect(await itemsIn(await putAccount('whole', restoring()))).toEqual([['a'], ['a']]);
  expect(await itemsIn(await putAccount('whole', restoring()))).toEqual([['a'], ['a']]);
  expect(await itemsIn(await putAccount('part', restoring(only('live'))))).toEqual([undefined, ['a']]);
  await expect(putAccount('none', restoring(only('never')))).rejects.toThrow('d/never');
  await expect(putAccount('none', restoring({ restoreSource: 'part' }))).rejects.toThrow('restoreSource');
  expect(await operate(`PUT ${OWN}`, restoring())).toContain('makes a new account');
}, 60_000);
