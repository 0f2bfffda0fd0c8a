/** `orrery backup --to s3://…` and `orrery restore --from s3://…`, on one machine. */
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, expect, test, vi } from 'vitest';
import { backup, restore } from '../../../src/cli/backup-commands.ts';
import { eventually, readFeed, Writer } from '../../e2e/kit/storage-server.ts';
import { S3Mock } from '../../kit/s3-mock.ts';
import { run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const URL = 's3://bucket/backups/one';

afterEach(() => vi.unstubAllEnvs());

async function start() {
  const mock = await S3Mock.start();
  for (const [name, value] of Object.entries(mock.env)) vi.stubEnv(name, value);
  const server = await serve('--ephemeral', '--regions', 'A', '--apis', 'sql', '--checkpoint-bytes', '16384');
  await server.client.makeContainer('d', 'c');
  const backUp = (...flags: string[]) =>
    run(backup, '--to', URL, '--management', server.management, ...flags);
  return { mock, backUp, client: server.client, items: new Writer() };
}

async function restoredValues(...flags: string[]) {
  const data = folder();
  expect(await run(restore, '--from', URL, '--data', data, ...flags)).toMatchObject({ code: 0 });
  const { client, close } = await serve('--data', data, '--apis', 'sql');
  return (await readFeed(client).finally(close)).values;
}

test('a bucket restores each moment, after an outage and with read-only credentials', async () => {
  const { mock, backUp, client, items } = await start();
  await items.churn(client, 3);
  await pause(5);
  expect(await backUp()).toMatchObject({ code: 0 });
  await items.churn(client, 2);
  await pause(5);
  const [at, earlier] = [new Date().toISOString(), new Map(items.values)];
  await pause(5);
  await items.put(client, 'later', '');
  mock.mishap = (method, key) => (method === 'PUT' && key.includes('/data/') ? 'drop' : undefined);
  expect(await backUp()).toMatchObject({ code: 1 });
  mock.mishap = () => undefined;
  expect(await backUp()).toMatchObject({ code: 0 });
  expect(await restoredValues('--at', at)).toEqual(earlier);
  expect(mock.keys('backups/one/restores/')).toEqual([]);
  mock.isReadOnly = true;
  expect(await restoredValues()).toEqual(items.values);
});

test('--keep deletes objects, but not under a running restore', async () => {
  const { mock, backUp, client, items } = await start();
  const storedBytes = () => [...mock.objects.values()].reduce((sum, { bytes }) => sum + bytes.length, 0);
  await items.put(client, 'hot', 'x'.repeat(500_000));
  await backUp();
  const mark = { bytes: Buffer.alloc(0), modifiedMs: Date.now() };
  mock.objects.set('backups/one/restores/running', mark);
  await eventually(async () => {
    await items.put(client, 'hot', 'x'.repeat(20_000));
    expect(JSON.stringify(await backUp('--keep', '0.001s'))).toContain('pruned');
  });
  expect(storedBytes()).toBeGreaterThan(500_000);
  mark.modifiedMs -= 3_600_000;
  await eventually(async () => {
    await items.put(client, 'hot', 'x'.repeat(20_000));
    await backUp('--keep', '0.001s');
    expect(storedBytes()).toBeLessThan(400_000);
  });
  expect(mock.keys('backups/one/restores/')).toEqual([]);
  expect(await restoredValues()).toEqual(items.values);
});

test('wrong or missing credentials are named, and not printed', async () => {
  const { mock, backUp } = await start();
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'mistyped');
  const refused = await backUp();
  expect(refused.code).toBe(1);
  expect(JSON.stringify(refused)).toContain('check AWS_SECRET_ACCESS_KEY');
  expect(JSON.stringify(refused)).not.toMatch(/mistyped|MOCKACCESSKEY/);
  vi.stubEnv('AWS_ENDPOINT_URL', '');
  const lacking = await run(restore, '--from', URL, '--data', folder());
  expect(lacking.code).toBe(2);
  expect(JSON.stringify(lacking)).toContain('--from s3://… needs AWS_ENDPOINT_URL in the environment');
  expect(mock.requests).toHaveLength(1);
});
