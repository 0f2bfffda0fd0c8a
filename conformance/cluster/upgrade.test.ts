/** `npm run test:cluster -- --upgrade FOLDER`: the procedure of docs/cluster.md, from a build of f91c152. */
import { readFileSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { ACCOUNT_ID, apiConnections } from '../../src/server/index.ts';
import { change, clientsOf, createSchema, insert, observe } from '../fixtures/five-apis.ts';
import { sendRetryable } from '../fixtures/pending-writes.ts';
import { CounterLoad } from './counter-load.ts';
import { ENTRY, REGIONS, RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

/** Both mixed regions and regions of different releases occur on the way. */
const ORDER = ['A-1', 'B-1', 'A-2', 'C-1', 'B-2', 'C-2'];
/** Longer than a new coordinator waits before it enables features. */
const DISCOVERY_MS = 8_000;
const eventually = (work) => vi.waitFor(work, { timeout: 45_000, interval: 1_000 });

/** Restarts a node after `change` has altered its command line or its disk, and waits until shards have settled. */
async function restart({ local }: RealCluster, name: string, change: (argv: string[]) => void) {
  const program = local.workspace.programs.get(name);
  await program.stop();
  change(program.options.argv);
  program.start();
  await local.nodes.checkHealth();
  await until(() => local.isReady());
}

function useThisBuild(argv: string[]): void {
  argv[argv.indexOf(process.execPath) + 1] = ENTRY;
  // Older nodes then have to read this build's checkpoints too.
  argv.push('--checkpoint-bytes=16384');
}

/** Whether patches add long integers exactly. The coordinator enables all features in one step. */
async function hasFeatures({ container }): Promise<boolean> {
  const { item } = await container.items.upsert({ id: 'long', value: 2 ** 53 });
  const addOne = () => item.patch([{ op: 'incr', path: '/value', value: 1 }]);
  return (await addOne().then(addOne)).resource.value > 2 ** 53;
}

/** Lends new clients of all five APIs at one node. */
async function atNode<T>({ local }: RealCluster, name: string, use: (clients) => Promise<T>): Promise<T> {
  const { host, ports, region } = local.nodes.all.find((node) => node.name === name);
  const apis = apiConnections({
    host,
    ports,
    region,
    account: ACCOUNT_ID,
    key: WELL_KNOWN_KEY,
    isGlobal: false,
  });
  const clients = clientsOf({ endpoint: `http://${host}:${ports.sql}/`, apis });
  return use(clients).finally(clients.close);
}

test('a rolling upgrade under load loses no write, and ends with retries that apply once', {
  timeout: 600_000,
}, async () => {
  const cluster = new RealCluster();
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=2', '--shards=2'], process.env.CLUSTER_RELEASE);
  const { local } = cluster;
  const [items, counters] = [new SdkLoad(local.nodes.all, false), new CounterLoad(local.nodes.all)];
  onTestFinished(() => counters.close());
  for (const load of [items, counters]) await eventually(() => load.setUp());
  const [upgraded] = counters.targets;
  const last = ORDER.at(-1);
  await atNode(cluster, last, async (clients) => {
    await createSchema(clients);
    await insert(clients, 0);
  });

  async function underLoad(title: string, work: () => Promise<void>): Promise<void> {
    await items.during(() => counters.during(work));
    const { acknowledged, statuses } = items.history;
    const tally = { upserts: acknowledged.length, statuses: [...statuses], ...counters.summary() };
    process.stdout.write(`${title}: ${JSON.stringify(tally, undefined, 1)}\n`);
    await eventually(() => items.check());
    const repeated = await eventually(() => counters.check());
    process.stdout.write(`${repeated} retries without a retry record have applied a second time\n`);
  }
  async function upgrade(name: string): Promise<void> {
    const pids = () =>
      ORDER.filter((other) => other !== name).map((other) => local.workspace.programs.get(other).pid);
    const before = pids();
    await restart(cluster, name, useThisBuild);
    for (const region of REGIONS) await items.writeEverywhere([region]);
    const n = 2 * ORDER.indexOf(name) + 1;
    const written = await atNode(cluster, name, async (clients) => {
      for (const one of [n, n + 1]) await insert(clients, one);
      await change(clients, n);
      return observe(clients);
    });
    for (const api of ['nosql', 'mongo', 'gremlin', 'table'])
      expect.soft(written[api].all, api).toHaveLength(ORDER.indexOf(name) + 2);
    // The next node in the order is an older one, until none is left.
    const next = ORDER[(ORDER.indexOf(name) + 1) % ORDER.length];
    await eventually(async () => expect(await atNode(cluster, next, observe)).toEqual(written));
    for (const path of ['/readyz', '/metrics', '/slas', '/replication', '/storage'])
      await eventually(async () => expect((await local.manage('GET', path)).status, path).toBe(200));
    expect(pids(), 'no other node has ended').toEqual(before);
  }

  await underLoad('one older node is left', async () => {
    await sleep(3_000);
    for (const name of ORDER.slice(0, -1)) await upgrade(name);
    // The older node reloads all that the newer ones have stored, and a newer one coordinates.
    await restart(cluster, last, () => rmSync(`${cluster.path}/nodes/${last}`, { recursive: true }));
    await sleep(DISCOVERY_MS);
    expect(await hasFeatures(upgraded)).toBe(false);
  });

  await underLoad('all nodes are upgraded', async () => {
    await upgrade(last);
    for (const target of counters.targets) await until(() => hasFeatures(target).catch(() => false));
    counters.hasFeatures = true;
    const replies = await sendRetryable(upgraded, 0);
    await restart(cluster, ORDER[0], () => undefined);
    await eventually(async () => expect(await sendRetryable(upgraded, 0)).toEqual(replies));
  });

  const lines = ORDER.flatMap((name) => readFileSync(`${cluster.path}/logs/${name}.log`, 'utf8').split('\n'));
  expect(
    lines.filter((line) => /"level":"error"|format|damaged|AssertionError|TypeError/.test(line)),
  ).toEqual([]);

  // The older release refuses the upgraded disk, and with an empty one the cluster refuses it.
  const program = local.workspace.programs.get(last);
  const logged = (text: string) =>
    until(() => readFileSync(`${cluster.path}/logs/${last}.log`, 'utf8').includes(text));
  await program.stop();
  const { argv } = program.options;
  argv[argv.indexOf(ENTRY)] = `${process.env.CLUSTER_RELEASE}/dist/cli/main.js`;
  program.start();
  await logged('unknown format 2');
  await program.stop();
  rmSync(`${cluster.path}/nodes/${last}`, { recursive: true });
  program.start();
  await logged("release is too old for the cluster's data");
  await local.nodes.checkHealth();
  expect(local.nodes.all.find(({ name }) => name === last).health).toBe('alive');
  await items.writeEverywhere(REGIONS);
});
