import { expect, test } from 'vitest';
import { rangesOf } from '../../../src/account/index.ts';
import { containerOf, placement } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const RATE = 400;
const PLAN = { regions: ['A'], nodes: ['A1', 'A2', 'A3'], shards: 3 };
const pathOf = (container) => ({ database: 'd', container });
const limit = (cluster) => cluster.manage('A1', 'PATCH', '/account', { rateLimit: true, balancing: false });

/** The containers `c`, `e` and `f` share their database's throughput, in the shards 0, 1 and 2. */
function playShared(story: (cluster: SimulatedCluster) => Promise<void>) {
  const cluster = new SimulatedCluster(1, 'Session', { ...PLAN, sharedThroughput: RATE });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    for (const id of ['e', 'f'])
      await cluster.engine('A1').resources.createContainer('d', { id, partitionKey: { paths: ['/id'] } });
    expect(['c', 'e', 'f'].flatMap((id) => placement(cluster, id))).toEqual([0, 1, 2]);
    await limit(cluster);
    await story(cluster);
  });
}

/** Offers each container the RU/s that `demand` names. Returns the RU/s that each got, and the 429s. */
async function offer(cluster, demand: Record<string, number>, seconds: number, node = 'A1') {
  const { items } = cluster.engine(node);
  const endMs = cluster.runtime.elapsedMs + 1_000 * seconds;
  const got = { total: 0, refused: 0 };
  const writes = [];
  const writers = Object.entries(demand).map(async ([container, rate]) => {
    got[container] = 0;
    const count = ({ charge }) => {
      for (const name of [container, 'total']) got[name] += charge / seconds;
    };
    while (cluster.runtime.elapsedMs < endMs) {
      const id = `${cluster.runtime.elapsedMs}`;
      // 16 KB cost about 10 RU.
      const body = Buffer.from(JSON.stringify({ id, pad: ' '.repeat(16_000) }));
      const write = items.create({ path: pathOf(container), partitionKey: [id], body });
      writes.push(write.then(count, ({ code }) => (got.refused += Number(code === 'TooManyRequests'))));
      await cluster.sleep(10_000 / rate);
    }
  });
  await Promise.all(writers);
  await Promise.all(writes);
  return got;
}

/** A run of 8 s touches nine windows, and the last operation of each shard may overdraw. */
function expectRate(rate: number, least: number): void {
  expect(rate).toBeGreaterThan(least * RATE);
  expect(rate).toBeLessThan(1.15 * RATE);
}

test('shards share the throughput of a database by demand, and together keep to it', () =>
  playShared(async (cluster) => {
    const light = await offer(cluster, { e: 0.6 * RATE, f: 0.1 * RATE }, 4);
    expect(light.refused).toBe(0);
    expectRate((await offer(cluster, { f: 1.5 * RATE }, 8)).total, 0.8);
    const all = await offer(cluster, { c: 0.6 * RATE, e: 0.6 * RATE, f: 0.6 * RATE }, 8);
    expectRate(all.total, 0.85);
    expect(Math.min(all.c, all.e, all.f)).toBeGreaterThan(0.25 * RATE);
  }));

test('the total holds while a container moves', () =>
  playShared(async (cluster) => {
    const offering = offer(cluster, { c: RATE, e: RATE }, 8);
    for (const shard of [2, 1]) {
      await cluster.sleep(1_000);
      expect((await cluster.manage('A1', 'POST', '/move', { container: 'c', shard })).body.isDone).toBe(true);
    }
    expectRate((await offering).total, 0.7);
  }));

test('shares stay while the dividing shard is silent, and its successor carries on', () =>
  playShared(async (cluster) => {
    const [divider, node] = [cluster.leader('A', 0), cluster.leader('A', 2)];
    await offer(cluster, { f: 1.5 * RATE }, 3, node);
    const heal = cluster.isolate([divider]);
    const silent = await offer(cluster, { f: 1.5 * RATE }, 8, node);
    expectRate(silent.f, 0.8);
    heal();
    cluster.crash(divider);
    await cluster.start(divider);
    await cluster.until(() => cluster.isSettled());
    const { e, total } = await offer(cluster, { e: 1.5 * RATE }, 8, node);
    expectRate(total, 0.7);
    expect(e).toBe(total);
  }));

test('a container gets as many ranges as the shared throughput calls for, and they spread', () => {
  const cluster = new SimulatedCluster(1, 'Session', { ...PLAN, sharedThroughput: 30_000 });
  return cluster.play(() => cluster.until(() => placement(cluster).sort().join('') === '012'));
});

test('each shard pays for its own part of a read across shards', () => {
  const cluster = new SimulatedCluster(1, 'Session', PLAN);
  const path = pathOf('c');
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    const { items } = cluster.engine('A1');
    const last = rangesOf(containerOf(cluster))[2].id;
    let heavyId: string;
    for (let n = 0; n < 60; n++) {
      const write = (more) =>
        items.upsert({
          path,
          partitionKey: [`${n}`],
          body: Buffer.from(JSON.stringify({ id: `${n}`, n, ...more })),
        });
      if ((await write({})).rangeId !== last) continue;
      await write({ pad: ' '.repeat(20_000) });
      heavyId = `${n}`;
    }
    const query = (text) => () =>
      items.query({ path, spec: { query: text, parameters: [] }, mergesRanges: true });
    const reads = [
      query('SELECT c.id, c.pad FROM c ORDER BY c.n'),
      query('SELECT VALUE SUM(LENGTH(c.pad ?? "")) FROM c'),
      () => items.scan({ path, order: [{ path: ['id'] }] }),
      () => items.changes({ path, mode: 'latest', start: { kind: 'beginning' } }),
    ];
    const peaks = () =>
      [0, 1, 2].map((shard) => {
        const { usage } = cluster.running
          .get(cluster.leader('A', shard))
          .node.shards.get(shard)
          .leased.metrics();
        return usage.containers[0].ranges.reduce((sum, { peak }) => sum + peak, 0);
      });
    for (const read of reads) {
      await cluster.sleep(13_000);
      const { charge } = await read();
      await cluster.sleep(1_500);
      const paid = peaks();
      // The coordinator's estimate may lie in an earlier window than its refund.
      expect(paid[0] + paid[1] + paid[2], String(read)).toBeCloseTo(charge, 0);
      expect(paid[2]).toBeGreaterThan(0.6 * charge);
      expect(paid[1]).toBeGreaterThan(0);
    }

    await limit(cluster);
    const body = Buffer.from(JSON.stringify({ id: heavyId, pad: ' '.repeat(1_900_000) }));
    const overdraw = Array.from({ length: 12 }, () => items.upsert({ path, partitionKey: [heavyId], body }));
    await Promise.allSettled(overdraw);
    for (const read of reads)
      await expect(read()).rejects.toMatchObject({
        code: 'TooManyRequests',
        retryAfterMs: expect.any(Number),
      });
    await items.query({ path, spec: { query: 'SELECT c.id FROM c', parameters: [] }, rangeId: '0' });
  });
});
