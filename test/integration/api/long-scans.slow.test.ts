import { expect, onTestFinished, test, vi } from 'vitest';
import { sleep } from '../../../src/runtime/index.ts';
import { PostingMeter } from '../../../src/scan/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { tableClient } from '../../kit/table-client.ts';
import { watchReads } from '../../kit/watched-reads.ts';

// Scans that take much longer than the operation timeout, in the APIs besides NoSQL.

const numbers = (count: number) => [...Array(count).keys()];

async function open(api) {
  const { regions, endpoint } = await openApiDeployment(api, { regions: ['A'] });
  onTestFinished(() => regions.close());
  const wait = (ms: number) => sleep(regions.region('A').runtime, ms);
  /** The result of `work` with slow reads, which must have taken at least `ms`. */
  const slowly = async (ms: number, work, readMs = 900) => {
    const { stop } = watchReads(() => wait(readMs));
    const startMs = regions.runtime.elapsedMs;
    const result = await regions.until(work()).finally(stop);
    expect(regions.runtime.elapsedMs - startMs).toBeGreaterThan(ms);
    return result;
  };
  const put = (database, container, items) => {
    const { engine } = endpoint('A');
    const write = ([key, item]) =>
      engine.items.upsert({
        path: { database, container },
        partitionKey: [key],
        body: Buffer.from(JSON.stringify(item)),
      });
    return regions.until(Promise.all(items.map(write)));
  };
  return { regions, endpoint: endpoint('A'), slowly, wait, put };
}

test('MongoDB counts, groups and sorts for more than a minute, unless maxTimeMS ends it', async () => {
  const { regions, endpoint, slowly } = await open('mongo');
  const { run } = await regions.until(connectMongo(endpoint));
  const documents = numbers(9_000).map((n) => ({ _id: n, x: { n } }));
  await regions.until(run({ insert: 'c', documents }));
  const $expr = { $gte: ['$x.n', 10] };
  const first = async (...pipeline) =>
    (await run({ aggregate: 'c', pipeline: [{ $match: { $expr } }, ...pipeline], cursor: {} })).cursor
      .firstBatch;
  expect((await slowly(60_000, () => run({ count: 'c', query: { $expr } }))).n).toBe(8_990);
  const group = { $group: { _id: null, most: { $max: '$x.n' } } };
  expect(await slowly(60_000, () => first(group))).toEqual([{ _id: null, most: 8_999 }]);
  expect(await slowly(60_000, () => first({ $sort: { 'x.n': -1 } }, { $limit: 1 }))).toEqual([
    documents.at(-1),
  ]);
  const limited = () => run({ count: 'c', query: { $expr }, maxTimeMS: 10_000 });
  await expect(slowly(0, limited)).rejects.toMatchObject({ code: 50 });
});

test('CQL counts rows', async () => {
  const { regions, endpoint, slowly } = await open('cassandra');
  const run = (text) => cqlRows(endpoint, text);
  await regions.until(run(CREATE_KEYSPACE));
  await regions.until(run('CREATE TABLE ks.t (k int, c int, n int, PRIMARY KEY (k, c))'));
  for (const k of numbers(15)) {
    const inserts = numbers(100).map((c) => `INSERT INTO ks.t (k, c, n) VALUES (${k}, ${c}, ${c})`);
    await regions.until(run(`BEGIN UNLOGGED BATCH ${inserts.join(';')} APPLY BATCH`));
  }
  const counted = await slowly(
    10_000,
    () => run('SELECT count(*) FROM ks.t WHERE n > 9 ALLOW FILTERING'),
    1_800,
  );
  expect(String(counted)).toBe('1350');
});

test('Gremlin counts vertices', async () => {
  const { regions, endpoint, slowly, put } = await open('gremlin');
  await regions.until(createGraph(endpoint));
  await put(
    'db',
    'graph',
    numbers(1_500).map((n) => ['p', { id: `v${n}`, pk: 'p', label: 'v', n }]),
  );
  const script = "g.V().identity().where(values('n').is(gt(9))).count()";
  expect(await slowly(10_000, () => gremlinClient(endpoint).submit(script))).toEqual([1_490]);
});

async function openTable(count: number) {
  const opened = await open('table');
  const client = tableClient(opened.endpoint);
  await opened.regions.until(client.send('POST', '/Tables', { TableName: 'things' }));
  const insert = (n) => client.send('POST', '/things', { PartitionKey: 'p', RowKey: `${10_000 + n}`, n });
  await opened.regions.until(Promise.all(numbers(count).map(insert)));
  const query = async ($filter) => (await client.query('things', { $filter })).map(({ n }) => n);
  return { ...opened, query };
}

test('a Table filter that no index answers reads all entities', async () => {
  const { slowly, query } = await openTable(1_500);
  expect(await slowly(10_000, () => query('not (n lt 1498)'))).toEqual([1_498, 1_499]);
});

test('a Table filter finds its entities at the end of a long index', async () => {
  const { regions, wait, query } = await openTable(8_000);
  const { read } = PostingMeter.prototype;
  // Passing over all 7,400 other entries of the key order would take 5.8 s.
  const spy = vi.spyOn(PostingMeter.prototype, 'read').mockImplementation(function (count) {
    read.call(this, count);
    return wait(100);
  });
  onTestFinished(() => spy.mockRestore());
  expect(await regions.until(query('n ge 7400'))).toEqual(numbers(8_000).slice(7_400));
});
