/** What default clients of the five APIs notice when PostgreSQL changes or stalls, and when shards move. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { FiveApiLoad } from '../harness/five-apis/load.ts';
import { hangStandby, switchOver } from '../harness/postgres-events.mjs';
import { HOST, RealCluster, until } from './real-cluster.ts';

const APIS = ['nosql', 'mongo', 'cassandra', 'gremlin', 'table'];
const cluster = new RealCluster(['A', 'B'], { sharesLoopback: true });
let loads = 0;

beforeAll(() => cluster.start(['--nodes=2', '--shards=2']));
afterAll(() => cluster.close({ keepsFiles: false }));

const processes = () => cluster.local.processes();
const nodesOfA = async () => (await cluster.nodes()).filter(({ region }) => region === 'A');

async function post(path: string, body: object) {
  const response = await cluster.local.manage('POST', path, body);
  expect(response.status, await response.text()).toBe(200);
}

/** Runs `event` while new clients write in region A. Returns the errors that they got. */
async function errorsDuring(name: string, event: (load: FiveApiLoad) => Promise<unknown>, isWhole = true) {
  if (isWhole) await until(async () => (await cluster.local.postgres.isHealthy()) && cluster.local.isReady());
  const load = new FiveApiLoad(cluster.ready.regions.slice(0, 1), 1_000_000 * loads++);
  try {
    if (loads === 1) await load.setUp();
    await load.during(async () => {
      await load.expectProgress();
      await event(load);
      await load.expectProgress();
    }, 50);
    process.stdout.write(`${name}\n  ${load.summary().join('\n  ')}\n`);
    await vi.waitFor(() => load.check(), { timeout: 30_000, interval: 1_000 });
    return load.errorsOf(...APIS);
  } finally {
    await load.close();
  }
}

test('a planned switchover fails no request', async () => {
  expect(
    await errorsDuring('switchover', async () => switchOver(cluster.path, await processes(), HOST)),
  ).toEqual([]);
});

test('commits leave a synchronous standby that hangs', async () => {
  const errors = await errorsDuring('hung standby', async (load) => {
    const thaw = hangStandby(await processes());
    await sleep(500)
      .then(() => load.expectProgress())
      .finally(thaw);
  });
  // A busy machine may cost each client one timeout. Without wal_sender_timeout, each would get a dozen.
  expect(errors.length).toBeLessThanOrEqual(APIS.length);
});

test('moving a home fails no request', async () => {
  const errors = await errorsDuring('moves', async (load) => {
    for (const region of ['B', 'A', null]) {
      for (const database of ['load', 'loadm', 'loadc']) await post('/homes', { database, region });
      await load.expectProgress();
    }
  });
  expect(errors).toEqual([]);
});

test('clients go around a region that has lost its log', async () => {
  await errorsDuring('lost log', async (load) => {
    for (const { name } of await nodesOfA()) cluster.cutFromLog.add(name);
    await sleep(500)
      .then(() => load.expectProgress())
      .finally(() => cluster.cutFromLog.clear());
    await sleep(6_000);
  });
});
