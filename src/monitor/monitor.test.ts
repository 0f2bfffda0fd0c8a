import { expect, test } from 'vitest';
import { monitoredRegions } from '../../test/kit/monitored-regions.ts';
import { PATH, RegionDeployment } from '../../test/kit/region-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../test/kit/sql-client.ts';
import { SimulatedDisk } from '../../test/simulation/environment/simulated-disk.ts';
import { finish, Histogram, loggerOf } from '../base/index.ts';
import { replaceFile } from '../runtime/index.ts';
import { parseAlertRule } from './alert-rule.ts';
import { Files } from './files.ts';
import { DAY_MS, History, HOUR_MS } from './history.ts';
import { openMonitor } from './monitor.ts';
import { slaReport } from './sla-report.ts';
import { countUpTo, histogramSummary, percentile, summaryOf } from './summary.ts';

async function open(more = {}) {
  const world = await RegionDeployment.open({
    ...more,
    regions: ['A', 'B'],
    settings: { rateLimit: true, probeSeconds: 5 },
  });
  const runtime = world.runtime.forRegion('monitor');
  const { deployment, create: write } = monitoredRegions(world);
  const hook = { failure: undefined, received: [] };
  const lines = [];
  const options = {
    runtime,
    disk: new SimulatedDisk({ random: () => 0.5 }).mount(runtime),
    folder: 'monitor',
    logger: loggerOf((line) => lines.push(line)),
    deployment,
    async post(_url, body) {
      if (hook.failure === undefined) hook.received.push(JSON.parse(body).data.essentials);
      return hook.failure;
    },
  };
  const start = () => world.until(openMonitor({ ...options, documents: new Files(options) }));
  return { world, options, hook, lines, write, start, monitor: await start() };
}

const DOWN = {
  metric: 'RegionUp',
  operator: 'LessThan',
  threshold: 99.9,
  dimensions: { region: ['*'] },
};

test('the report counts each request once, across restarts of a region and of the monitor', async () => {
  const { world, write, start, monitor } = await open();
  await write(100);
  await world.run(20_000);
  world.crash('A');
  await world.start('A');
  await write(3);
  await world.until(monitor.close());
  const { account, regions, storage } = slaReport(monitor, HOUR_MS);
  expect(account.summary).toMatchObject({ requests: 103, throttled: 19, throughput: 100, consistency: 100 });
  // The response to a throttled request names a charge of 1.
  expect(account.summary.requestUnits).toBeCloseTo(84 * 5.9 + 19);
  expect(regions[1].summary).toMatchObject({ requests: 0, availability: null, consistency: 100 });
  expect(storage[0]).toMatchObject({ region: 'A', ...PATH, items: 84 });
  const next = await start();
  for (const ms of [HOUR_MS, DAY_MS, 30 * DAY_MS])
    expect(slaReport(next, ms).account.summary.requests).toBe(103);
});

test('the staleness curve follows the link, and falls during a cut', async () => {
  const { world, write, monitor } = await open();
  const at = (ms) =>
    slaReport(monitor, HOUR_MS).staleness[0].curve.find((point) => point.ms === ms).probability;
  await write(20);
  await world.run(15_000);
  expect([at(10), at(200)]).toEqual([0, 1]);
  world.isolate('B');
  await write(60);
  await world.run(15_000);
  expect(at(200)).toBeLessThan(0.4);
  const { account, regions } = slaReport(monitor, HOUR_MS);
  expect(regions[0].summary.replicationLagMs).toBeLessThan(1000);
  expect(regions[1].summary.replicationLagMs).toBeGreaterThan(5000);
  expect(Math.max(...account.points.map((point) => point.replicationLagMs))).toBe(
    regions[1].summary.replicationLagMs,
  );
});

test('the lag shows an outage that ends between two samples', async () => {
  const { world, write, monitor } = await open();
  await world.until(monitor.refresh());
  world.isolate('B');
  await write(1);
  await world.run(3000);
  world.heal();
  await world.run(25_000);
  expect(slaReport(monitor, HOUR_MS).account.summary.replicationLagMs).toBeGreaterThan(2500);
});

test('an alert counts its window and no more', async () => {
  const { world, write, monitor } = await open();
  const conditions = [{ metric: 'TotalRequests', operator: 'GreaterThan', threshold: 30 }];
  await world.until(monitor.alerts.put(parseAlertRule('busy', { conditions, windowSeconds: 10 })));
  const values = [];
  for (let second = 0; second < 45; second++) {
    const endMs = world.runtime.elapsedMs + 1000;
    await write(2);
    await world.run(endMs - world.runtime.elapsedMs);
    if (second % 7 === 0) await world.until(monitor.refresh().then(() => monitor.alerts.evaluate()));
    values.push(monitor.alerts.rules[0].values[0]);
  }
  expect(values.slice(22).filter((value) => Math.abs(value - 20) > 2)).toEqual([]);
  expect(monitor.alerts.events).toEqual([]);
});

test('a dropped container keeps its last requests', async () => {
  const { world, write, monitor } = await open();
  await write(3);
  await world.until(world.region('A').engine.resources.deleteContainer(PATH));
  await write(2);
  await world.until(monitor.refresh());
  const query = { ...monitor.history.last(HOUR_MS), splitBy: ['CollectionName', 'StatusCode'] };
  await write(1);
  await world.until(monitor.refresh());
  const series = monitor.history.query('TotalRequests', { ...query, toMs: query.toMs + HOUR_MS });
  expect(series.map(({ labels, whole }) => [...labels, whole.count])).toEqual([
    [PATH.container, '201', 3],
    [PATH.container, '404', 2],
    ['<empty>', '404', 1],
  ]);
});

test('the first lag after a restart has the items and the age of the earlier writes', async () => {
  const { world, write, monitor } = await open();
  await world.run(2000);
  world.isolate('B');
  await write(7);
  await world.run(20_000);
  const batch = ['x', 'y', 'z'].map((id) => ({ operationType: 'Create', resourceBody: { id, pk: 'p' } }));
  const headers = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true', ...KEY_P };
  await world.until(sqlClient(world, { region: 'A' }).send(`POST ${DOCS}`, batch, headers));
  await world.run(20_000);
  await world.until(monitor.close());
  world.crash('A');
  await world.start('A');
  await world.run(100);
  const lags = world.lags.update(monitor.state, [world.region('A').metrics()]);
  expect(lags.filter(({ region }) => region === 'B')).toMatchObject([
    { operations: 10, ms: expect.toSatisfy((ms) => ms > 40_000 && ms < 44_000) },
  ]);
});

test("a failover's known writes are the lag of the successor", async () => {
  const { world, write, monitor } = await open({ reportsFailovers: true });
  await write(2);
  await world.run(2000);
  world.isolate('B');
  await write(7);
  await world.run(12_000);
  world.crash('A');
  await world.run(12_000);
  const lags = world.lags.update(monitor.state, []);
  expect(lags.filter(({ region }) => region === 'B')).toMatchObject([{ operations: 7 }]);
  await world.until(world.changes.takeOffline('A'));
  expect(monitor.state.failovers).toMatchObject([{ region: 'A', successor: 'B', writes: 7 }]);
});

test('the lag of a region that was taken offline keeps growing', async () => {
  const { world, write, monitor } = await open();
  await write(2);
  await world.run(12_000);
  world.crash('B');
  await write(3);
  await world.until(world.changes.takeOffline('B'));
  await write(4);
  await world.run(20_000);
  expect(world.lags.update(monitor.state, [])).toMatchObject([
    { region: 'A', peer: 'B', operations: 0 },
    { region: 'B', peer: 'A', operations: 7 },
  ]);
});

test("an offline region's writes are lag until they arrive, also if their range splits", async () => {
  const { world, write, monitor } = await open();
  const lagOfB = () =>
    world.lags.update(monitor.state, [world.region('B').metrics()]).find(({ region }) => region === 'B');
  await write(2);
  await world.run(2000);
  world.isolate('B');
  await write(7);
  await world.run(12_000);
  const beforeSplit = world.region('A').metrics();
  world.crash('A');
  await world.until(world.changes.takeOffline('A'));
  world.heal();
  await world.run(20_000);
  expect(lagOfB()).toMatchObject({ operations: 7, ms: expect.toSatisfy((ms) => ms >= 32_000) });
  const { rid } = Object.values(monitor.state.containers).find((one) => one.definition.id === PATH.container);
  await world.until(world.directory.execute({ kind: 'beginSplit', containerRid: rid, rangeId: '0' }));
  await world.run(60_000);
  expect(monitor.state.containers[rid].partitions).toHaveLength(2);
  expect(lagOfB()).toMatchObject({ operations: 7 });
  await world.start('A');
  await world.run(20_000);
  expect(lagOfB()).toMatchObject({ operations: 0, ms: 0 });
  world.lags.update(monitor.state, [beforeSplit]);
  expect(lagOfB()).toMatchObject({ operations: 0, ms: 0 });
});

test("a failover after a restart has the age of the successor's lag as its time", async () => {
  const { world, write, monitor } = await open({ reportsFailovers: true });
  await world.run(2000);
  world.isolate('B');
  await write(7);
  await world.run(12_000);
  world.crash('A');
  world.crash('B');
  await world.start('B');
  await world.until(world.changes.takeOffline('A'));
  expect(monitor.state.failovers).toMatchObject([
    { writes: 7, windowMs: expect.toSatisfy((ms) => ms >= 12_000 && ms < 60_000) },
  ]);
});

test('notifications wait for a failing webhook, survive a restart, and arrive in order', async () => {
  const { world, hook, start, monitor } = await open();
  const rule = { conditions: [DOWN], windowSeconds: 10, webhooks: ['http://127.0.0.1/mocked'] };
  await world.until(monitor.alerts.put(parseAlertRule('down', rule)));
  hook.failure = 'HTTP 503';
  world.crash('B');
  await world.run(16_000);
  expect(monitor.alerts.rules).toMatchObject([{ state: 'firing', values: [0] }]);
  await world.start('B');
  await world.run(30_000);
  expect(monitor.alerts.events[1].deliveries[0].attempts).toBeGreaterThan(3);
  await world.until(monitor.close());
  hook.failure = undefined;
  const next = await start();
  await world.run(1000);
  const { alertId } = hook.received[0];
  expect(hook.received).toMatchObject([
    { monitorCondition: 'Fired' },
    { monitorCondition: 'Resolved', alertId },
  ]);
  expect(next.alerts.rules).toMatchObject([{ name: 'down', state: 'ok' }]);
});

test('the history is bounded, evicts details before SLAs, and skips a damaged file', async () => {
  const { world, options, lines } = await open();
  let nowMs = 0;
  const clock = { nowMs: () => nowMs };
  const files = new Files({ ...options, folder: 'bounded' });
  const history = new History(clock);
  for (nowMs = DAY_MS; nowMs < 80 * DAY_MS; nowMs += DAY_MS) {
    const detail = [['A', 'd', 'c'.repeat(200_000)], summaryOf(1)];
    finish(
      history.add(
        new Map(Object.entries({ RegionUp: [[['A'], summaryOf(100)]], ThrottledRequests: [detail] })),
      ),
    );
    if (nowMs % (40 * DAY_MS) === 39 * DAY_MS) await world.until(history.save(files));
  }
  await world.until(replaceFile(options.disk, 'bounded/history-3600s-0', '1\n{', 'all'));
  const loaded = new History(clock);
  await world.until(loaded.load(files));
  const count = (metric) => loaded.query(metric, { fromMs: 0, toMs: nowMs })[0].whole.count;
  expect([count('RegionUp'), count('ThrottledRequests')]).toEqual([36, 12]);
  expect(lines).toEqual([expect.stringContaining('damaged')]);
});

test('the wide buckets of a released history merge with fine ones', async () => {
  const { world, options } = await open();
  const files = new Files({ ...options, folder: 'released' });
  const LatencyP99 =
    '[[["A","read"],{"count":10,"total":2000,"min":0,"max":500,"buckets":[[0,0,2],[200,500,8]]}]]';
  await world.until(files.write('history-10s-0', { detailsFromMs: 0, intervals: [[0, { LatencyP99 }]] }));
  const history = new History({ nowMs: () => 1 });
  await world.until(history.load(files));
  const histogram = new Histogram([], { isFine: true });
  histogram.add(31, 10);
  finish(history.add(new Map([['LatencyP99', [[['A', 'read'], histogramSummary(histogram.snapshot())]]]])));
  const [{ whole }] = history.query('LatencyP99', history.last(HOUR_MS));
  expect([10, 50, 99].map((percent) => percentile(whole, percent))).toEqual([0, 31, 490]);
  expect([0, 200, 500].map((ms) => countUpTo(whole, ms))).toEqual([2, 12, 20]);
});

test.each([
  { conditions: [] },
  { conditions: [{ ...DOWN, metric: 'constructor' }] },
  { conditions: [{ ...DOWN, threshold: '1' }] },
  { conditions: [{ ...DOWN, dimensions: { StatusCode: ['429'] } }] },
  { windowSeconds: 0 },
  { webhooks: ['mailto:ops'] },
  { webhook: 'misspelled' },
])('a rule with %j is refused', (fault) => {
  expect(() => parseAlertRule('r', { conditions: [DOWN], ...fault })).toThrow(
    expect.objectContaining({ code: 'BadRequest' }),
  );
});

test('the events name an outage and a new consistency level once, and outlive the monitor', async () => {
  const { world, start, monitor } = await open();
  world.crash('B');
  await world.run(30_000);
  await world.start('B');
  await world.run(20_000);
  const consistency = { ...world.directory.state.consistency, level: 'Eventual' };
  await world.until(world.directory.execute({ kind: 'changeConsistency', consistency }));
  await world.until(monitor.close());
  expect((await start()).events.map(({ message }) => message)).toEqual([
    'The consistency level changed from Session to Eventual.',
    'B answers again.',
    'B does not answer.',
  ]);
});

test('the default alert fires a minute after a continuous backup has stopped, and resolves', async () => {
  const { world, options, monitor } = await open();
  const note = () => monitor.backups.noteBackup(options.runtime.nowMs(), true);
  const states = () =>
    monitor.alerts.events.map(({ rule, state }) => `${rule} ${state}`.toLowerCase()).sort();
  note();
  await world.run(55_000);
  expect(states()).toEqual([]);
  await world.run(30_000);
  expect(states()).toEqual(['backup-overdue firing']);
  note();
  await world.run(20_000);
  expect(states()).toEqual(['backup-overdue firing', 'backup-overdue resolved']);
});
