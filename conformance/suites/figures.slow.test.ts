/** Official clients of all five APIs keep their own tally, which every figure of the server must equal. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CosmosClient } from '@azure/cosmos';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { countersOf } from '../fixtures/counters.ts';
import { IS_CLUSTER, processLayouts } from '../harness/deployment.ts';
import { KEY } from '../harness/gremlin.mjs';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const APIS = ['nosql', 'mongo', 'cassandra', 'gremlin', 'table'];
const PATIENTLY = { timeout: 30_000, interval: 250 };
const sum = (values) => values.reduce((total, value) => total + value, 0);

describe.each(processLayouts('--isolation none', '--isolation process --workers 2'))('with %s', (how) => {
  const flags = `--regions A,B --report --probe-seconds 1 --operation-timeout 1500 ${how}`.split(' ');
  const server = TestedServer.during({ flags });
  const clients = {};
  /** Each request of a client: `{ region, api, end }`, which is `ok`, `throttled` or `failed`. */
  const tally = [];
  const counted = (isWanted) => tally.filter(isWanted).length;

  const ask = async (method, path, body) =>
    (await fetch(server.management + path, { method, body: JSON.stringify(body) })).json();
  const get = (path) => ask('GET', path);
  const metric = async (name, ...labels) =>
    sum(
      (await (await fetch(`${server.management}/metrics`)).text())
        .split('\n')
        .filter((line) => line.startsWith(`orrery_${name}{`) && labels.every((one) => one.test(line)))
        .map((line) => Number(line.split(' ').at(-1))),
    );
  const status = async () => (await runCommand(['status', '--management', server.management])).stdout;

  const send = async (region, api, action) => {
    const counter = clients[region][api];
    const isThrottled = (error) => [429, 16500, 0x1001].includes(counter.codeOf(error));
    const end = await counter[action]('key').then(
      () => 'ok',
      (error) => (isThrottled(error) ? 'throttled' : 'failed'),
    );
    tally.push({ region, api, end });
    return end;
  };
  const sendAll = (region, action, apis = APIS) => Promise.all(apis.map((api) => send(region, api, action)));
  const each = (end, apis = APIS) => apis.map(() => end);

  async function expectRequests() {
    const slas = await get('/slas');
    for (const [index, region] of ['A', 'B'].entries()) {
      const [ok, throttled, failed] = ['ok', 'throttled', 'failed'].map((end) =>
        counted((one) => one.region === region && one.end === end),
      );
      const [inRegion, onItems] = [new RegExp(`region="${region}"`), /operation="(?!unservedConnection)/];
      const totals = [/"ok"/, /"throttled"/, /"(failed|timedOut)"/, /"refused"/].map((outcome) =>
        metric('requests_total', inRegion, onItems, outcome),
      );
      expect(await Promise.all(totals), region).toEqual([ok, throttled, failed, 0]);
      const { summary } = slas.regions[index];
      const attempts = ok + failed + summary.refusedConnections;
      const availability = attempts === 0 ? null : expect.closeTo((100 * ok) / attempts);
      expect(summary).toMatchObject({ requests: ok + throttled + failed, throttled, availability });
    }
    for (const api of APIS) {
      const [database, container] = clients.A[api].container.split('/');
      const { summary, points } = (await get(`/slas?database=${database}&container=${container}`)).load;
      const failures = Object.entries(summary).flatMap(([name, count]) => (name >= 400 ? count : []));
      expect([summary.requests, sum(points.map(({ requests }) => requests)), sum(failures)], api).toEqual([
        counted((one) => one.api === api),
        counted((one) => one.api === api),
        counted((one) => one.api === api && one.end !== 'ok'),
      ]);
    }
    expect((await get('/alerts')).rules[0].values).toEqual([tally.length]);
  }

  async function expectReport() {
    expect((await get('/report')).totals).toMatchObject({
      requests: tally.length,
      throttled: counted(({ end }) => end === 'throttled'),
      failed: counted(({ end }) => end === 'failed'),
    });
  }

  /** B lacks `operations` writes of A, the first of which was made between the two times. */
  async function expectLag(operations, [fromMs, toMs], isRunning = true) {
    const leastMs = performance.now() - toMs;
    const inB = /region="B"/;
    const [topology, rows, slas, text, count, seconds] = await Promise.all([
      ...['/topology', '/replication', '/slas?minutes=1'].map(get),
      status(),
      metric('replication_lag_operations', inB),
      metric('replication_lag_seconds', inB),
    ]);
    const mostMs = 1.05 * (performance.now() - fromMs);
    const age = expect.toSatisfy((ms) => ms >= leastMs - 2 && ms <= mostMs, `${leastMs} to ${mostMs} ms`);
    const [, shown, shownMs] = /^B .* lag (\d+) operations (\d+) ms/m.exec(text).map(Number);
    expect({
      topology: topology.regions[1].peers[0].lag,
      metrics: { operations: count, ms: 1000 * seconds },
      status: { operations: shown, ms: shownMs },
    }).toEqual(
      Object.fromEntries(['topology', 'metrics', 'status'].map((name) => [name, { operations, ms: age }])),
    );
    expect(slas.regions[1].summary.replicationLagMs).toBeGreaterThanOrEqual(leastMs - 2);
    expect(topology.regions[0].peers[0].lag.operations).toBe(0);
    // The rows include the prober's container.
    const lags = rows.filter(({ region }) => region === 'B').map(({ lag }) => lag.A.operations);
    if (isRunning)
      expect(lags.filter((one) => one === operations / APIS.length).length).toBeGreaterThanOrEqual(5);
  }

  /** Writes twice through each API, and returns when the first writes began and ended. */
  async function writeInA() {
    const fromMs = performance.now();
    expect(await sendAll('A', 'add')).toEqual(each('ok'));
    const times = [fromMs, performance.now()];
    expect(await sendAll('A', 'add')).toEqual(each('ok'));
    return times;
  }

  beforeAll(async () => {
    const [A, B] = server.regions.map((region) => countersOf(region, { retries: false }));
    Object.assign(clients, { A, B });
    for (const api of APIS) await A[api].create();
    for (const api of ['nosql', 'mongo']) await send('A', api, 'prepare');
    const conditions = [{ metric: 'TotalRequests', operator: 'GreaterThan', threshold: 1e6 }];
    await ask('PUT', '/alerts/all', { conditions, windowSeconds: 1800 });
    await server.faults.quiesce();
  }, 60_000);
  afterEach(() => server.faults.quiesce(60_000), 70_000);
  afterAll(() => Promise.all(Object.values(clients).flatMap((all) => APIS.map((api) => all[api].close()))));

  test('a request counts once, however many items it touches, and wherever it runs', async () => {
    for (const region of ['A', 'B'])
      for (const action of ['add', 'add', 'read']) expect(await sendAll(region, action)).toEqual(each('ok'));
    expect(await send('A', 'mongo', 'fill')).toBe('ok');
    await expectRequests();
    await expectReport();
    const [{ totals }, { account }] = [await get('/report'), await get('/slas')];
    expect(account.summary.requestUnits).toBeCloseTo(totals.requestUnits, 0);
    expect(await metric('request_units_total')).toBeCloseTo(totals.requestUnits, 0);
  });

  test('each process has its CPU and memory, and each region its disk', async () => {
    const latest = async () => {
      const { lines } = (await get('/slas?minutes=1')).resources;
      const measured = (figure) => lines[figure].filter(({ values }) => values.some((value) => value > 0));
      const inRegions = new Set(measured('diskBytes').map(({ region }) => region));
      return [measured('cpuPercent').length, measured('memoryBytes').length, [...inRegions].sort()];
    };
    const processes = IS_CLUSTER ? expect.toSatisfy((count) => count >= 2) : how.includes('workers') ? 4 : 1;
    await expect.poll(latest, PATIENTLY).toEqual([processes, processes, ['A', 'B']]);
  }, 40_000);

  test('injected errors count as the clients saw them', async () => {
    const effects = { unavailable: 'failed', timeout: 'failed', throttle: 'throttled' };
    for (const [effect, end] of Object.entries(effects)) {
      await server.faults.add({ kind: 'request', match: { operation: 'write' }, effect, count: 5 });
      expect(await sendAll('A', 'add')).toEqual(each(end));
    }
    await expectRequests();
    await expectReport();
  });

  test.each(['both', 'one'])(
    'a cut (%s) shows as lag, in the status and as events',
    async (direction) => {
      const links = async () => (await get('/events')).events.filter(({ kind }) => kind === 'link');
      await server.faults.add({ kind: 'cut', from: 'A', to: 'B', direction });
      const times = await writeInA();
      await expect
        .poll(async () => (await links())[0]?.message, PATIENTLY)
        .toBe('The link between A and B is down.');
      await expectLag(10, times);
      expect(await status()).toContain('The link from A to B is down.');
      expect(await metric('link_up', /region="B"/)).toBe(0);
      await server.faults.quiesce();
      await expect
        .poll(async () => (await links())[0].message, PATIENTLY)
        .toBe('The link between A and B is back.');
      expect(await metric('replication_lag_operations')).toBe(0);
      await expectRequests();
    },
    90_000,
  );

  test('a delay shows as lag while the writes are on their way, but not while their confirmation is', async () => {
    const heal = await server.faults.add({
      kind: 'delay',
      from: 'A',
      to: 'B',
      ms: 8000,
    });
    await expectLag(10, await writeInA());
    await heal();
    await server.faults.quiesce();
    await server.faults.add({ kind: 'delay', from: 'B', to: 'A', ms: 8000 });
    await writeInA();
    await expect.poll(() => metric('replication_lag_operations'), { timeout: 4000 }).toBe(0);
    await expectRequests();
  }, 90_000);

  test("a write that its home decides counts in the client's region, also if the home is cut off", async () => {
    const databases = APIS.map((api) => clients.A[api].container.split('/')[0]);
    for (const database of databases) await ask('POST', '/homes', { database, region: 'A' });
    expect(await sendAll('B', 'add')).toEqual(each('ok'));
    await server.cutAll();
    expect(await sendAll('B', 'add')).toEqual(each('failed'));
    await expectRequests();
    await expectReport();
    await server.faults.quiesce();
    for (const database of databases) await ask('POST', '/homes', { database, region: null });
  }, 90_000);

  test("a dead region's lag grows, and its refusals count for their containers", async () => {
    await server.faults.kill('B');
    const times = await writeInA();
    const overHttp = ['nosql', 'table'];
    expect(await sendAll('B', 'add', overHttp)).toEqual(each('failed', overHttp));
    await expectLag(10, times, false);
    await Promise.all(['mongo', 'cassandra', 'gremlin'].map((api) => clients.B[api].close()));
    await expectRequests();
    await server.faults.start('B');
  }, 90_000);

  test('the lag counts each item of a bulk request, also after a split', async () => {
    const connectionPolicy = { enableEndpointDiscovery: false };
    const client = new CosmosClient({ endpoint: server.regions[0].endpoint, key: KEY, connectionPolicy });
    const { container } = await client
      .database('lab')
      .containers.create({ id: 'bulk', partitionKey: '/pk', throughput: 10_000 });
    const lag = () => metric('replication_lag_operations', /region="B"/);
    await server.faults.quiesce();
    await server.cutAll();
    const create = (_, n) => ({
      operationType: 'Create',
      partitionKey: `${n % 7}`,
      resourceBody: { id: `${n}`, pk: `${n % 7}` },
    });
    await container.items.executeBulkOperations(Array.from({ length: 301 }, create));
    expect(await lag()).toBe(301);
    expect(await ask('POST', '/split', { container: 'lab/bulk' })).toMatchObject({ isDone: true });
    await container.items.create({ id: 'last', pk: '0' });
    expect(await lag()).toBe(302);
    client.dispose();
  }, 90_000);

  test("a dead writer's last writes stay as lag", async () => {
    await server.cutAll();
    const times = await writeInA();
    await server.faults.kill('A');
    await sleep(1000);
    await expectLag(10, times);
    await server.faults.start('A');
  }, 90_000);
});
