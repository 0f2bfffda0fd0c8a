/** Range moves as the clients of the MongoDB, Table, Cassandra and Gremlin APIs see them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { TableClient } from '@azure/data-tables';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import * as graphs from '../harness/gremlin.mjs';
import { codeOf, mongoClients } from '../harness/mongo.ts';
import { TestedServer } from '../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions=A', '--workers=2'] });
const mongo = mongoClients();
const cassandra = cassandraClients();
const manage = (method, path, body?) =>
  fetch(`${server.management}/${path}`, { method, body: JSON.stringify(body) });

beforeAll(() => manage('PATCH', 'account', { balancing: false }));

async function moveToOtherShard(container: string) {
  const shards = await (await manage('GET', 'shards')).json();
  const shard = shards.findIndex(({ ranges }) => !ranges[container]?.includes('0'));
  const response = await manage('POST', 'move', { container, range: '0', shard });
  return { status: response.status, ...(await response.json()) };
}

/**
 * Moves range 0 to the other shard and back, because only shard 0 shares a process with the APIs. Calls
 * `write` with 1, 2, 3… during and after each move, and then `check` with the numbers so far.
 */
async function moveBothWays(container: string, write, check): Promise<void> {
  const numbers = [];
  const writeNext = () => write(numbers.push(numbers.length + 1));
  for (let turn = 0; turn < 2; turn++) {
    let isMoved = false;
    const move = async () => {
      // A loaded machine may miss the deadline of the switch, which aborts the move.
      await expect.poll(() => moveToOtherShard(container)).toMatchObject({ isDone: true });
      isMoved = true;
    };
    const keepWriting = async () => {
      while (!isMoved) await Promise.all([writeNext(), sleep(10)]);
    };
    await Promise.all([move(), keepWriting()]);
    await writeNext();
    await check(numbers);
  }
}

test('MongoDB keeps unique indexes, open cursors, transactions and change streams', async () => {
  const client = mongo(server.apis.mongo, { retryWrites: false, retryReads: false });
  const users = client.db('shop').collection('users');
  await users.createIndex({ n: 1 }, { unique: true });
  await users.insertMany([-2, -1, 0].map((n) => ({ _id: n, n })));
  const cursor = users.find({ n: { $lte: 0 } }, { sort: { n: 1 }, batchSize: 1 });
  await cursor.next();
  const session = client.startSession();
  session.startTransaction();
  await users.updateOne({ _id: -2 }, { $set: { isCommitted: true } }, { session });
  const inserts = [{ $match: { operationType: 'insert' } }];
  const stream = users.watch(inserts, { maxAwaitTimeMS: 50 });
  await stream.tryNext();
  const events = [];
  const watching = (async () => {
    for await (const event of stream) {
      if (event.documentKey._id === 'last') break;
      events.push(event);
    }
  })();

  await moveBothWays(
    'shop/users',
    async (n) => {
      await users.insertOne({ _id: n, n });
      await users.updateOne({ n: 0 }, { $inc: { count: 1 } });
    },
    async (numbers) => {
      const found = await users.find({ n: { $gt: 0 } }, { sort: { n: 1 } }).toArray();
      expect(found).toEqual(numbers.map((n) => ({ _id: n, n })));
      expect(await users.findOne({ n: 0 })).toMatchObject({ count: numbers.length });
      for (const n of [0, 1, numbers.length]) expect(await codeOf(users.insertOne({ n }))).toBe(11000);
      await expect.poll(() => events.map(({ fullDocument }) => fullDocument)).toEqual(found);
    },
  );
  expect((await cursor.toArray()).map(({ n }) => n)).toEqual([-1, 0]);
  await session.commitTransaction();
  expect(await users.findOneAndDelete({ n: -2 })).toMatchObject({ isCommitted: true });
  await users.insertOne({ _id: 'last', n: -2 });
  await watching;
  const resumed = users.watch(inserts, { resumeAfter: events[0]._id });
  expect(await resumed.next().finally(() => resumed.close())).toMatchObject({ documentKey: { _id: 2 } });
});

test('a sharded MongoDB collection spans the workers, and keeps its indexes and transactions', async () => {
  const client = mongo(server.apis.mongo, { retryWrites: false, retryReads: false });
  const db = client.db('spread');
  await db.command({
    customAction: 'CreateCollection',
    collection: 'c',
    shardKey: 'k',
    offerThroughput: 24_000,
  });
  const shards = await (await manage('GET', 'shards')).json();
  expect(shards.map(({ ranges }) => ranges['spread/c'].length)).toEqual([2, 2]);
  const collection = db.collection('c');
  await collection.createIndex({ n: 1, k: 1 }, { unique: true });
  await moveBothWays(
    'spread/c',
    async (n) => {
      await collection.insertOne({ _id: n, k: n % 9, n });
      await client.withSession((session) =>
        session.withTransaction(() => collection.updateOne({ n }, { $inc: { times: 1 } }, { session })),
      );
    },
    async (numbers) => {
      const found = await collection.find({ times: 1 }, { sort: { n: 1 }, batchSize: 3 }).toArray();
      expect(found.map(({ n }) => n)).toEqual(numbers);
      for (const n of numbers.slice(0, 9))
        expect(await codeOf(collection.insertOne({ k: n % 9, n }))).toBe(11000);
    },
  );
});

test('MongoDB collections with shared throughput move, and stay together', async () => {
  const db = mongo(server.apis.mongo).db('sharing');
  await db.command({ customAction: 'CreateDatabase', offerThroughput: 400 });
  for (const collection of ['a', 'b']) await db.command({ customAction: 'CreateCollection', collection });
  const holders = async () =>
    (await (await manage('GET', 'shards')).json()).filter(
      ({ ranges }) => ranges['sharing/a'] || ranges['sharing/b'],
    );
  await moveBothWays(
    'sharing/a',
    (n) => db.collection('a').insertOne({ n }),
    async (numbers) => {
      await expect.poll(holders).toHaveLength(1);
      expect(await db.collection('a').countDocuments()).toBe(numbers.length);
    },
  );
});

test('Table keeps entities, ETags and continuations', async () => {
  const table = TableClient.fromConnectionString(server.apis.table, 'things', {
    allowInsecureConnection: true,
    retryOptions: { maxRetries: 0 },
  });
  const entity = (rowKey, more = {}) => ({ partitionKey: 'p', rowKey, ...more });
  await table.createTable();
  await table.createEntity(entity('a'));
  let { etag } = await table.createEntity(entity('b'));
  const pages = table.listEntities().byPage({ maxPageSize: 1 });
  await pages.next();
  await moveBothWays(
    'TablesDB/things',
    async (n) => {
      await table.submitTransaction([['create', entity(`n${10_000 + n}`, { n })]]);
      ({ etag } = await table.updateEntity(entity('b', { last: n }), 'Merge', { etag }));
    },
    async (numbers) => {
      const found = [];
      for await (const { n } of table.listEntities({ queryOptions: { filter: 'n gt 0' } })) found.push(n);
      expect(found).toEqual(numbers);
      await expect(table.createEntity(entity('a'))).rejects.toMatchObject({ statusCode: 409 });
    },
  );
  expect((await pages.next()).value[0]).toMatchObject({ rowKey: 'b', etag });
});

test('Cassandra keeps rows, secondary indexes and paging states', async () => {
  const cql = cassandra(server.apis.cassandra);
  await cql.execute(CREATE_KEYSPACE);
  await cql.execute('CREATE TABLE ks.t (k int, n int, tag text, seen list<int>, PRIMARY KEY (k, n))');
  await cql.execute('CREATE INDEX ON ks.t (tag)');
  const insert = async (...values) =>
    (await cql.execute('INSERT INTO ks.t (k, n, tag) VALUES (?, ?, ?) IF NOT EXISTS', values)).wasApplied();
  for (const n of [1, 2]) await insert(0, n, 'old');
  const paged = 'SELECT n, seen FROM ks.t WHERE k = 0';
  const { pageState } = await cql.execute(paged, [], { fetchSize: 1 });
  const tagged = async (tag) =>
    (await cql.execute('SELECT n FROM ks.t WHERE tag = ?', [tag])).rows.map(({ n }) => n);
  await moveBothWays(
    'ks/t',
    async (n) => {
      expect(await insert(1, n, 'new')).toBe(true);
      await cql.execute('UPDATE ks.t SET seen = seen + ? WHERE k = 0 AND n = 2', [[n]]);
    },
    async (numbers) => {
      expect(await insert(0, 1, 'new')).toBe(false);
      expect([await tagged('old'), await tagged('new')]).toEqual([[1, 2], numbers]);
      expect((await cql.execute(paged, [], { pageState })).rows).toMatchObject([{ n: 2, seen: numbers }]);
    },
  );
});

test('Gremlin keeps vertices, and edges between a moving and a resting range', async () => {
  await graphs.createGraph(server.endpoint, 'star', '/pk', 12_000);
  const client = graphs.connect(server.apis.gremlin, 'star', { mimeType: graphs.GRAPHSON_2 });
  onTestFinished(() => client.close());
  const submit = (script) => graphs.submit(client, script);
  await submit("g.addV().property('id', 'hub').property('pk', 'hub')");
  await moveBothWays(
    'graphs/star',
    (n) => submit(`g.addV().property('pk', '${n}').property('n', ${n}).addE('to').to(__.V('hub'))`),
    async (numbers) => {
      expect(await submit("g.V('hub').in().values('n').order()")).toEqual(numbers);
      expect(await submit("g.V().has('n', gt(0)).out().id()")).toEqual(numbers.map(() => 'hub'));
    },
  );
  await submit("g.V('hub').drop()");
  expect(await submit('g.E().count()')).toEqual([0]);
});
