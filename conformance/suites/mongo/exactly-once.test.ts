import { Long, MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { FaultClient } from '../../harness/fault-client.ts';
import { ServerProcess } from '../../harness/server-process.ts';

async function start(request) {
  const server = await ServerProcess.start(request);
  const clients = server.regions.map(({ apis }) => new MongoClient(apis.mongo));
  const close = () => Promise.all(clients.map((client) => client.close()));
  onTestFinished(() => close().then(() => server.dispose()));
  return { server, clients, close };
}

test('a write that is sent again after kill -9 gets its first result', async () => {
  const flags = ['--regions', 'A', '--workers', '2'];
  const writes = [
    (collection, session) => collection.insertOne({ _id: 1 }, { session }),
    (collection, session) => collection.updateOne({ _id: 1 }, { $inc: { n: 1 } }, { session }),
    (collection, session) => collection.findOneAndUpdate({ n: 1 }, { $push: { l: 1 } }, { session }),
  ];
  const sendAll = async ([client]) => {
    const results = [];
    // The two collections are in different workers.
    for (const collection of ['x', 'y'].map((name) => client.db('d').collection(name))) {
      for (const write of writes) {
        const session = client.startSession();
        session.serverSession.id.id.buffer.fill(results.length);
        results.push(await write(collection, session));
      }
      expect(await collection.find().toArray()).toEqual([{ _id: 1, n: 1, l: [1] }]);
    }
    return results;
  };
  const first = await start({ flags });
  const results = await sendAll(first.clients);
  await first.close();
  await first.server.kill();
  expect(await sendAll((await start({ flags, data: first.server.data })).clients)).toEqual(results);
});

test('regions that count by upsert at the same time lose no increment', async () => {
  const { server, clients } = await start({ flags: ['--regions', 'A,B', '--latency', '70'] });
  await clients[0].db('d').createCollection('c');
  const sides = clients.map((client) => client.db('d').collection('c'));
  const update = { $inc: { n: 1, long: Long.ONE } };
  const count = async (side) => {
    for (let at = 0; at < 50; at++) await side.updateOne({ _id: 'day' }, update, { upsert: true });
  };
  await Promise.all(sides.map(count));
  await new FaultClient(server.management).quiesce();
  for (const side of sides)
    expect(await side.findOne({}, { useBigInt64: true })).toEqual({ _id: 'day', n: 100, long: 100n });
});
