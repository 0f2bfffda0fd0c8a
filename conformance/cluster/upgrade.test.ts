/** `npm run test:cluster -- --upgrade FOLDER`: docs/operating/cluster-upgrades.md, from the previous release. */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '../../src/account/index.ts';
import { change, createSchema, insert, observe } from '../fixtures/five-apis.ts';
import { sendRetryable } from '../fixtures/pending-writes.ts';
import { FiveApiLoad } from '../harness/five-apis/load.ts';
import { CounterLoad } from './counter-load.ts';
import { REGIONS, type RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';
import {
  announce,
  atNode,
  eventually,
  expectCleanLogs,
  expectReleaseKeptOut,
  ORDER,
  programOf,
  startRelease,
  startWith,
  versionAt,
} from './upgrade-steps.ts';

/** Longer than a new coordinator waits before it raises the cluster version. */
const DISCOVERY_MS = 8_000;
/** The share of the load between takeovers. The full load would leave a starting node little of two cores. */
const CALM_SHARE = 0.15;
const [FIRST, LAST] = [ORDER[0], ORDER.at(-1)];

/** Starts a stopped node, and waits until the shards have settled. */
async function restart(
  cluster: RealCluster,
  name: string,
  build: 'this' | 'release',
  { losesDisk = false } = {},
) {
  if (losesDisk) rmSync(`${cluster.path}/nodes/${name}`, { recursive: true });
  startWith(cluster, name, build);
  await cluster.local.nodes.checkHealth();
  await until(() => cluster.local.isReady());
}

/** Upgrades a node. What it then writes, the next node in the order reads: an older one, until none is left. */
async function upgrade(
  cluster: RealCluster,
  name: string,
  stop: (name: string) => Promise<void>,
): Promise<void> {
  announce(`upgrading ${name}, node ${ORDER.indexOf(name) + 1} of ${ORDER.length}`);
  const pids = () => ORDER.filter((other) => other !== name).map((other) => programOf(cluster, other).pid);
  const before = pids();
  await stop(name);
  // Older nodes then have to read this build's checkpoints too.
  programOf(cluster, name).options.argv.push('--checkpoint-bytes=16384');
  await restart(cluster, name, 'this');
  announce(`writing through ${name}, and reading through the next node`);
  const place = ORDER.indexOf(name);
  const n = 2 * place + 1;
  const written = await atNode(cluster, name, async (clients) => {
    for (const one of [n, n + 1]) await insert(clients, one);
    await change(clients, n);
    return observe(clients);
  });
  for (const api of ['nosql', 'mongo', 'gremlin', 'table'])
    expect.soft(written[api].all, api).toHaveLength(place + 2);
  const next = ORDER[(place + 1) % ORDER.length];
  await eventually(async () => expect(await atNode(cluster, next, observe)).toEqual(written));
  for (const path of ['/readyz', '/metrics', '/slas', '/replication', '/storage'])
    await eventually(async () => expect((await cluster.local.manage('GET', path)).status, path).toBe(200));
  expect(pids(), 'no other node has ended').toEqual(before);
}

test('a rolling upgrade under load loses no write, applies none twice, and clients reconnect by themselves', {
  timeout: 900_000,
}, async () => {
  const cluster = await startRelease();
  announce('creating the data, and starting the load');
  const nodes = cluster.local.nodes.all;
  const [items, counters] = [new SdkLoad(nodes, false), new CounterLoad(nodes)];
  const apis = new FiveApiLoad(cluster.ready.regions);
  onTestFinished(() => Promise.all([counters.close(), apis.close()]));
  for (const load of [items, counters]) await eventually(() => load.setUp());
  await apis.setUp();
  await atNode(cluster, LAST, async (clients) => {
    await createSchema(clients);
    await insert(clients, 0);
  });
  const [first] = counters.targets;
  const replies = await sendRetryable(first, 0);

  /** Stops a node under the full load, which lasts until every range of its region writes again. */
  async function stop(name: string): Promise<void> {
    for (const load of [items, counters]) load.share = 1;
    await items.awaitWrites(10);
    await programOf(cluster, name).stop();
    await items.writeEverywhere([nodes.find((node) => node.name === name).region]);
    for (const load of [items, counters]) load.share = CALM_SHARE;
  }

  async function roll(): Promise<void> {
    await apis.expectProgress();
    for (const name of ORDER.slice(0, -1)) {
      await upgrade(cluster, name, stop);
      await apis.expectProgress();
    }
    announce(`restarting ${LAST} with the previous release and an empty disk`);
    await stop(LAST);
    // The older node reloads all that the newer ones have stored, and a newer one coordinates.
    await restart(cluster, LAST, 'release', { losesDisk: true });
    await sleep(DISCOVERY_MS);
    expect(await versionAt(cluster, FIRST)).toBe(CLUSTER_VERSION_MIN);

    await upgrade(cluster, LAST, stop);
    announce(`waiting for cluster version ${CLUSTER_VERSION}`);
    for (const name of ORDER) await until(async () => (await versionAt(cluster, name)) === CLUSTER_VERSION);
    await apis.expectProgress();
    for (const region of REGIONS) await items.writeEverywhere([region]);
  }
  try {
    await items.during(() => counters.during(() => apis.during(roll, 1_000)));
  } finally {
    const { acknowledged, statuses } = items.history;
    const tally = { upserts: acknowledged.length, statuses: [...statuses].join(), ...counters.summary() };
    process.stdout.write(`${JSON.stringify({ ...tally, clients: apis.summary() }, undefined, 1)}\n`);
  }
  announce('checking every acknowledged write');
  for (const load of [items, counters, apis]) await eventually(() => load.check());
  expect(await sendRetryable(first, 0)).toEqual(replies);
  expectCleanLogs(cluster);

  await expectReleaseKeptOut(cluster, LAST);
  await items.writeEverywhere(REGIONS);
});
