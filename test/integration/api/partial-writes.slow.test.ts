/** An error that clients retry is sent only for a request that had no effect. */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { DatabaseError } from '../../../src/errors/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';

const REFUSALS = ['ServiceUnavailable', 'RetryWith', 'WriteForbidden', 'RegionGone', 'PartitionKeyRangeGone'];
const range = (length) => Array.from({ length }, (_, n) => n);
afterEach(() => void vi.restoreAllMocks());

async function open(api, settings = {}) {
  const { regions, endpoint } = await openApiDeployment(api, { regions: ['A'], settings });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  /** The engine refuses the calls of one or several `operations` with these numbers, from 1 on. */
  const refuse = (operations, code, ...numbers) => {
    vi.restoreAllMocks();
    const { items } = endpoint('A').engine;
    let count = 0;
    for (const operation of [operations].flat()) {
      const real = items[operation].bind(items);
      vi.spyOn(items, operation).mockImplementation((...all) =>
        numbers.includes(++count) ? Promise.reject(new DatabaseError(code, 'Refused.')) : real(...all),
      );
    }
  };
  return { regions, endpoint: endpoint('A'), refuse };
}

describe('Cassandra', () => {
  const [UNAVAILABLE, OVERLOADED, WRITE_TIMEOUT] = [0x1000, 0x1001, 0x1100];
  const incrementing = (count) =>
    `BEGIN COUNTER BATCH ${range(count)
      .map((k) => `UPDATE ks.hits SET n = n + 1 WHERE k = ${k};`)
      .join('')} APPLY BATCH`;
  async function openTables(settings?) {
    const { regions, endpoint, refuse } = await open('cassandra', settings);
    const rows = (text) => regions.until(cqlRows(endpoint, text));
    await rows(CREATE_KEYSPACE);
    await rows('CREATE TABLE hits (k int PRIMARY KEY, n counter) WITH cosmosdb_provisioned_throughput = 400');
    const connection = await regions.until(signIn(endpoint));
    const codeOf = async (text) => errorCodeOf(await regions.until(connection.request(queryFrame(text))));
    return { regions, refuse, rows, codeOf };
  }

  test('a counter batch gets Unavailable or Overloaded only if no counter has changed', async () => {
    const { refuse, rows, codeOf } = await openTables();
    for (const code of [...REFUSALS, 'TooManyRequests']) {
      refuse('transact', code, 1, 2);
      expect(await codeOf(incrementing(2))).toBe(code === 'TooManyRequests' ? OVERLOADED : UNAVAILABLE);
    }
    expect(await rows('SELECT n FROM hits')).toEqual([]);
    for (const code of REFUSALS) {
      refuse('transact', code, 1);
      expect(await codeOf(incrementing(2)), code).toBe(WRITE_TIMEOUT);
    }
  });

  test('a counter batch that has begun waits for throughput, and counts once', async () => {
    const { regions, rows, codeOf } = await openTables({ rateLimit: true });
    expect(await codeOf(incrementing(400))).toBeUndefined();
    await regions.run(5_000);
    expect(await rows('SELECT min(n), max(n), count(n) FROM hits')).toEqual([[1, 1, 400]]);
  });

  test('a range delete that has committed is not reported as refused', async () => {
    const { refuse, rows, codeOf } = await openTables();
    await rows('CREATE TABLE log (k int, c int, PRIMARY KEY (k, c))');
    refuse('scan', 'ServiceUnavailable', 1);
    expect(await codeOf('DELETE FROM ks.log WHERE k = 1 AND c > 0')).toBe(WRITE_TIMEOUT);
  });
});

test('Gremlin: a traversal that has written waits for throughput, and fails only with 408', async () => {
  const { regions, endpoint, refuse } = await open('gremlin');
  await regions.until(createGraph(endpoint));
  const { submit } = gremlinClient(endpoint);
  const statusOf = (script) =>
    regions.until(submit(script)).then(
      () => 200,
      ({ attributes }) => attributes['x-ms-status-code'],
    );
  const twice = "g.addV().property('pk', 1).addV().property('pk', 2)";
  refuse('create', 'TooManyRequests', 1);
  expect(await statusOf(twice)).toBe(429);
  refuse('create', 'TooManyRequests', 2, 3);
  expect(await statusOf(twice)).toBe(200);
  expect(await regions.until(submit('g.V().count()'))).toEqual([2]);
  for (const code of REFUSALS) {
    refuse('create', code, 2);
    expect(await statusOf(twice), code).toBe(408);
  }
  refuse('scan', 'ServiceUnavailable', 1);
  expect(await statusOf("g.addV().property('pk', 1).V().has('pk', 2)")).toBe(408);
});

describe('MongoDB', () => {
  const INCREMENT = { update: 'c', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] };
  async function openCollection(count, settings?) {
    const { regions, endpoint, refuse } = await open('mongo', settings);
    const client = await regions.until(connectMongo(endpoint));
    const run = (command) => regions.until(client.run(command));
    await run({ customAction: 'CreateCollection', collection: 'c', offerThroughput: 400 });
    for (const start of range(count / 20)) {
      await run({ insert: 'c', documents: range(20).map((n) => ({ _id: 20 * start + n, n: 0 })) });
      await regions.run(1_000);
    }
    return { regions, refuse, run };
  }

  test('updateMany that has begun waits for throughput, and changes each document once', async () => {
    const { regions, run } = await openCollection(600, { rateLimit: true });
    expect(await run(INCREMENT)).toMatchObject({ n: 600, nModified: 600 });
    await regions.run(10_000);
    expect(await run({ distinct: 'c', key: 'n' })).toMatchObject({ values: [1] });
  });

  test('updateMany that has changed a document fails with a code that nobody retries', async () => {
    const { refuse, run } = await openCollection(100);
    for (const code of REFUSALS) {
      // The second block is refused, and so is its first document when that is written alone.
      refuse(['transact', 'modify'], code, 2, 3);
      await expect(run(INCREMENT), code).rejects.toMatchObject({ index: 0, code: 50 });
    }
    refuse(['transact', 'modify'], 'TooManyRequests', ...range(102));
    await expect(run(INCREMENT)).rejects.toMatchObject({ code: 16500 });
  });
});
