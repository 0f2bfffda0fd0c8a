import { expect, test } from 'vitest';
import { placeShards } from '../../../src/deployment/index.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { countTraffic, MEASURES, peakOf } from './traffic-kit.ts';

/** One period of the monitor, which is the slowest poller. */
const WINDOW_MS = 10_000;

/** Lets only its planned leader claim a shard, or the handovers would take a minute. Returns the end of that. */
function startInPlace(cluster: SimulatedCluster): () => void {
  const addresses = cluster.nodes.map((name) => `${name}:1`);
  const nodesOf = (region) => addresses.filter((address) => address[0] === region);
  const leaders = ['A', 'B'].map((region) => placeShards(nodesOf(region), addresses.length / 2).holders);
  let isStarting = true;
  cluster.startMs = 0;
  cluster.tamper = (home, stream, address) => {
    const isPlanned = leaders.some((holders) => holders[stream.split('-').at(-1)][0] === address);
    return { ...home, poll: (mayClaim) => home.poll((ms) => (isStarting ? isPlanned : mayClaim(ms))) };
  };
  return () => {
    isStarting = false;
  };
}

/** Two regions, in which each node leads one shard and is the standby of another. */
async function measure(count: number) {
  const nodes = ['A', 'B'].flatMap((region) =>
    Array.from({ length: count / 2 }, (_, index) => `${region}${index + 1}`),
  );
  const cluster = new SimulatedCluster(1, 'Session', { nodes, shards: count / 2, regions: ['A', 'B'] });
  const endStart = startInPlace(cluster);
  const peaks = {};
  await cluster.play(async () => {
    while (!cluster.isSettled()) await cluster.sleep(1_000);
    endStart();
    await cluster.sleep(3_000);
    const { coordinator } = cluster;
    const registrars = ['A', 'B'].flatMap((region) => cluster.registrars(region));
    expect(registrars).toHaveLength(2);
    const balancer = cluster.leader('A', 0);
    const ordinary = nodes.filter((name) => ![coordinator, balancer, ...registrars].includes(name));
    const idle = await countTraffic(cluster, WINDOW_MS);
    const victim = ordinary.pop();
    const restart = await countTraffic(cluster, WINDOW_MS, async () => {
      // After a crash, the node would get its shard back only much later.
      await cluster.running.get(victim).host.close();
      cluster.crash(victim);
      await cluster.sleep(3_000);
      await cluster.start(victim);
      await cluster.until(() => cluster.running.get(victim).node.shards.values().next().value?.isWarm);
      await cluster.until(() => cluster.isSettled());
    });
    const roles = {
      ordinary,
      restarted: [victim],
      registrar: registrars.filter((name) => name !== coordinator),
      coordinator: [coordinator],
      balancer: [balancer],
    };
    for (const [role, names] of Object.entries(roles))
      peaks[role] = { idle: peakOf(idle, names), restart: peakOf(restart, names) };
    peaks.pollers = nodes.filter((name) => name !== coordinator && idle.get(name).directoryCalls > 0).length;
  });
  if (process.env.ORRERY_SIM_LOG !== undefined) process.stdout.write(`${count}: ${JSON.stringify(peaks)}\n`);
  return peaks;
}

test('the control traffic of a node is the same among 8 nodes and among 128', async () => {
  const [few, many] = [await measure(8), await measure(128)];
  for (const measure of MEASURES) {
    expect.soft(many.ordinary.idle[measure], measure).toBeLessThanOrEqual(1.2 * few.ordinary.idle[measure]);
    expect
      .soft(many.ordinary.restart[measure], `${measure} in a restart`)
      .toBeLessThanOrEqual(1.3 * few.ordinary.restart[measure]);
  }
  // The restarted node loads the list of nodes and the account, so only its bytes grow.
  expect.soft(many.restarted.restart.messages).toBeLessThanOrEqual(1.3 * few.restarted.restart.messages);
  expect.soft(many.pollers).toBeLessThanOrEqual(6);
  const growth = (role) => many[role].idle.messages - many.ordinary.idle.messages;
  // The balancer asks two shards a second.
  expect.soft(growth('balancer')).toBeLessThan(12);
  // A registrar makes a call a second to each node of its region, and the coordinator gets one from each.
  expect.soft(growth('registrar')).toBeLessThan(2.2 * 64);
  expect.soft(growth('coordinator')).toBeLessThan(2.2 * 64 + 2.5 * 128);
});
