// Every kind of process outlives damage to its store, and rebuilds each partition once.
import { randomBytes } from 'node:crypto';
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { runFilesIn } from '../kit/bit-flips.ts';
import { freeAddress } from '../kit/ports.mjs';
import { ownServers } from './kit/own-servers.ts';
import { LAUNCH, type Ready, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const KEPT = '/dbs/d/colls/kept/docs';
const IDS = Array.from({ length: 40 }, (_, n) => `item${n}`);
const REBUILT = /(?<=file \S+\.run is damaged: .*\. Rebuilding )range \d+ of d\/kept/g;
const own = ownServers();

interface Running {
  readonly server: ServerProcess;
  readonly ready: Ready;
  readonly client: SqlClient;
}

function launch([command, ...flags]: string[]): ServerProcess {
  own.running.push(new ServerProcess(flags, {}, LAUNCH, command));
  return own.running.at(-1);
}

async function start(args: string[]): Promise<Running> {
  const server = launch([...args, '--json', '--port=0', `--data=${own.data}/data`]);
  const ready = JSON.parse(await server.firstLine());
  own.clients.push(new SqlClient(ready.endpoint));
  return { server, ready, client: own.clients.at(-1) };
}

async function initCluster(): Promise<string[]> {
  const address = await freeAddress();
  const init = launch([
    ...['cluster', 'init', `${own.data}/cluster`, `--key=${WELL_KNOWN_KEY}`],
    ...[`--directory=node://${address}`, '--region=A=https://a.test'],
  ]);
  expect((await init.exited).code, init.stderr).toBe(0);
  return ['node', '--log=file', `--advertise=${address}`, `--cluster=${own.data}/cluster/A.json`];
}

async function fill({ client }: Running): Promise<void> {
  await expect.poll(async () => (await client.ask('GET', '/dbs')).status).toBe(200);
  await client.makeContainer('d', 'kept', 20_000);
  for (const id of IDS) {
    const filler = randomBytes(8_000).toString('base64');
    expect((await client.create(KEPT, id, { balance: id.length, filler })).status).toBe(201);
  }
}

async function expectItems({ client }: Running): Promise<void> {
  for (const id of IDS) {
    await expect.poll(async () => (await client.read(KEPT, id)).status).toBeLessThan(405);
    expect((await client.read(KEPT, id)).json.balance, id).toBe(id.length);
  }
}

/** The store of the last shard, which a worker has if there is one. */
function lastStore(): string {
  const stores = readdirSync(own.data, { recursive: true }).filter((path) => path.endsWith('/store'));
  return join(own.data, stores.sort((a, b) => a.length - b.length).at(-1));
}

async function readWhileHarmed({ client }: Running): Promise<void> {
  for (const { value } of await Promise.allSettled(IDS.map((id) => client.read(KEPT, id)))) {
    if (value?.status === 200) expect(value.json.balance).toBe(value.json.id.length);
    else expect([408, 503], 'a retriable status').toContain(value?.status);
  }
}

test.each([
  ['a server', () => ['start', '--regions=A']],
  ["a region's process", () => ['start', '--regions=A', '--isolation=process']],
  ['a worker', () => ['start', '--regions=A', '--workers=2']],
  ["a cluster's node", initCluster],
])('%s goes on when the files of its store are cut short', async (_, prepare) => {
  const args = await prepare();
  const first = await start(args);
  await fill(first);
  expect((await first.server.stop()).code).toBe(0);

  // After a restart the items are in no cache.
  const harmed = await start(args);
  await expect.poll(async () => (await harmed.client.read(KEPT, 'absent')).status).toBe(404);
  // A node changes the account only once it has claimed the account's log again.
  await expect
    .poll(async () => (await harmed.client.ask('POST', '/dbs', { body: { id: 'e' } })).status)
    .toBe(201);
  for (const path of runFilesIn(lastStore())) truncateSync(path, 100);
  await readWhileHarmed(harmed);
  await expectItems(harmed);
  expect((await harmed.client.create(KEPT, 'later')).status).toBe(201);
  expect((await harmed.server.stop()).code).toBe(0);
  const rebuilt = harmed.server.stderr.match(REBUILT) ?? [];
  expect(rebuilt, harmed.server.stderr).not.toEqual([]);
  expect(rebuilt, harmed.server.stderr).toEqual([...new Set(rebuilt)]);
  expect(harmed.server.stderr).not.toMatch(/process ended|has ended/);

  const last = await start(args);
  await expectItems(last);
  expect((await last.client.read(KEPT, 'later')).status).toBe(200);
  expect(last.server.stderr).not.toContain('Rebuilding');
});
