/** Clients keep their own tally in simulated time, which the SLA report must match. */
import { expect, test } from 'vitest';
import { loggerOf } from '../../src/base/index.ts';
import { aggregate, Files, HOUR_MS, MINUTE_MS, openMonitor, slaReport } from '../../src/monitor/index.ts';
import { monitoredRegions } from '../kit/monitored-regions.ts';
import { RegionDeployment } from '../kit/region-deployment.ts';
import { SimulatedCluster } from './cluster/simulated-cluster.ts';
import { SimulatedDisk } from './environment/simulated-disk.ts';
import { PERFECT_LINK } from './environment/simulated-network.ts';

const rank = (values, percent) =>
  values.toSorted((a, b) => a - b)[Math.ceil((values.length * percent) / 100) - 1];
/** The two milliseconds allow for the reader's polling. */
const expectNear = (reported, seen) =>
  expect(Math.abs(reported - seen), `${reported} for ${seen}`).toBeLessThan(0.1 * seen + 2);

async function open(options = {}) {
  const world = await RegionDeployment.open({ regions: ['A', 'B'], ...options });
  const runtime = world.runtime.forRegion('monitor');
  const { deployment, create } = monitoredRegions(world);
  const disk = new SimulatedDisk({ random: () => 0.5 }).mount(runtime);
  const logger = loggerOf(() => undefined);
  const monitor = await world.until(
    openMonitor({ runtime, deployment, logger, documents: new Files({ disk, logger, folder: 'monitor' }) }),
  );
  const report = async (lengthMs = HOUR_MS) => {
    await world.until(monitor.refresh());
    return slaReport(monitor, lengthMs);
  };
  const delay = (from, to, delayMs) => world.network.setLink(from, to, { ...PERFECT_LINK, delayMs });
  let id = 0;
  /** Writes in A, and returns the milliseconds from each acknowledgement until B shows the item. */
  const watch = (length, pollMs = 2) =>
    Promise.all(
      Array.from({ length }, async (_, index) => {
        const name = `${id++}`;
        await world.runtime.sleep(7 * index, 'writer');
        await world.write('A', name, 1);
        const startMs = world.runtime.elapsedMs;
        while ((await world.read('B', name)) === undefined) await world.runtime.sleep(pollMs, 'reader');
        return world.runtime.elapsedMs - startMs;
      }),
    );
  return { world, monitor, report, delay, watch, create };
}

test.each([
  { usual: 5, there: 300, back: 5, skewMs: 0 },
  { usual: 5, there: 5, back: 300, skewMs: 0 },
  { usual: 5, there: 300, back: 5, skewMs: 20_000 },
  { usual: 40, there: 130, back: 700, skewMs: -20_000 },
  { usual: 220, there: 220, back: 220, skewMs: 100 },
])('staleness is what a reader saw: %j', async ({ usual, there, back, skewMs }) => {
  const { world, report, delay, watch } = await open({ link: { delayMs: usual } });
  world.crash('B');
  await world.start('B', { skewMs });
  await world.run(5_000);
  delay('A', 'B', there);
  delay('B', 'A', back);
  const seen = await world.until(watch(10));
  await world.run(2_000);
  const [{ p50Ms, p99Ms, curve }] = (await report()).staleness;
  expectNear(p50Ms, rank(seen, 50));
  expectNear(p99Ms, rank(seen, 99));
  expect(curve).toContainEqual({ ms: 200, probability: seen.filter((ms) => ms <= 200).length / 10 });
});

test('overdue writes count during a split, and only once after it', async () => {
  const { world, monitor, report, watch } = await open();
  const before = await world.until(watch(10));
  await world.run(100);
  world.isolate('B');
  const during = watch(10, 200);
  await world.run(25_000);
  const stored = () => monitor.history.query('ReplicationLatency', monitor.history.last(HOUR_MS))[0].whole;
  expectNear((await report()).staleness[0].p99Ms, 25_000);
  expectNear(aggregate('ReplicationLatency', stored()), 25_000);
  world.heal();
  const seen = [...before, ...(await world.until(during))];
  await world.run(2_000);
  const [{ p50Ms, p99Ms }] = (await report()).staleness;
  expectNear(p50Ms, rank(seen, 50));
  expectNear(p99Ms, rank(seen, 99));
  expect(stored().count).toBe(20);
});

test.each([11, 110, 270])('latency is what a client waited, with %i ms between regions', async (delayMs) => {
  const consistency = { level: 'Strong', stalenessOperations: 1, stalenessSeconds: 1 };
  const { world, report, create } = await open({ consistency, link: { delayMs } });
  const seen = [];
  for (let n = 0; n < 10; n++) {
    const startMs = world.runtime.elapsedMs;
    await create(1);
    seen.push(world.runtime.elapsedMs - startMs);
  }
  expectNear((await report()).account.summary.writeP99Ms, rank(seen, 99));
});

test("a partition's peak and throttled requests cover the period", async () => {
  const { world, report, create } = await open({ settings: { rateLimit: true } });
  const responses = await create(120);
  const throttled = responses.filter(({ status }) => status === 429).length;
  const served = responses.filter(({ status }) => status === 201);
  const peak = expect.closeTo(
    served.reduce((sum, { headers }) => sum + Number(headers['x-ms-request-charge']), 0),
    0,
  );
  expect(throttled).toBeGreaterThan(0);
  await world.run(100_000);
  const { account, partitions } = await report();
  expect(account.summary).toMatchObject({ requests: 120, throttled, availability: 100 });
  expect(partitions[0]).toMatchObject({ region: 'A', peak, throttled });
  expect((await report(MINUTE_MS)).partitions[0]).toMatchObject({ peak: 0, throttled: 0 });
});

test('the prober works over a slow link, and reports the probes that an outage prevents', async () => {
  const { world, report, delay } = await open({ settings: { probeSeconds: 5 } });
  delay('A', 'B', 2_100);
  await world.run(30_000);
  expect((await report()).regions[1].summary.probes).toBeGreaterThan(0);
  world.crash('B');
  await world.run(90_000);
  const { summary } = (await report(MINUTE_MS)).regions[1];
  expect(summary).toMatchObject({ probes: 0, consistency: null, uptime: 0, availability: null });
  expect(summary.skippedProbes).toBeGreaterThan(0);
});

test.each([1, 2])(
  "a cluster with %i shards counts what fails while a region's log is down",
  async (shards) => {
    const cluster = new SimulatedCluster(1, 'Session', {
      shards,
      regions: ['A', 'B'],
      nodes: ['A1', 'B1', 'B2'],
    });
    await cluster.play(async () => {
      await cluster.sleep(15_000);
      const statuses = [];
      const readAll = async (node) => {
        const reads = await Promise.all([...'abcdefgh'].map((id) => cluster.client(node).read(id)));
        statuses.push(...reads.map(({ status }) => status));
        return (await cluster.manage('A1', 'GET', '/slas')).body.regions[1].summary;
      };
      await readAll('B1');
      // If another region served, the nodes would pass their clients on.
      for (const node of cluster.nodes) cluster.logs[node[0]].cut.add(node);
      await cluster.sleep(5_000);
      await readAll('B1');
      await readAll('B2');
      for (const region of 'AB') cluster.logs[region].cut.clear();
      await cluster.sleep(20_000);
      expect(await readAll('B2')).toMatchObject({ requests: 32, availability: 50, writeAvailability: null });
      expect(statuses.filter((status) => status === 503)).toHaveLength(16);
    });
  },
);
