/** Faults for single requests, and `orrery report`, with the official client of each API. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CosmosClient } from '@azure/cosmos';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { countersOf } from '../fixtures/counters.ts';
import { clientsOf } from '../fixtures/five-apis.ts';
import { processLayouts } from '../harness/deployment.ts';
import { KEY } from '../harness/gremlin.mjs';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const APIS = ['nosql', 'mongo', 'cassandra', 'gremlin', 'table'];
const REGIONS = ['West US', 'North Europe'];
const UNAVAILABLE = 'no other host after 4096';
const CLOSED = 'Connection has been closed.';
const DELAY_MS = 30;

/**
 * For each effect and API: the client's error after one struck write, or `ok` if it has retried with
 * success.
 */
const OUTCOMES = {
  throttle: ['ok', 16500, 0x1001, 429, 'ok'],
  'retry-with': [449, 112, UNAVAILABLE, 449, 'ok'],
  gone: [410, 'ok', UNAVAILABLE, 410, 'ok'],
  unavailable: [503, 'ok', UNAVAILABLE, 503, 'ok'],
  timeout: [408, 50, 0x1100, 408, 'ok'],
  delay: ['ok', 'ok', 'ok', 'ok', 'ok'],
  reset: ['ECONNRESET', 'ok', 'closed', CLOSED, 'ok'],
  // MongoDB's retry gets the stored result. The Table client's meets the entity of its own first attempt.
  'lose-reply': ['ECONNRESET', 'ok', 'closed', CLOSED, 409],
};
const CASES = Object.entries(OUTCOMES).flatMap(([effect, outcomes]) =>
  APIS.map((api, place) => ({ api, effect, outcome: outcomes[place] })),
);

describe.each(
  processLayouts(
    ['one process', []],
    ['processes with workers', ['--isolation', 'process', '--workers', '2']],
  ),
)('%s', (_, flags) => {
  const server = TestedServer.during({ flags: ['--regions', REGIONS.join(), '--report', ...flags] });
  let counters: ReturnType<typeof countersOf>;

  beforeAll(async () => {
    counters = countersOf(server);
    for (const counter of Object.values(counters)) await counter.create();
  });
  afterEach(() => server.faults.healAll());
  afterAll(() => Promise.all(Object.values(counters).map((counter) => counter.close())));

  const add = (match, effect, limit) => server.faults.add({ kind: 'request', match, effect, ...limit });
  const hits = async () => (await server.faults.list()).map((rule) => rule.hits);
  const orrery = (...words) => runCommand([...words, '--management', server.management]);
  const report = async () => (await fetch(`${server.management}/report`)).json();
  const reset = () => fetch(`${server.management}/report`, { method: 'DELETE' });

  // Processes change how a rule and a closed connection travel, but not what a rule matches or a client does.
  const isWhole = flags.length === 0;
  const cases = CASES.filter(({ effect }) => isWhole || ['throttle', 'lose-reply'].includes(effect));

  test.each(cases)(
    '$api: a write that meets $effect ends with $outcome',
    async ({ api, effect, outcome }) => {
      const counter = counters[api];
      await counter.prepare?.(effect);
      const ms = effect === 'delay' || effect === 'throttle' ? DELAY_MS : undefined;
      await add({ api, container: counter.container, operation: 'write' }, effect, { count: 1, ms });
      const startMs = performance.now();
      expect.soft(await counter.add(effect).then(() => 'ok', counter.codeOf)).toBe(outcome);
      if (ms !== undefined && outcome === 'ok') expect(performance.now() - startMs).toBeGreaterThan(ms - 2);
      const isApplied = outcome === 'ok' || effect === 'lose-reply';
      // The Cassandra driver refuses requests until it has reconnected.
      await expect.poll(() => counter.read(effect), { interval: 10, timeout: 5000 }).toBe(Number(isApplied));
      expect(await hits()).toEqual([1]);
    },
  );

  test.each(isWhole ? APIS : ['nosql'])(
    '%s: a rule strikes only the requests that it matches',
    async (api) => {
      const { container, operation, prepare, add: write, read } = counters[api];
      const other = APIS.find((one) => one !== api);
      const expected = [
        [{}, 3],
        [{ api, region: REGIONS[0], container }, 3],
        [{ container: 'counters', operation }, 2],
        [{ operation: api === 'table' ? 'query' : 'read', partitionKey: 'a' }, 1],
        [{ operation: 'write', partitionKey: ['b'] }, 1],
        [{ api: other }, 0],
        [{ region: REGIONS[1] }, 0],
        [{ container: 'other/counters' }, 0],
        [{ operation: 'delete' }, 0],
      ];
      for (const key of ['a', 'b']) await prepare?.(key);
      for (const [match, count] of expected) {
        await add(match, 'delay', { probability: 1, ms: 0 });
        await Promise.all([write('a'), write('b'), read('a')]);
        expect(await hits(), JSON.stringify(match)).toEqual([count]);
        await server.faults.healAll();
      }
    },
  );

  test('a count holds for concurrent requests in all regions', async () => {
    const readers = server.regions.map((region) => clientsOf(region));
    onTestFinished(() => Promise.all(readers.map((reader) => reader.close())));
    await server.faults.quiesce();
    await add({ operation: 'read' }, 'timeout', { count: 7 });
    const reads = Array.from({ length: 40 }, (_, n) =>
      readers[n % 2].cosmos.database('lab').container('counters').item(`${n}`, `${n}`).read(),
    );
    const failures = (await Promise.allSettled(reads)).flatMap(({ reason }) => reason?.code ?? []);
    expect(failures).toEqual(Array(7).fill(408));
  });

  test('the NoSQL client fails over after 503, and reads again after a reset', async () => {
    const client = new CosmosClient({
      endpoint: server.endpoint,
      key: KEY,
      connectionPolicy: { preferredLocations: REGIONS },
    });
    onTestFinished(() => client.dispose());
    const container = client.database('lab').container('counters');
    await container.items.create({ id: 'first' });
    await server.faults.quiesce();
    const flags = ['--region', REGIONS[0], '--effect', 'unavailable', '--probability', '1'];
    expect(await orrery('fault', 'add', 'request', ...flags)).toMatchObject({ code: 0 });
    expect((await container.item('first', 'first').read()).statusCode).toBe(200);
    expect((await container.items.create({ id: 'second' })).statusCode).toBe(201);
    expect(await hits()).toEqual([2]);
    await server.faults.quiesce();
    await add({ operation: 'read' }, 'reset', { count: 1 });
    await add({ operation: 'query' }, 'gone', { count: 1 });
    expect((await container.item('second', 'second').read()).statusCode).toBe(200);
    const query = () => container.items.query('SELECT c.id FROM c', { forceQueryPlan: true }).fetchAll();
    await expect(query()).rejects.toMatchObject({ code: 503, originalError: { code: 410 } });
    expect((await query()).resources).toContainEqual({ id: 'second' });
    expect(await hits()).toEqual([1, 1]);
  });

  test('a MongoDB transaction whose commit loses its reply is applied once', async () => {
    const { mongo, close } = clientsOf(server);
    onTestFinished(close);
    await counters.mongo.prepare('total');
    await add({ operation: 'commit' }, 'lose-reply', { count: 1 });
    const collection = mongo.db('labm').collection('counters');
    await mongo.withSession((session) =>
      session.withTransaction(() => collection.updateOne({ _id: 'total' }, { $inc: { n: 1 } }, { session })),
    );
    expect([await counters.mongo.read('total'), await hits()]).toEqual([1, [1]]);
  });

  test.each(APIS)('%s: the report has the charges, the hot key and the throttle', async (api) => {
    const counter = counters[api];
    for (const key of ['hot', 'cold']) await counter.prepare?.(key);
    await reset();
    for (const key of ['hot', 'hot', 'hot', 'cold']) await counter.add(key);
    await add({ api }, 'throttle', { count: 1, ms: 1 });
    await counter.read('hot').catch(() => undefined);
    const { totals, operations, hotKeys, injectedFaults, strictRefusals, warnings } = await report();
    const { container } = counter;
    expect(totals).toMatchObject({ throttled: 1, scans: 0, conflicts: 0, failed: 0 });
    expect(operations[0]).toMatchObject({
      api,
      container,
      requests: 4,
      requestUnits: expect.toSatisfy((units) => units > 16),
    });
    expect(hotKeys).toMatchObject([
      { api, container, partitionKey: '"hot"', share: expect.closeTo(0.75, 0) },
    ]);
    expect(injectedFaults).toMatchObject([{ api, container, requests: 1 }]);
    expect([strictRefusals, warnings]).toEqual([[], []]);
  });

  test('the report lists scans, conflicts and what --strict would refuse, and a gate fails on them', async () => {
    const { cosmos, mongo, cql, close } = clientsOf(server);
    onTestFinished(close);
    await reset();
    const baseline = join(server.process.data, 'baseline.json');
    await writeFile(baseline, JSON.stringify(await report()));
    const indexingPolicy = { includedPaths: [], excludedPaths: [{ path: '/*' }] };
    const { container } = await cosmos
      .database('lab')
      .containers.create({ id: 'bare', partitionKey: '/id', indexingPolicy });
    await container.items.create({ id: 'a', value: 1, ttl: 0 });
    await container.item('a', 'a').patch([{ op: 'set', path: '/ttl', value: 'soon' }]);
    await container.items.create({ id: 'long', ttl: 0, text: 'x'.repeat(70_000) });
    await expect(container.items.create({ id: 'a' })).rejects.toMatchObject({ code: 409 });
    await container.items.query('SELECT * FROM c WHERE c.value = 1').fetchAll();
    const collection = mongo.db('labm').collection('bare');
    await collection.insertOne({ _id: 1, n: 1 });
    await expect(collection.insertOne({ _id: 1 })).rejects.toMatchObject({ code: 11000 });
    await collection.findOne({ n: 2 });
    await collection.createIndex({ other: 1 }, { sparse: true });
    await collection.createIndex({ words: 'text' });
    await mongo.db('labm').collection('system.profile').findOne();
    await cql('CREATE TABLE labc.bare (id int PRIMARY KEY, n int)');
    for (const _ of [1, 2]) await cql('INSERT INTO labc.bare (id, n) VALUES (1, 1) IF NOT EXISTS');
    await cql('SELECT n + 1 FROM labc.bare WHERE n = 2 ALLOW FILTERING');
    await counters.table.add('');
    await counters.gremlin.add(1);

    const { totals, operations, strictRefusals } = await report();
    expect(totals).toMatchObject({ scans: 3, conflicts: 3, failed: 0 });
    expect(operations.flatMap(({ indexes }) => indexes).sort()).toEqual([
      'CREATE INDEX ON labc.bare (n)',
      'db.getCollection("bare").createIndex({n: 1})',
      '{"includedPaths":[{"path":"/value/?"}]}',
    ]);
    expect(strictRefusals.map(({ api, text }) => `${api}: ${text}`)).toEqual([
      expect.stringMatching(/^cassandra: Lightweight transactions/),
      expect.stringMatching(/^cassandra: Arithmetic/),
      'mongo: A text index is not supported by Azure',
      'mongo: An index with sparse is not supported by Azure',
      "mongo: The profiler's collection",
      'nosql: A reserved word is a name in SELECT * FROM c WHERE c.value = ?',
      'nosql: An item has an invalid ttl',
      'table: An entity needs a PartitionKey and a RowKey.',
    ]);
    expect(strictRefusals.find(({ text }) => text.includes('ttl'))?.requests).toBe(3);
    const { code, stdout, stderr } = await orrery('report', '--baseline', baseline, '--reset');
    expect(code).toBe(1);
    expect(stdout).toContain('| `CREATE INDEX ON labc.bare (n)` |');
    expect(stderr).toContain('scans is 1, and the baseline allows 0: mongo labm/bare find');
    expect(await orrery('report', '--baseline', baseline)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('the report has no requests'),
    });
    await container.item('a', 'a').read();
    await writeFile(baseline, `\ufeff${JSON.stringify(await report())}`, 'utf16le');
    expect(await orrery('report', '--baseline', baseline)).toMatchObject({ code: 0, stderr: '' });
  });

  test('the report counts the writes that lose between regions', async () => {
    const writers = server.regions.map((region) => clientsOf(region));
    onTestFinished(() => Promise.all(writers.map((writer) => writer.close())));
    await server.cutAll();
    for (const [n, { cosmos }] of writers.entries())
      await cosmos.database('lab').container('counters').items.upsert({ id: 'both', n });
    await server.faults.quiesce();
    expect((await report()).losingWrites).toEqual([{ container: 'lab/counters', writes: 1 }]);
    await reset();
    expect((await report()).losingWrites).toEqual([]);
  });
});
