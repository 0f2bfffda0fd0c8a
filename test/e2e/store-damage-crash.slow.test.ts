// Damage that LevelDB meets before the store does ends the process. The next start has to rebuild the store.
import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { freeAddress } from '../kit/ports.mjs';
import { ownServers } from './kit/own-servers.ts';
import { LAUNCH, manage, type Ready, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const KEPT = '/dbs/d/colls/kept/docs';
const IDS = Array.from({ length: 40 }, (_, n) => `item${n}`);
const REBUILT = /the store cannot be opened \(table \d+\.ldb is damaged: .*\); rebuilding it from the log/g;
const LATE_DAMAGE = { NODE_OPTIONS: `--import=${new URL('kit/late-damage.mjs', import.meta.url)}` };
const own = ownServers();

interface Running {
  readonly server: ServerProcess;
  readonly ready: Ready;
  readonly client: SqlClient;
}

function launch([command, ...flags]: string[], env = {}): ServerProcess {
  own.running.push(new ServerProcess(flags, env, LAUNCH, command));
  return own.running.at(-1);
}

async function start(args: string[], env = {}): Promise<Running> {
  const server = launch([...args, '--json', '--port=0', `--data=${own.data}/data`], env);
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

/** Tables need several blocks, so that an undamaged one follows the damaged one. */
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

/** The harms of late-damage.mjs, and the signal that each raises. */
const SIGNALS = { truncate: 'SIGBUS', misorder: 'SIGABRT' };

async function readWhileHarmed({ client }: Running): Promise<void> {
  for (const { value } of await Promise.allSettled(IDS.map((id) => client.read(KEPT, id)))) {
    if (value?.status === 200) expect(value.json.balance).toBe(value.json.id.length);
    else expect([undefined, 408, 503], 'a lost connection or a retriable status').toContain(value?.status);
  }
}

async function startAgain({ server }: Running, signal: string, args: string[]): Promise<Running> {
  await expect.poll(() => Promise.race([server.exited, 'running'])).toEqual({ code: null, signal });
  return start(args);
}

async function awaitRegion(running: Running, signal: string): Promise<Running> {
  await expect.poll(() => running.server.stderr).toContain(`its process ended (code null, signal ${signal})`);
  await expect.poll(async () => (await manage(running.ready, 'GET', '/readyz')).status).toBe(200);
  return running;
}

async function awaitWorker(running: Running): Promise<Running> {
  await expect.poll(() => running.server.stderr).toContain('has ended; restarting it');
  return running;
}

describe.runIf(process.platform === 'linux').each([
  ['a server', () => ['start', '--regions=A'], startAgain],
  ["a region's process", () => ['start', '--regions=A', '--isolation=process'], awaitRegion],
  ['a worker', () => ['start', '--regions=A', '--workers=2'], awaitWorker],
  ["a cluster's node", initCluster, startAgain],
])('%s', (_, prepare, recover) => {
  test.each(Object.keys(SIGNALS))('that the harm "%s" has ended rebuilds its store once', async (harm) => {
    const args = await prepare();
    const first = await start(args);
    await fill(first);
    expect((await first.server.stop()).code).toBe(0);

    // After a restart the items are in tables, and in no cache.
    const doomed = await start(args, LATE_DAMAGE);
    await expect.poll(async () => (await doomed.client.read(KEPT, 'absent')).status).toBe(404);
    // A node changes the account only once it has claimed the account's log again.
    await expect
      .poll(async () => (await doomed.client.ask('POST', '/dbs', { body: { id: 'e' } })).status)
      .toBe(201);
    writeFileSync(`${lastStore()}.${harm}`, '');
    await readWhileHarmed(doomed);
    const recovered = await recover(doomed, SIGNALS[harm], args);
    await expectItems(recovered);
    expect((await recovered.client.create(KEPT, 'later')).status).toBe(201);
    expect((await recovered.server.stop()).code).toBe(0);
    expect(recovered.server.stderr.match(REBUILT), recovered.server.stderr).toHaveLength(1);

    const last = await start(args);
    await expectItems(last);
    expect((await last.client.read(KEPT, 'later')).status).toBe(200);
    expect(last.server.stderr).not.toContain('rebuilding');
  });
});
