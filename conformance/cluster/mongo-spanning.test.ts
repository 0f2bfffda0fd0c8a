/** The MongoDB driver uses a collection in three shards, through a balancer that takes the nodes in turn. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isSettled } from '../../src/cluster/index.ts';
import { balancedClient } from './mongo-balancer.ts';
import { RealCluster, until } from './real-cluster.ts';

const COUNTERS = 24;
const WRITES_AROUND_A_CHANGE = 60;
const PAUSE_MS = 100;
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

/** Each write adds 1 to a field of its own, so the sum over all documents is how often it took effect. */
function writesOf(client: MongoClient, collection) {
  return Object.entries({
    insert: (field) => collection.insertOne({ _id: field, k: field, [field]: 1 }),
    update: (field, k) => collection.updateOne({ _id: k, k }, { $inc: { [field]: 1 } }),
    // A second execution would choose another document, probably in another shard.
    queue: (field) =>
      collection.findOneAndUpdate(
        { turn: { $gte: 0 } },
        { $inc: { [field]: 1, turn: 1 } },
        { sort: { turn: 1 } },
      ),
    transaction: (field, k) =>
      client.withSession((session) =>
        session.withTransaction(async () => {
          await collection.findOne({ _id: (k + 1) % COUNTERS }, { session });
          await collection.updateOne({ _id: k }, { $inc: { [field]: 1 } }, { session });
        }),
      ),
  });
}

const fieldsOf = (document) => Object.entries(document).filter(([field]) => /^w\d+$/.test(field));

test('a range moves and a node dies, and no write is lost or applied twice', {
  timeout: 600_000,
}, async () => {
  const cluster = new RealCluster(['A']);
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=3', '--shards=3']);
  const { local } = cluster;
  const manage = async (method, route, body?) => (await local.manage(method, route, body)).json();
  await eventually(async () => expect(isSettled((await manage('GET', '/cluster')).nodes)).toBe(true));
  const client = await balancedClient(local.nodes.all);
  const collection = client.db('m').collection('c');
  await client.db('m').command({
    ...{ customAction: 'CreateCollection', collection: 'c', shardKey: 'k', offerThroughput: 36_000 },
    indexes: [{ key: { turn: 1 }, name: 'turn' }],
  });
  for (let k = 0; k < COUNTERS; k++)
    await eventually(() => collection.replaceOne({ _id: k, k }, { k, turn: 0 }, { upsert: true }));
  const placement = async () => (await manage('GET', '/shards')).map(({ ranges }) => ranges['m/c'] ?? []);
  expect((await placement()).map((ranges) => ranges.length)).toEqual([2, 2, 2]);

  const stream = collection.watch();
  await stream.tryNext();
  const streamed = new Set();
  const watching = (async () => {
    for await (const { fullDocument, updateDescription } of stream) {
      if (fullDocument?.k === 'last') return;
      for (const [field] of fieldsOf(fullDocument ?? updateDescription.updatedFields)) streamed.add(field);
    }
  })();
  const [acknowledged, failures] = [[], []];
  let [serial, isOver] = [0, false];
  const writers = writesOf(client, collection).map(async ([kind, write]) => {
    for (; !isOver; await sleep(PAUSE_MS)) {
      const field = `w${++serial}`;
      await write(field, serial % COUNTERS).then(
        () => acknowledged.push(field),
        (error) => failures.push(`${kind}: ${error.code ?? error.name}`),
      );
    }
  });
  const reading = (async () => {
    for (; !isOver; await sleep(PAUSE_MS)) {
      const session = client.startSession();
      const cursor = collection.find({ _id: { $gte: 0 } }, { sort: { _id: -1 }, batchSize: 5, session });
      const ids = [];
      try {
        for await (const { _id } of cursor) ids.push(_id);
      } catch (error) {
        // A cursor ends when its node is killed.
        failures.push(`cursor: ${error.code ?? error.name}`);
        continue;
      } finally {
        await session.endSession();
      }
      expect(ids).toEqual(Array.from({ length: COUNTERS }, (_, at) => COUNTERS - 1 - at));
    }
  })();
  const moreWrites = () => {
    const goal = acknowledged.length + WRITES_AROUND_A_CHANGE;
    return until(() => acknowledged.length >= goal);
  };
  const faults = async () => {
    await moreWrites();
    const [range] = (await placement())[0];
    // A loaded machine may miss the deadline of the switch, which aborts the move.
    await eventually(async () => {
      const answer = await manage('POST', '/move', { container: 'm/c', range, shard: 1 });
      expect((await placement())[1], JSON.stringify(answer)).toContain(range);
    });
    await moreWrites();
    const { nodes } = await manage('GET', '/cluster');
    const { address } = nodes.find(({ leads }) => leads.some(({ shard }) => shard === 1));
    await cluster.kill(local.nodes.all.filter((node) => node.address === address));
    await moreWrites();
  };
  const ending = faults().finally(() => {
    isOver = true;
  });
  await Promise.all([...writers, reading, ending]);
  await eventually(() => collection.insertOne({ k: 'last' }));
  await watching;

  const counts = new Map();
  for (const [field, times] of (await eventually(() => collection.find().toArray())).flatMap(fieldsOf))
    counts.set(field, (counts.get(field) ?? 0) + times);
  expect(acknowledged.filter((field) => !counts.has(field))).toEqual([]);
  expect([...counts].filter(([, times]) => times > 1)).toEqual([]);
  expect(acknowledged.filter((field) => !streamed.has(field))).toEqual([]);
  // The driver repeats no transaction whose connection dies after its pool was cleared, whatever the server does.
  expect(failures.filter((failure) => /^transaction: (?!MongoNetworkError)/.test(failure))).toEqual([]);
  process.stdout.write(`${acknowledged.length} writes were acknowledged; failures: ${failures}\n`);
});
