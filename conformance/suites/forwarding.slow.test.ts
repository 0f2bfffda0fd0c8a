/**
 * Requests that another region decides, with the official clients. The clients are in C, and the home is B.
 */
import { TableClient } from '@azure/data-tables';
import { afterEach, describe, expect, test } from 'vitest';
import { cassandraClients } from '../harness/cassandra.ts';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients, replicaSetUri } from '../harness/mongo.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [A, B, C] = ['West US', 'North Europe', 'Southeast Asia'];

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))('forwarding $more', ({ more }) => {
  const server = TestedServer.during({ flags: ['--regions', [A, B, C].join(), ...more] });
  const connectMongo = mongoClients();
  const connectCassandra = cassandraClients();
  afterEach(() => server.faults.healAll());

  async function setHome(database, container, region) {
    const body = JSON.stringify({ database, container, region });
    const response = await fetch(new URL('homes', server.management), { method: 'POST', body });
    expect(response.ok, await response.text()).toBe(true);
  }

  /** A database as each region sees it. Only `stock` has a home. */
  async function shops(name) {
    const sides = server.regions.map(({ apis }) => connectMongo(apis.mongo).db(name));
    await sides[0].collection('stock').insertOne({ _id: 'pen', left: 10 });
    await sides[0].createCollection('orders');
    await setHome(name, 'stock', B);
    await server.faults.quiesce();
    return sides;
  }
  const transact = ({ client }, body) =>
    client.withSession((session) => session.withTransaction(() => body({ session })));
  const sell = (shop, options?) =>
    shop.collection('stock').updateOne({ _id: 'pen', left: { $gt: 0 } }, { $inc: { left: -1 } }, options);

  test('a transaction commits in every region, whatever its first statement, unless it needs two homes', async () => {
    const sides = await shops('order');
    const openings = [
      (orders, within) => orders.insertOne({}, within),
      (orders, within) => orders.findOne({}, within),
    ];
    const purchase = (shop, open) =>
      transact(shop, (within) => open(shop.collection('orders'), within).then(() => sell(shop, within)));
    await Promise.all(sides.flatMap((shop) => openings.map((open) => purchase(shop, open))));
    await server.faults.quiesce();
    for (const shop of sides) {
      expect(await shop.collection('stock').findOne()).toMatchObject({ left: 4 });
      expect(await shop.collection('orders').countDocuments()).toBe(3);
    }
    await setHome('order', 'orders', C);
    for (const shop of sides) {
      await purchase(shop, openings[1]);
      await expect(purchase(shop, openings[0])).rejects.toMatchObject({ code: 263 });
    }
  });

  test.each(['both', 'one'])(
    'writes take a detour around a link that is cut in %s directions',
    async (direction) => {
      const [, home, away] = await shops(`detour-${direction}`);
      await sell(away);
      await server.faults.add({ kind: 'cut', from: B, to: C, direction });
      const rename = () => away.collection('stock').updateOne({ _id: 'pen' }, { $set: { name: 'Pen' } });
      await expect.poll(() => rename().catch(() => undefined), { timeout: 30_000 }).toBeDefined();
      await sell(away);
      await transact(away, (within) => sell(away, within));
      for (const shop of [home, away])
        expect(await shop.collection('stock').findOne()).toMatchObject({ left: 7 });
    },
  );

  const throttleInto = (to, entriesPerSecond) =>
    Promise.all(
      [A, B, C].map(
        (from) => from !== to && server.faults.add({ kind: 'throttle', from, to, entriesPerSecond }),
      ),
    );
  async function insertEach(collection, count) {
    for (let n = 0; n < count; n++) await collection.insertOne({ n });
  }

  test('a write ends at its maxTimeMS while replication crawls', async () => {
    const [, home, away] = await shops('late');
    await throttleInto(C, 2);
    await insertEach(home.collection('stock'), 60);
    await expect(sell(away, { maxTimeMS: 500 })).rejects.toMatchObject({ codeName: 'MaxTimeMSExpired' });
    expect(await away.collection('stock').countDocuments()).toBeLessThan(60);
  });

  test('a transaction and a pipeline wait only for the collections that they use', async () => {
    const [, home, away] = await shops('busy');
    await away.createCollection('clicks');
    await away.createCollection('open', { viewOn: 'orders', pipeline: [] });
    await away.collection('orders').insertOne({ _id: 'first' });
    await server.faults.quiesce();
    await throttleInto(A, 4);
    await throttleInto(B, 4);
    await insertEach(away.collection('clicks'), 150);
    await transact(away, async (within) => {
      await sell(away, within);
      expect(await away.collection('orders').findOne({}, within)).toEqual({ _id: 'first' });
    });
    await away
      .collection('open')
      .aggregate([{ $merge: 'stock' }])
      .toArray();
    expect(await home.collection('stock').distinct('_id')).toEqual(['first', 'pen']);
    expect(await home.collection('clicks').countDocuments()).toBeLessThan(150);
  });

  test('writes of Table and CQL end at the operation timeout while replication crawls', async () => {
    const [, homeTable, awayTable] = server.regions.map(({ apis }) =>
      TableClient.fromConnectionString(apis.table, 'late', {
        allowInsecureConnection: true,
        retryOptions: { maxRetries: 0 },
      }),
    );
    const [, homeRows, awayRows] = server.regions.map(({ apis }) => connectCassandra(apis.cassandra));
    await homeTable.createTable();
    await homeRows.execute("CREATE KEYSPACE slow WITH replication = {'class': 'SimpleStrategy'}");
    await homeRows.execute('CREATE TABLE slow.t (k int PRIMARY KEY)');
    await setHome('TablesDB', 'late', B);
    await setHome('slow', 't', B);
    // The home's own writes, which wait for a majority, must outrun the link.
    await throttleInto(C, 2);
    const add = (table, rows, n) => [
      table.upsertEntity({ partitionKey: 'p', rowKey: `${n}` }),
      rows.execute(`INSERT INTO slow.t (k) VALUES (${n})`),
    ];
    for (let n = 0; n < 80; n++) await Promise.all(add(homeTable, homeRows, n));
    const outcomes = await Promise.allSettled(add(awayTable, awayRows, 80));
    expect(outcomes).toMatchObject([{ reason: { statusCode: 408 } }, { reason: { code: 0x1100 } }]);
  });

  // This test comes last, because it leaves a region down.
  test('a session reads after its region has died, if the others have its writes', async () => {
    const db = connectMongo(replicaSetUri(server.apis.mongo)).db('causal');
    const [notes, tags] = ['notes', 'tags'].map((name) => db.collection(name));
    for (const { collectionName } of [notes, tags]) await db.createCollection(collectionName);
    await server.faults.quiesce();
    const session = db.client.startSession();
    await tags.insertOne({ _id: 1 }, { session });
    await notes.insertOne({ _id: 2 }, { session, writeConcern: { w: 3 } });
    await server.faults.kill(A);
    expect(await notes.find({}, { session }).toArray()).toEqual([{ _id: 2 }]);
    expect(await tags.find({}, { session, readPreference: 'secondary' }).toArray()).toEqual([{ _id: 1 }]);
  });
});
