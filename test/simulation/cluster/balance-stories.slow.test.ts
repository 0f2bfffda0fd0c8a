// Placement by load, size and zone.
import { expect, test } from 'vitest';
import { rangesOf } from '../../../src/account/index.ts';
import { account, containerOf, placement, underLoad } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const PLAN = { regions: ['A'], nodes: ['A1', 'A2'], shards: 2 };
const NAMES = ['e', 'f', 'g', 'h'];

/** Beside `c`, which has a range in each shard, `e` and `g` are in shard 0, and `f` and `h` in shard 1. */
function play(story: (cluster: SimulatedCluster) => Promise<void>) {
  const cluster = new SimulatedCluster(1, 'Session', PLAN);
  cluster.settings.checkpointBytes = 1 << 30;
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    for (const id of NAMES)
      await cluster.engine('A1').resources.createContainer('d', { id, partitionKey: { paths: ['/id'] } });
    expect(NAMES.flatMap((id) => placement(cluster, id))).toEqual([0, 1, 0, 1]);
    for (const container of NAMES) for (const id of 'abcd') await write(cluster, container, id, 250_000);
    await story(cluster);
  });
}

function write(cluster: SimulatedCluster, container: string, id: string, bytes: number) {
  const body = Buffer.from(JSON.stringify({ id, pad: 'x'.repeat(bytes) }));
  return cluster.engine('A1').items.upsert({ path: { database: 'd', container }, partitionKey: [id], body });
}

/** Reads about `rate` RU/s from each container, through the node that holds it. Rejects if a read fails. */
async function load(
  cluster: SimulatedCluster,
  containers: string[],
  seconds: number,
  rate = 600,
  ids = 'abcd',
) {
  for (let second = 0; second < seconds; second++) {
    const reads = containers.flatMap((container) => {
      const shard = cluster.running.get(cluster.leader('A', placement(cluster, container)[0])).node.shards;
      const { items } = [...shard.values()].find(({ leased }) => leased).leased.region.engine;
      return Array.from({ length: rate / 20 }, async (_, n) => {
        const id = ids[n % ids.length];
        const target = { path: { database: 'd', container }, id, partitionKey: [id] };
        // Only a router follows a range that moves.
        return (async () => items.read(target))().catch(() => cluster.engine('A1').items.read(target));
      });
    });
    await Promise.all([...reads, cluster.sleep(1_000)]);
  }
}

const layout = (cluster: SimulatedCluster) =>
  ['c', ...NAMES].map((id) => placement(cluster, id).join('')).join(' ');

test('two hot containers are apart within half a minute, and then nothing moves back', () =>
  play(async (cluster) => {
    const before = layout(cluster);
    await load(cluster, ['e', 'g'], 3, 1_000);
    await cluster.sleep(20_000);
    expect(layout(cluster), 'a burst moves nothing').toBe(before);
    await load(cluster, ['e', 'g'], 30);
    expect(placement(cluster, 'e')).not.toEqual(placement(cluster, 'g'));
    await load(cluster, ['e', 'g'], 20);
    const { partition } = account(cluster).next;
    await load(cluster, ['e', 'g'], 20);
    await cluster.sleep(30_000);
    expect(account(cluster).next.partition, 'no further move has begun').toBe(partition);
    expect(placement(cluster, 'e')).not.toEqual(placement(cluster, 'g'));
  }));

test('a range that is too busy for one shard is split and spread, unless one key has its load', () =>
  play(async (cluster) => {
    await load(cluster, ['e'], 22, 5_600, 'a');
    expect(placement(cluster, 'e')).toEqual([0]);
    await load(cluster, ['e'], 20, 5_600);
    await cluster.until(() => new Set(placement(cluster, 'e')).size === 2);
  }));

test(
  'under a rate limit a busy range splits too, and merges again only when its load has long gone',
  () =>
    play(async (cluster) => {
      await cluster.manage('A1', 'PATCH', '/account', { rateLimit: true });
      const { directory } = cluster.running.get('A1').node;
      const { rid } = directory.offerFor(containerOf(cluster, 'e').rid);
      // After a reduction of throughput, surplus ranges merge within seconds.
      for (const rate of [10_000, 9_900])
        await directory.execute({
          kind: 'replaceOffer',
          rid,
          throughput: { kind: 'manual', throughput: rate },
          timeMs: 0,
        });
      const rangeCount = () => rangesOf(containerOf(cluster, 'e')).length;
      await load(cluster, ['e'], 22, 5_600, 'aaab');
      expect(rangeCount(), 'a split would halve the budget of the hot key').toBe(1);
      for (let second = 0; second < 25 && !containerOf(cluster, 'e').splits && rangeCount() === 1; second++)
        await load(cluster, ['e'], 1, 5_600).catch(() => undefined);
      await cluster.until(() => rangeCount() === 2);
      await cluster.sleep(580_000);
      expect(rangeCount()).toBe(2);
      await cluster.until(() => rangeCount() === 1);
    }),
  120_000,
);

test('the loss of a zone loses no write, and every shard has a warm standby elsewhere', () => {
  const nodes = ['A1', 'A2', 'A3', 'A4', 'A5'];
  const cluster = new SimulatedCluster(1, 'Session', { regions: ['A'], nodes, shards: 6 });
  Object.assign(cluster.zones, { A1: 'x', A2: 'x', A3: 'x', A4: 'y', A5: 'z' });
  const shards = [0, 1, 2, 3, 4, 5];
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    for (const shard of shards) {
      const holders = nodes.filter((name) => cluster.running.get(name).node.shards.get(shard)?.isWarm);
      expect(new Set(holders.map((name) => cluster.zones[name])).size).toBe(2);
    }
    await underLoad(cluster, async () => {
      await cluster.sleep(3_000);
      // The zone had PostgreSQL's primary too.
      for (const name of ['A1', 'A2', 'A3']) cluster.crash(name, { losesDisk: true });
      cluster.logs.A.loseQuorum();
      await cluster.sleep(3_000);
      cluster.logs.A.regainQuorum({ byFailover: true });
      expect(await cluster.until(() => shards.every((shard) => cluster.leader('A', shard)))).toBeLessThan(
        5_000,
      );
      await cluster.sleep(5_000);
    });
  });
});
