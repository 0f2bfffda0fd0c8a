/** Under a rate limit, charges follow the work, and a request that has begun runs to its end. */
import { expect, onTestFinished, test } from 'vitest';
import { SlowLog } from '../../../src/monitor/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { PATH } from '../../kit/region-deployment.ts';

const GRAPH = { database: 'db', container: 'graph' };
const QUEUED_MS = 40;
const range = (length) => Array.from({ length }, (_, n) => n);

async function open(api) {
  const slowLog = new SlowLog({ nowMs: () => 0, busyMs: () => QUEUED_MS }, undefined);
  const options = { regions: ['A'], settings: { rateLimit: true }, context: { slowLog } };
  const { regions, endpoint } = await openApiDeployment(api, options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  /** The number of requests of each kind since the last call. Each must include its wait in the socket. */
  const timed = () =>
    Object.entries(slowLog.latencies.take()).flatMap(([kind, { counts, sum }]) => {
      expect(sum).toBeGreaterThanOrEqual(counts[0] * QUEUED_MS);
      return counts[0] === 0 ? [] : `${counts[0]} ${kind}`;
    });
  return { regions, endpoint: endpoint('A'), timed, rest: () => regions.run(21_000) };
}

async function openMongo() {
  const opened = await open('mongo');
  const client = await opened.regions.until(connectMongo(opened.endpoint));
  return { ...opened, run: (command) => opened.regions.until(client.run(command)) };
}

test.each([true, false])(
  'MongoDB: an insert with ordered: %s is whole, or refused as a whole',
  async (ordered) => {
    const { run, rest } = await openMongo();
    const insert = (from) => ({
      insert: 'c',
      documents: range(500).map((n) => ({ _id: from + n })),
      ordered,
    });
    expect(await run(insert(0))).toMatchObject({ n: 500 });
    await rest();
    await run({ insert: 'c', documents: [{ _id: -1, pad: 'x'.repeat(1_500_000) }] });
    await expect(run(insert(500))).rejects.toMatchObject({ code: 16500, index: 0 });
    await rest();
    expect(await run({ count: 'c' })).toMatchObject({ n: 501 });
    await rest();
    const updates = range(200).map((_id) => ({ q: { _id }, u: { $set: { n: 1 } } }));
    expect(await run({ update: 'c', updates, ordered })).toMatchObject({ nModified: 200 });
    await rest();
    expect(await run({ delete: 'c', deletes: [{ q: {}, limit: 0 }] })).toMatchObject({ n: 501 });
  },
);

test('MongoDB: a pipeline pays for the documents that it makes', async () => {
  const { run, timed } = await openMongo();
  await run({ insert: 'c', documents: [{ _id: 0, a: range(100), b: range(100), c: range(25) }] });
  await run({ find: 'c', filter: { _id: 0 } });
  const pipeline = [{ $unwind: '$a' }, { $unwind: '$b' }, { $unwind: '$c' }, { $count: 'n' }];
  await run({ aggregate: 'c', pipeline, cursor: {} });
  expect((await run({ getLastRequestStatistics: 1 })).RequestCharge).toBeGreaterThan(200);
  expect(timed()).toEqual(['1 read', '1 write', '1 query']);
  await expect(async () => {
    for (let count = 0; count < 3; count++) await run({ aggregate: 'c', pipeline, cursor: {} });
  }).rejects.toMatchObject({ code: 16500 });
});

test('Gremlin: waits do not use up the timeout, and a traversal pays for its steps', async () => {
  const { regions, endpoint, rest, timed } = await open('gremlin');
  await regions.until(createGraph(endpoint));
  const client = gremlinClient(endpoint);
  const submit = (...all) => regions.until(client.submit(...all));
  const startMs = regions.runtime.elapsedMs;
  // Twice, other work uses up the budget for 20 s.
  for (const ms of [500, 22_000])
    void regions.runtime.sleep(ms, 'work').then(() => endpoint.engine.pay({ path: GRAPH }, 1_000_000));
  const adding =
    "g.inject(keys).unfold().as('k').addV('v').property('pk', select('k')).property('pad', pad).count()";
  expect(await submit(adding, { keys: range(150).map(String), pad: 'x'.repeat(40_000) })).toEqual([150]);
  expect(regions.runtime.elapsedMs - startMs).toBeGreaterThan(40_000);
  await rest();
  const charge = async (text) => (await regions.until(endpoint.runStatement({ ...GRAPH, text }))).charge;
  expect(await charge('g.inject(1).count()')).toBe(0);
  expect(
    await charge('g.inject(1).repeat(union(identity(), identity())).times(13).path().count()'),
  ).toBeGreaterThan(0);
  expect(timed()).toEqual(['2 query']);
});

test('Cassandra: a read of many partitions that costs more than the budget ends', async () => {
  const { regions, endpoint, rest, timed } = await open('cassandra');
  const rows = (text) => regions.until(cqlRows(endpoint, text));
  await rows(CREATE_KEYSPACE);
  await rows(
    'CREATE TABLE t (k int, c int, v text, PRIMARY KEY (k, c)) WITH cosmosdb_provisioned_throughput = 400',
  );
  await rows('INSERT INTO t (k, c) VALUES (999, 0)');
  await rows('SELECT * FROM t WHERE k = 999 AND c = 0');
  expect(timed()).toEqual(['1 read', '1 write']);
  await rest();
  expect(await rows(`SELECT c FROM t WHERE k IN (${range(500)},999)`)).toEqual([[0]]);
});

test('NoSQL: a join and a script pay for their work, the same each time', async () => {
  const { regions, endpoint, rest } = await open('table');
  const { items, scripts } = endpoint.engine;
  const body = Buffer.from(JSON.stringify({ id: 'x', pk: 'p', a: range(60) }));
  await regions.until(items.upsert({ path: PATH, partitionKey: ['p'], body }));
  const query = async (text) =>
    (await regions.until(items.query({ path: PATH, spec: { query: text, parameters: [] } }))).charge;
  const join = 'SELECT VALUE COUNT(1) FROM c JOIN x IN c.a JOIN y IN c.a JOIN z IN c.a WHERE x + y + z < 0';
  expect(await query('SELECT VALUE x FROM c JOIN x IN c.a')).toBeLessThan(2.5);
  const charge = await query(join);
  expect(charge).toBeGreaterThan(100);
  await rest();
  expect(await query(join)).toBe(charge);
  await rest();
  const loop = { id: 'loop', body: 'function (n) { for (let i = 0; i < n; i++); }' };
  await regions.until(scripts.create({ ...PATH, kind: 'storedProcedure' }, loop));
  const execute = (n) =>
    regions.until(scripts.execute({ path: PATH, id: 'loop', partitionKey: ['p'], arguments: [n] }));
  expect((await execute(10)).charge).toBe(2);
  expect((await execute(2_000_000)).charge).toBeGreaterThan(40);
});

test('a debt ends within the 30 s for which the SDKs retry', async () => {
  const { regions, endpoint } = await open('table');
  await endpoint.engine.pay({ path: PATH }, 1_000_000);
  const refusal = await regions.until(regions.write('A', 'x', 1).catch((error) => error));
  expect(refusal.retryAfterMs).toBeGreaterThan(15_000);
  expect(refusal.retryAfterMs).toBeLessThan(25_000);
  await regions.run(refusal.retryAfterMs);
  expect(await regions.until(regions.write('A', 'x', 1))).toMatchObject({ status: 201 });
});
