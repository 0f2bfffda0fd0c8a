import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { restoreIntoAccount, signBackupRequest } from '../../../src/backup/index.ts';
import { backup, restore } from '../../../src/cli/backup-commands.ts';
import { WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { createFileBlobStore } from '../../../src/log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../../src/runtime/index.ts';
import { KEY, run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const disk = createNodeDisk();
const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };
/** 20,000 characters, which a checkpoint can compress by a quarter at most. */
const noise = (seed) => createHash('shake256', { outputLength: 15_000 }).update(seed).digest('base64');

test("a restore reads and sends bytes by its container's size, not by the account's", async () => {
  const server = await serve('--ephemeral', '--regions=A', '--apis=sql', '--checkpoint-bytes=65536');
  for (const [id, count] of Object.entries({ small: 5, large: 200 })) {
    await server.client.makeContainer(id, 'c');
    for (let n = 0; n < count; n++) {
      const body = { id: `${n}`, pk: 'p', text: noise(`${id}${n}`) };
      await server.client.ask('POST', `/dbs/${id}/colls/c/docs`, { headers, body });
    }
  }
  const path = folder();
  expect(await run(backup, '--to', path, '--management', server.management)).toMatchObject({ code: 0 });
  // The containers' 400 RU/s do not bind a restore.
  await server.ask('PATCH /account', { body: JSON.stringify({ rateLimit: true }) });

  async function costOf(database: string) {
    const cost = { read: 0, sent: 0 };
    const blobs = createFileBlobStore(disk, path);
    const read = blobs.read.bind(blobs);
    blobs.read = async (...range) => {
      const bytes = await read(...range);
      cost.read += bytes?.length ?? 0;
      return bytes;
    };
    async function ask(request) {
      const body = JSON.stringify(request);
      cost.sent += body.length;
      const authorization = signBackupRequest(WELL_KNOWN_KEY, body, Date.now());
      return (await server.ask('POST /backup', { body, headers: { authorization } })).body;
    }
    const order = { database, container: 'c', as: 'copy' };
    const runtime = createNodeRuntime();
    const options = { runtime, disk, order, ask, read: (use) => use(blobs), onProgress: () => undefined };
    return { ...(await restoreIntoAccount(options)), ...cost };
  }
  for (const [database, count] of Object.entries({ small: 5, large: 200 })) {
    const { itemCount, read, sent } = await costOf(database);
    expect(itemCount).toBe(count);
    // The backup is read twice, to verify it first, and may hold an item in a checkpoint and in the log.
    expect(read / (count * 20_000)).toBeGreaterThan(1);
    expect(read / (count * 20_000)).toBeLessThan(5);
    expect(sent / (count * 20_000)).toBeLessThan(2);
  }
});

test('the temporary files of a restore show no value, id or unique key', async () => {
  const server = await serve('--ephemeral', '--regions=A', '--apis=sql', '--checkpoint-bytes=65536');
  await server.client.ask('POST', '/dbs', { body: { id: 'd' } });
  const keys = { partitionKey: { paths: ['/pk'] }, uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/mail'] }] } };
  await server.client.ask('POST', '/dbs/d/colls', { body: { id: 'c', ...keys } });
  for (let n = 0; n < 40; n++) {
    const body = { id: `secret-${n}`, pk: 'p', mail: `secret@${n}`, text: 'secret'.repeat(1_000) };
    await server.client.ask('POST', '/dbs/d/colls/c/docs', { headers, body });
  }
  await server.client.ask('DELETE', '/dbs/d/colls/c/docs/secret-0', { headers });
  const path = folder();
  expect(await run(backup, '--to', path, '--management', server.management)).toMatchObject({ code: 0 });

  let written = '';
  async function removeTree(root: string) {
    const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
    for (const { parentPath, name } of files) written += readFileSync(`${parentPath}/${name}`, 'latin1');
    return disk.removeTree(root);
  }
  async function ask(request) {
    const body = JSON.stringify(request);
    const authorization = signBackupRequest(WELL_KNOWN_KEY, body, Date.now());
    return (await server.ask('POST /backup', { body, headers: { authorization } })).body;
  }
  const { itemCount } = await restoreIntoAccount({
    runtime: createNodeRuntime(),
    disk: Object.assign(createNodeDisk(), { removeTree }),
    order: { database: 'd', container: 'c', as: 'copy' },
    ask,
    read: (use) => use(createFileBlobStore(disk, path)),
    onProgress: () => undefined,
  });
  expect(itemCount).toBe(39);
  expect(written.length).toBeGreaterThan(2 * 39 * 6_000);
  expect(written.includes('secret')).toBe(false);
});

test("a tenant's backup has its own key, age, drops and policy, and restores into that tenant", async () => {
  const server = await serve('--ephemeral', '--regions=West US', '--apis=sql', `--key=${KEY}`);
  const periodicModeProperties = { backupIntervalInMinutes: 60, backupRetentionIntervalInHours: 24 };
  const shop = await server.putAccount('shop', {
    locations: [{ locationName: 'West US', failoverPriority: 0 }],
    backupPolicy: { type: 'Periodic', periodicModeProperties },
  });
  const client = server.connect((await shop.read()).documentEndpoint);
  const { key } = shop;
  await client.ask('POST', '/dbs', { key, body: { id: 'd' } });
  await client.ask('POST', '/dbs/d/colls', { key, body: { id: 'c', partitionKey: { paths: ['/pk'] } } });
  await client.ask('POST', '/dbs/d/colls/c/docs', { key, headers, body: { id: 'a', pk: 'p' } });
  const path = folder();
  const at = `--management=${new URL(`${shop.id}/management`, server.management)}`;
  expect((await run(backup, '--to', folder(), at, `--key=${WELL_KNOWN_KEY}`)).code).toBe(1);
  const made = await run(backup, '--to', path, '--keep=1h', at, `--key=${key}`);
  expect(made).toMatchObject({ code: 0, output: expect.stringContaining('backupPolicy keeps 24 hours') });

  await client.ask('DELETE', '/dbs/d/colls/c', { key });
  expect((await server.ask(`GET ${shop.id}/management/backups`)).json()).toMatchObject({
    backup: { ageLimitSeconds: 75 * 60, coveredUntil: expect.any(String) },
    drops: [{ database: 'd', container: 'c' }],
  });
  expect((await server.ask('GET /backups')).json()).toEqual({
    takesRestores: false,
    drops: [],
    restores: [],
  });
  expect(await run(restore, 'd/c', '--from', path, at, `--key=${key}`)).toMatchObject({ code: 0 });
  expect((await client.ask('GET', '/dbs/d/colls/c/docs/a', { key, headers })).status).toBe(200);
});

test("the server lists the command's restores with their outcomes", async () => {
  const server = await serve('--ephemeral', '--regions=A', '--apis=sql');
  await server.client.makeContainer('d', 'c');
  const [path, flags] = [folder(), ['--management', server.management]];
  await run(backup, '--to', path, ...flags);
  for (const code of [0, 1])
    expect(await run(restore, 'd/c', '--as', 'copy', '--from', path, ...flags)).toMatchObject({ code });
  expect(JSON.parse((await server.ask('GET /backups')).body)).toMatchObject({
    takesRestores: false,
    restores: [{ state: 'failed' }, { state: 'succeeded', containers: ['d/copy'] }],
  });
});

test('a first backup has a drop that the backup policy keeps, and a whole restore leaves it out', async () => {
  const { client, putAccount, management } = await serve('--ephemeral', '--regions=West US', '--apis=sql');
  await putAccount('orrery', { backupPolicy: { type: 'Continuous' } });
  await client.ask('POST', '/dbs', { body: { id: 'd' } });
  for (const id of ['c', 'other'])
    await client.ask('POST', '/dbs/d/colls', { body: { id, partitionKey: { paths: ['/pk'] } } });
  await client.ask('POST', '/dbs/d/colls/c/docs', { headers, body: { id: 'a', pk: 'p' } });
  await client.ask('DELETE', '/dbs/d/colls/c');
  const [path, data, at] = [folder(), folder(), `--management=${management}`];
  expect((await run(backup, `--to=${path}`, at)).code).toBe(0);
  const restored = await run(restore, 'd/c', `--from=${path}`, at);
  expect(restored).toMatchObject({ code: 0, output: expect.stringContaining('1 item(s)') });
  expect((await run(restore, `--from=${path}`, `--data=${data}`)).code).toBe(0);
  const whole = await serve(`--data=${data}`, '--apis=sql');
  expect((await whole.ask('GET /overview')).json().containers).toMatchObject([{ container: 'other' }]);
  expect((await whole.ask('GET /backups')).json().takesRestores).toBe(false);
});

test('a restored container has its throughput buckets', async () => {
  const { client, management } = await serve('--ephemeral', '--regions=A', '--apis=sql');
  await client.makeContainer('d', 'c');
  const offers = async () => (await client.ask('GET', '/offers')).json.Offers;
  const [offer] = await offers();
  const content = { ...offer.content, throughputBuckets: [{ id: 2, maxThroughputPercentage: 30 }] };
  await client.ask('PUT', `/offers/${offer.id}`, { body: { ...offer, content } });
  const [path, flags] = [folder(), ['--management', management]];
  await run(backup, '--to', path, ...flags);
  expect(await run(restore, 'd/c', '--as', 'copy', '--from', path, ...flags)).toMatchObject({ code: 0 });
  expect(await offers()).toMatchObject([{ content }, { content }]);
});
