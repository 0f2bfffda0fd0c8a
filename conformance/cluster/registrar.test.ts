import { onTestFinished, test, vi } from 'vitest';
import { REGIONS, RealCluster, until } from './real-cluster.ts';
import { SdkLoad } from './sdk-load.ts';

const [REGION, OTHER] = REGIONS;
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

/** The region's only live registrar, as the coordinator knows it, unless that is `former`. */
async function registrarOf(cluster: RealCluster, former?: string) {
  return until(async () => {
    const found = (await cluster.nodes()).filter((node) => node.region === REGION && node.isRegistrar);
    return found.length === 1 && found[0].name !== former && found[0];
  });
}

test('under load a registrar is killed, and its successor paused', { timeout: 600_000 }, async () => {
  const cluster = new RealCluster([REGION, OTHER]);
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  // With four nodes, one of each region does not watch the directory.
  await cluster.start(['--nodes=4', '--shards=4']);
  const load = new SdkLoad(cluster.local.nodes.all, false);
  await eventually(() => load.setUp());

  async function suffer(title: string, strike: (registrar) => Promise<() => unknown>): Promise<void> {
    const registrar = await registrarOf(cluster);
    await load.writeEverywhere([REGION]);
    await load.awaitWrites(20);
    const repair = await strike(registrar);
    const struckAtMs = performance.now();
    try {
      await load.writeEverywhere([REGION]);
      const seconds = ((performance.now() - struckAtMs) / 1000).toFixed(1);
      process.stdout.write(`the registrar is ${title}: every shard writes after ${seconds} s\n`);
      await registrarOf(cluster, registrar.name);
      await load.writeEverywhere([OTHER]);
    } finally {
      repair();
    }
    await until(() => cluster.local.isReady());
  }

  await load.during(async () => {
    await suffer('killed', (registrar) => cluster.kill([registrar]));
    await suffer('paused', async ({ pid }) => {
      process.kill(pid, 'SIGSTOP');
      return () => process.kill(pid, 'SIGCONT');
    });
    await registrarOf(cluster);
    await load.awaitWrites(20);
    for (const region of [REGION, OTHER]) await load.writeEverywhere([region]);
  });
  await eventually(() => load.check());
  const { acknowledged, statuses } = load.history;
  process.stdout.write(`${acknowledged.length} writes were acknowledged; statuses: ${[...statuses]}\n`);
});
