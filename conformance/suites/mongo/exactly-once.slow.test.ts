import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { Long, MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { IS_CLUSTER } from '../../harness/deployment.ts';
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

test('default clients count each increment once while their region is killed and returns', async () => {
  const { server, clients } = await start({ flags: ['--regions', 'A,B', '--latency', '20'] });
  const faults = new FaultClient(server.management);
  const tally = Array.from({ length: 8 }, (_, _id) => ({ _id, n: 0, unknown: 0 }));
  let isDone = false;
  const count = async (own) => {
    const client = new MongoClient(server.apis.mongo);
    onTestFinished(() => client.close());
    const counters = client.db('d').collection('c');
    while (!isDone) {
      const writing = counters.updateOne({ _id: own._id }, { $inc: { n: 1 } }, { upsert: true });
      // The driver does not retry if its monitor noticed the crash first.
      own[
        await writing.then(
          () => 'n',
          () => 'unknown',
        )
      ]++;
    }
  };
  const counting = Promise.all(tally.map(count));
  // After a failure, the loops would spin on their closed clients.
  onTestFinished(() => {
    isDone = true;
  });
  const progress = (goals = tally.map(({ n }) => n + 20)) =>
    expect.poll(() => tally.every(({ _id, n }) => n > goals[_id])).toBe(true);
  await progress();
  await faults.kill('A');
  await progress();
  await faults.start('A');
  await progress();
  isDone = true;
  await counting;
  await faults.quiesce();
  for (const side of clients) {
    const counted = await side.db('d').collection('c').find().sort('_id').toArray();
    const isWrong = ({ _id, n, unknown }) => !(counted[_id].n >= n && counted[_id].n <= n + unknown);
    expect(tally.filter(isWrong), JSON.stringify(counted)).toEqual([]);
  }
});

/** A client whose replies can be withheld, and whose connections can be cut. */
async function connectThroughRelay(target) {
  const url = new URL(target());
  const sockets = new Set();
  let onReply: (() => Promise<void>) | undefined;
  let pause = Promise.resolve();
  const listener = createServer(async (near) => {
    near.on('error', () => undefined);
    await pause;
    const { port, hostname } = new URL(target());
    const far = connect(Number(port), hostname).on('error', () => undefined);
    sockets.add(near);
    let isMarked = false;
    near.on('data', (bytes) => {
      isMarked = bytes.includes('txnNumber') && !bytes.includes('startTransaction');
      far.write(bytes);
    });
    far.on('data', (bytes) => {
      if (!isMarked || onReply === undefined) return near.write(bytes);
      pause = onReply().then(() => void near.destroy());
      onReply = undefined;
    });
    // A cluster's balancer also drops the monitor. A driver that notices that first does not retry.
    far.on('close', () => pause.then(() => setTimeout(() => near.destroy(), IS_CLUSTER ? 2_000 : 500)));
    near.on('close', () => far.destroy());
  }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  url.host = `127.0.0.1:${listener.address().port}`;
  const client = new MongoClient(url.href);
  onTestFinished(async () => {
    await client.close();
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  const loseNextReply = (meanwhile) => {
    onReply = meanwhile;
  };
  return { client, loseNextReply };
}

/** A region's nodes share out its shards after a start, and each handover ends MongoDB connections. */
async function settle(server) {
  if (!IS_CLUSTER) return;
  const isSettled = async () => {
    const { nodes } = await (await fetch(`${server.management}/cluster`)).json();
    return nodes.every(({ leads, holdings }) => leads.length > 0 && holdings.isSettled);
  };
  await expect.poll(isSettled).toBe(true);
}

test.each(['write', 'transaction'])(
  'a %s that is retried in a restarted region counts once',
  async (kind) => {
    const { server, clients } = await start({ flags: ['--regions', 'A,B,C'] });
    const faults = new FaultClient(server.management);
    await clients[0].db('d').collection('c').insertOne({ _id: 1 });
    await faults.merge('d');
    await faults.quiesce();
    for (const to of ['A', 'C']) await faults.add({ kind: 'delay', from: 'B', to, ms: 2_000 });
    await faults.kill('A');
    let [, region] = server.regions;
    const { client, loseNextReply } = await connectThroughRelay(() => region.apis.mongo);
    const session = client.startSession();
    const count = () =>
      client
        .db('d')
        .collection('c')
        .updateOne({ _id: 1 }, { $inc: { n: 1 } }, { session });
    await count();
    // B takes the first attempt. The relay then leads to A, which lacks the write.
    loseNextReply(() => {
      [region] = server.regions;
      return faults.start('A').then(() => settle(server));
    });
    await (kind === 'write' ? count() : session.withTransaction(count));
    await faults.healAll();
    await faults.quiesce();
    for (const one of clients) expect(await one.db('d').collection('c').findOne()).toEqual({ _id: 1, n: 2 });
  },
  60_000,
);

test('a commit that a restart interrupts is run again, with several shards and write regions', async () => {
  const { server } = await start({ flags: ['--regions', 'A,B', '--workers', '2'] });
  const client = new MongoClient(server.apis.mongo);
  onTestFinished(() => client.close());
  const collection = await client.db('d').createCollection('c');
  const faults = new FaultClient(server.management);
  let runs = 0;
  const body = async (session) => {
    await collection.updateOne({ _id: 1 }, { $inc: { n: 1 } }, { upsert: true, session });
    if (++runs === 1) await faults.kill('A').then(() => faults.start('A'));
  };
  await client.startSession().withTransaction(body, { writeConcern: { w: 'majority' } });
  expect([runs, await collection.findOne()]).toEqual([2, { _id: 1, n: 1 }]);
}, 60_000);

test('a commit that another region has declared aborted stays aborted after a move', async () => {
  const { server, clients } = await start({ flags: ['--regions', 'A,B', '--workers', '2'] });
  const collection = await clients[0].db('d').createCollection('c');
  const [held, moved] = clients.map((client) => client.startSession());
  held.startTransaction();
  await collection.insertOne({ _id: 1 }, { session: held });
  Object.assign(moved.serverSession, { id: held.id, txnNumber: 1 });
  const commit = { commitTransaction: 1, autocommit: false, writeConcern: { w: 1 } };
  await expect(clients[1].db('admin').command(commit, { session: moved })).rejects.toMatchObject({
    code: 251,
  });
  const shards = await (await fetch(`${server.management}/shards`)).json();
  const body = JSON.stringify({
    container: 'd/c',
    range: '0',
    shard: shards.findIndex(({ ranges }) => !ranges['d/c']?.length),
  });
  const move = async () => (await fetch(`${server.management}/move`, { method: 'POST', body })).json();
  await expect.poll(move, { timeout: 30_000 }).toMatchObject({ isDone: true });
  await expect(held.commitTransaction()).rejects.toMatchObject({
    errorLabels: ['TransientTransactionError'],
  });
  expect(await collection.findOne()).toBeNull();
}, 60_000);
