/** Under a rate limit, charges follow the work, and a request that has begun runs to its end. */
import { expect, onTestFinished, test } from 'vitest';
import { SlowLog } from '../../../src/monitor/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { PATH } from '../../kit/region-deployment.ts';
import { tableClient } from '../../kit/table-client.ts';
import { DOCS, serve } from '../server/managed-server.ts';

const GRAPH = { database: 'db', container: 'graph' };
const QUEUED_MS = 40;
const range = (length) => Array.from({ length }, (_, n) => n);

async function open(api, settings = {}) {
  const slowLog = new SlowLog({ nowMs: () => 0, monotonicMs: () => 0, busyMs: () => QUEUED_MS }, undefined);
  const context = { slowLog, httpCounter: slowLog.requests };
  const options = { regions: ['A'], settings: { rateLimit: true, ...settings }, context };
  const { regions, endpoint } = await openApiDeployment(api, options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  /** The number of requests of each kind since the last call. Each must include its wait in the socket. */
  const timed = () =>
    Object.entries(slowLog.requests.take().latencies).flatMap(([kind, { counts, sum }]) => {
      expect(sum).toBeGreaterThanOrEqual(counts[0] * QUEUED_MS);
      return counts[0] === 0 ? [] : `${counts[0]} ${kind}`;
    });
  return { regions, endpoint: endpoint('A'), timed, rest: () => regions.run(21_000) };
}

async function openMongo(settings = {}) {
  const opened = await open('mongo', settings);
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

test('MongoDB: a transaction that costs more than the budget commits, or is refused at its start', async () => {
  const { run, rest } = await openMongo();
  const transact = async (txnNumber) => {
    const session = { lsid: { id: 1 }, txnNumber, autocommit: false };
    const documents = range(900).map((n) => ({ _id: `${txnNumber} ${n}` }));
    expect(await run({ insert: 'c', documents, ...session, startTransaction: true })).toMatchObject({
      n: 900,
    });
    const updates = [{ q: {}, u: { $set: { n: 1 } }, multi: true }];
    expect(await run({ update: 'c', updates, ...session })).toMatchObject({ nModified: 900 });
    await run({ commitTransaction: 1, $db: 'admin', ...session });
  };
  await run({ create: 'c' });
  await transact(1);
  await expect(transact(2)).rejects.toMatchObject({ code: 16500 });
  await rest();
  expect(await run({ count: 'c' })).toMatchObject({ n: 900 });
});

test('MongoDB: under the default rate limit of a cluster, a command waits before it begins', async () => {
  const { regions, run } = await openMongo({ isRateLimitImplied: true });
  const overdraw = (_id) => run({ insert: 'c', documents: [{ _id, pad: 'x'.repeat(1_500_000) }] });
  await overdraw(1);
  await overdraw(2);
  await expect(run({ find: 'c', maxTimeMS: 100 })).rejects.toMatchObject({ code: 50 });
  await regions.until(
    regions.directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: true }),
  );
  await regions.run(100);
  await expect(overdraw(3)).rejects.toMatchObject({ code: 16500 });
});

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
  await submit('g.inject(1)');
  expect(timed()).toEqual(['1 query']);
});

test('Cassandra: a read of many partitions that costs more than the budget ends', async () => {
  const { regions, endpoint, rest, timed } = await open('cassandra');
  const rows = (text) => regions.until(cqlRows(endpoint, text));
  await rows(CREATE_KEYSPACE);
  await rows(
    'CREATE TABLE t (k int, c int, v text, PRIMARY KEY (k, c)) WITH cosmosdb_provisioned_throughput = 400',
  );
  const connection = await regions.until(signIn(endpoint));
  for (const text of [
    'INSERT INTO ks.t (k, c) VALUES (999, 0)',
    'SELECT * FROM ks.t WHERE k = 999 AND c = 0',
  ])
    await regions.until(connection.request(queryFrame(text)));
  expect(timed()).toEqual(['1 read', '1 write']);
  await rest();
  expect(await rows(`SELECT c FROM t WHERE k IN (${range(500)},999)`)).toEqual([[0]]);
});

test('Table: reads, writes and queries are timed from their arrival, unless they fail', async () => {
  const { regions, endpoint, timed } = await open('table');
  const { send, query } = tableClient(endpoint);
  await regions.until(send('POST', '/Tables', { TableName: 'things' }));
  await regions.until(send('POST', '/things', { PartitionKey: 'p', RowKey: 'r' }));
  expect(timed()).toEqual(['1 write']);
  for (const row of ['r', 'none'])
    await regions.until(send('GET', `/things(PartitionKey='p',RowKey='${row}')`));
  expect(await regions.until(query('things'))).toHaveLength(1);
  expect(timed()).toEqual(['1 read', '1 query']);
});

test('NoSQL: a query has a latency figure of its own, of no less than its time in the server', async () => {
  const { client, ask } = await serve('--ephemeral', '--regions=A', '--apis=sql', '--slow-ms=0');
  const get = async (route) => (await ask(`GET /${route}`)).json();
  await client.makeContainer('d', 'c');
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };
  await client.ask('POST', DOCS, { headers, body: { id: 'a', pk: 'p', n: range(60) } });
  expect((await get('slas')).account.summary.queryP99Ms).toBeNull();
  const query = 'SELECT VALUE COUNT(1) FROM c JOIN a IN c.n JOIN b IN c.n JOIN d IN c.n WHERE a + b = d';
  const asQuery = { 'content-type': 'application/query+json', 'x-ms-documentdb-isquery': 'true' };
  expect(
    (await client.ask('POST', DOCS, { headers: { ...headers, ...asQuery }, body: { query } })).status,
  ).toBe(200);
  const [{ durationMs }] = (await get('slow')).operations;
  const summary = async () => (await get('slas')).account.summary;
  await expect
    .poll(async () => (await summary()).queryP99Ms, { timeout: 15_000 })
    .toBeGreaterThan(0.9 * durationMs);
  expect((await summary()).readP99Ms).toBeNull();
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
  expect((await execute(10)).charge).toBe(1);
  expect((await execute(2_000_000)).charge).toBe(12);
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
