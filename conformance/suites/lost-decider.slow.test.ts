import { afterEach, describe, expect, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients, replicaSetUri } from '../harness/mongo.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [A, B, C] = ['West US', 'North Europe', 'Southeast Asia'];

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))('the driver $more', ({ more }) => {
  const server = TestedServer.during({ flags: ['--regions', [A, B, C].join(), '--latency', '10', ...more] });
  const connectMongo = mongoClients();
  const clientIn = (index) => connectMongo(server.region(index).apis.mongo);
  const inTransaction = (client, body) =>
    client.withSession((session) => session.withTransaction(() => body(client.db('m'), { session })));
  afterEach(() => server.faults.quiesce());

  test('reads in a transaction behind a cut', async () => {
    const client = clientIn(2);
    await client.db('m').collection('prices').insertOne({ _id: 'a', n: 1 });
    await server.faults.quiesce();
    const read = (db, options) => db.collection('prices').findOne({}, options);
    await inTransaction(client, read);
    await server.faults.add({ kind: 'isolate', region: C });
    expect(await inTransaction(client, read)).toEqual({ _id: 'a', n: 1 });
  }, 20_000);

  // With several shards, one of the collections is not in the process that runs the command.
  test.each(['stock', 'spares'])('gets a write concern error when wtimeout expires in %s', async (name) => {
    const stock = clientIn(0).db('m').collection(name);
    await stock.insertOne({ _id: 'a', n: 1 });
    await server.faults.quiesce();
    await server.faults.add({ kind: 'isolate', region: A });
    const writeConcern = { w: 'majority', wtimeoutMS: 200 };
    const sale = stock.updateOne({ _id: 'a', n: { $gt: 0 } }, { $inc: { n: -1 } }, { writeConcern });
    await expect(sale).rejects.toMatchObject({ code: 64, errInfo: { wtimeout: true } });
  });

  test.each([
    ["a third region's writes, which it must see", 2, A, 'seats', 1],
    ["another collection's writes, which precede its own", 0, C, 'clicks', 2],
  ])(
    'gets a decided write past a throttled link with %s',
    async (_, from, to, backlog, seller) => {
      const [writing, selling] = [from, seller].map((index) => clientIn(index).db(`slow${from}`));
      for (const name of ['seats', 'clicks']) await selling.collection(name).insertOne({ _id: 'a', n: 1 });
      await server.faults.quiesce();
      await server.faults.add({ kind: 'throttle', from: server.regionNames[from], to, entriesPerSecond: 1 });
      for (let count = 0; count < 60; count++) await writing.collection(backlog).insertOne({});
      const seats = selling.collection('seats');
      if (backlog === 'seats') await expect.poll(() => seats.countDocuments()).toBe(61);
      const sale = seats.updateOne({ _id: 'a', n: 1 }, { $set: { n: 0 } }, { maxTimeMS: 15_000 });
      expect(await sale).toMatchObject({ modifiedCount: 1 });
    },
    30_000,
  );

  test('applies each transaction once while the decider is killed', async () => {
    // The driver labels no error of a connection whose pool it has cleared, and then retries nothing. So each
    // client has one operation at a time, and no monitor that notices the kill first.
    const uri = replicaSetUri(server.region(0).apis.mongo);
    const clients = Array.from({ length: 12 }, (_, at) =>
      at % 2 === 0 ? connectMongo(uri, { serverMonitoringMode: 'poll' }) : clientIn(2),
    );
    // Databases spread over the shards.
    const countersOf = (client) => ['left', 'middle', 'right'].map((name) => client.db(name).collection('c'));
    for (const counters of countersOf(clients[1]))
      await counters.insertMany(clients.map((_, _id) => ({ _id, n: 0 })));
    await server.faults.quiesce();
    const counts = clients.map(() => 0);
    let goals = clients.map(() => Infinity);
    const working = Promise.all(
      clients.map(async (client, _id) => {
        for (; counts[_id] < goals[_id]; counts[_id]++)
          await inTransaction(client, async (_, options) => {
            for (const counters of countersOf(client))
              await counters.updateOne({ _id }, { $inc: { n: 1 } }, options);
          });
      }),
    );
    await expect.poll(() => Math.min(...counts), { timeout: 20_000 }).toBeGreaterThan(3);
    await server.faults.kill(A);
    goals = counts.map((count) => count + 3);
    await working;
    await server.faults.quiesce();
    for (const counters of countersOf(clientIn(0))) {
      const found = await counters.find().sort({ _id: 1 }).toArray();
      expect(found.map(({ n }) => n)).toEqual(counts);
    }
  }, 45_000);
});
