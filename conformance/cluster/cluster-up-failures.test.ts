/** What docs/operating/cluster.md invites a user of `orrery cluster up` to try. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { REGIONS, RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

const cluster = new RealCluster();
let load: SdkLoad;

const primary = () =>
  until(async () => (await cluster.rows('postgres')).find(({ role }) => role === 'primary'));
const patroniLogs = () =>
  [1, 2, 3].map((n) => readFileSync(`${cluster.path}/logs/postgres-${n}.log`, 'utf8')).join('');

/** Every region writes for this long, and PostgreSQL's primary never steps down. */
async function expectWritesFor(ms: number): Promise<void> {
  const [{ pid }, demotions] = [await primary(), patroniLogs().match(/demot/gi)];
  for (const endMs = performance.now() + ms; performance.now() < endMs; await sleep(1_000))
    for (const region of REGIONS) await load.writeEverywhere([region]);
  expect((await primary()).pid).toBe(pid);
  expect(patroniLogs().match(/demot/gi)).toEqual(demotions);
}

beforeAll(async () => {
  await cluster.start([]);
  load = new SdkLoad(cluster.local.nodes.all, false);
  await until(() =>
    load.setUp().then(
      () => true,
      () => false,
    ),
  );
});
afterAll(() => cluster.close({ keepsFiles: false }));

test('a node with a wrong PostgreSQL password is ready, but never warm', async () => {
  const { workspace, nodes } = cluster.local;
  const { name, host, ports } = nodes.all[1];
  const passes = async (path) => (await workspace.probe(`${host}:${ports.sql}`, path)) !== undefined;
  const program = workspace.programs.get(name);
  const restartWith = async (url) => {
    await program.stop();
    program.options.env.ORRERY_LOG = url;
    program.start();
    await until(() => passes('/ready'));
  };
  const url = program.options.env.ORRERY_LOG;
  await restartWith(url.replace('@', 'typo@'));
  for (let count = 0; count < 10; count++, await sleep(500)) expect(await passes('/warm')).toBe(false);
  await restartWith(url);
  await until(() => passes('/warm'));
});

test("the regions go on writing without the directory's majority", async () => {
  const paused = (await cluster.rows('etcd')).slice(0, 2);
  for (const { pid } of paused) process.kill(pid, 'SIGSTOP');
  onTestFinished(() => {
    for (const { pid } of paused) process.kill(pid, 'SIGCONT');
  });
  await expectWritesFor(25_000);
});

test('a standby is promoted when the primary and its Patroni are killed', async () => {
  await until(() => cluster.local.postgres.isHealthy());
  const { name, pid, patroniPid } = await primary();
  for (const victim of [patroniPid, pid]) process.kill(victim, 'SIGKILL');
  await until(async () => (await cluster.rows('postgres')).some((row) => row.name === name));
  await until(() => cluster.local.postgres.isHealthy());
  expect((await primary()).name).not.toBe(name);
  await load.writeEverywhere(REGIONS);
});
