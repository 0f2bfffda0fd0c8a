/** What MongoDB drivers see when their node stops or their region leaves, also through a node's tunnel. */
import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { ENTRY, RealCluster, until } from './real-cluster.ts';

const WRITERS = 4;
const SHUTDOWN_IN_PROGRESS = 91;
/** A driver that has dropped its connections between two writes then finds its only node gone. */
const UNSENT = 'MongoServerSelectionError';

/**
 * Starts writers at a node. `failures` resolves with the first failed write of each, before its retry, or with
 * undefined for one that has had none until `isOver`.
 */
async function writeThrough({ name, host, ports }, isOver: () => boolean) {
  const writers = [];
  for (let n = 0; n < WRITERS; n++) {
    const client = new MongoClient(`mongodb://${host}:${ports.mongo}/`, {
      auth: { username: 'orrery', password: WELL_KNOWN_KEY },
      directConnection: true,
      monitorCommands: true,
      serverSelectionTimeoutMS: 5_000,
    });
    onTestFinished(() => client.close());
    const write = () =>
      client
        .db('m')
        .collection('c')
        .updateOne({ _id: `${name} ${n}` }, { $inc: { count: 1 } }, { upsert: true });
    await write();
    writers.push({ client, write });
  }
  const failures = writers.map(async ({ client, write }) => {
    const failed = new Promise((resolve) => client.once('commandFailed', ({ failure }) => resolve(failure)));
    while (!isOver()) {
      const failure = await Promise.race([
        failed,
        write().then(
          () => undefined,
          (error) => error,
        ),
      ]);
      if (failure !== undefined) return failure.code ?? failure.name;
    }
  });
  return { failures: Promise.all(failures) };
}

test('a write under way succeeds or gets code 91, whether or not its node leads a shard', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.close({ keepsFiles: false }));
  await cluster.start(['--nodes=2', '--shards=1']);
  const pairOf = (region: string) =>
    until(async () => {
      const nodes = (await cluster.nodes()).filter((node) => node.region === region);
      const [leader, standby] = [true, false].map((leads) => nodes.find((node) => node.isLeader === leads));
      return leader && standby && { leader, standby };
    });
  const stop = ({ name }) => cluster.local.workspace.programs.get(name).stop('SIGTERM');
  async function expectRetryable(event: string, nodes, cause) {
    let isOver = false;
    const writing = await Promise.all(nodes.map((node) => writeThrough(node, () => isOver)));
    await cause();
    isOver = true;
    const failures = (await Promise.all(writing.map((node) => node.failures))).flat();
    const expected = [undefined, UNSENT, SHUTDOWN_IN_PROGRESS];
    expect
      .soft(
        failures.filter((one) => !expected.includes(one)),
        event,
      )
      .toEqual([]);
    return failures;
  }
  const [a, b, c] = await Promise.all(['A', 'B', 'C'].map(pairOf));
  const remove = [ENTRY, 'regions', 'remove', 'C', `--cluster=${cluster.path}/credentials/admin.json`];
  const refusals = await expectRetryable('the region leaves', [c.leader, c.standby], () =>
    promisify(execFile)(process.execPath, remove),
  );
  expect.soft(refusals).toContain(SHUTDOWN_IN_PROGRESS);
  await expectRetryable('the standby stops', [b.standby], () => stop(b.standby));
  await expectRetryable('the leader stops', [a.leader, a.standby], () => stop(a.leader));
});

test('transactions and commands that no driver repeats go on while leaders stop', async () => {
  const cluster = new RealCluster(['A'], { sharesLoopback: true });
  onTestFinished(() => cluster.close({ keepsFiles: false }));
  await cluster.start(['--nodes=3', '--shards=2']);
  const client = new MongoClient(cluster.ready.apis.mongo);
  onTestFinished(() => client.close());
  const items = client.db('m').collection('c');
  const callers = {
    transaction: (_id) =>
      client.withSession((session) =>
        session.withTransaction(() => items.updateOne({ _id }, { $inc: { count: 1 } }, { session })),
      ),
    updateMany: (_id) => items.updateMany({ _id }, { $inc: { count: 1 } }),
  };
  const counts = { transaction: 0, updateMany: 0 };
  await items.insertMany(Object.keys(counts).map((_id) => ({ _id, count: 0 })));
  let isOver = false;
  const load = Promise.all(
    Object.entries(callers).map(async ([name, call]) => {
      for (; !isOver; counts[name]++) await call(name);
    }),
  );
  const stopLeaders = async () => {
    for (let round = 0; round < 2; round++) {
      const leader = await until(async () => (await cluster.nodes()).find(({ isLeader }) => isLeader));
      const program = cluster.local.workspace.programs.get(leader.name);
      await program.stop('SIGTERM');
      program.start();
      const before = counts.transaction;
      await until(async () => counts.transaction > before + 20);
    }
    isOver = true;
  };
  await Promise.all([load, stopLeaders()]);
  expect(Object.fromEntries((await items.find().toArray()).map(({ _id, count }) => [_id, count]))).toEqual(
    counts,
  );
});

const DOCUMENTS = 3_000;
const range = (length: number) => Array.from({ length }, (_, n) => n);

// With several shards, a node that returns also takes a shard from a running node.
test.for([1, 3])('cursors go on while all nodes restart in turn, with %i shards', async (shards) => {
  const cluster = new RealCluster(['A'], { sharesLoopback: true });
  onTestFinished(() => cluster.close({ keepsFiles: false }));
  await cluster.start(['--nodes=2', `--shards=${shards}`]);
  await cluster.local.manage('PATCH', '/account', { rateLimit: false });
  const client = new MongoClient(cluster.ready.apis.mongo);
  onTestFinished(() => client.close());
  const db = client.db('m');
  const sharded = { collection: 'c', shardKey: '_id', offerThroughput: 24_000 };
  await db.command({ customAction: 'CreateCollection', ...sharded });
  const [items, log] = [
    db.collection('c'),
    await db.createCollection('log', { capped: true, size: 1 << 22 }),
  ];
  await items.insertMany(range(DOCUMENTS).map((_id) => ({ _id, rank: -_id })));
  await log.insertOne({ _id: 0 });
  const openers = [
    () => items.find(),
    () => items.find().sort({ _id: 1 }),
    () => items.find().sort({ rank: 1 }),
    () => items.aggregate([{ $set: { one: 1 } }]),
  ];
  const idsOf = async (cursor, pauseMs = 0) => {
    const ids = [];
    for await (const { _id } of cursor) {
      ids.push(_id);
      if (pauseMs > 0 && !isOver) await sleep(pauseMs);
    }
    return ids.sort((a, b) => a - b);
  };
  let isOver = false;
  let lastLogged = 0;
  const idle = openers.map((open) => open().batchSize(10));
  await Promise.all(idle.map((cursor) => cursor.hasNext()));
  // One reader never pauses, and the others pause about as long as a connection must to be closed.
  const readers = openers.map(async (open, at) => {
    while (!isOver) expect(await idsOf(open().batchSize(5), at && at + 1)).toEqual(range(DOCUMENTS));
  });
  const stream = log.watch();
  await stream.tryNext();
  const followers = [
    [log.find({}, { tailable: true, awaitData: true }), 0],
    [stream, 1],
  ].map(async ([cursor, first]) => {
    let expected = first;
    for await (const { _id, fullDocument = { _id } } of cursor) {
      if (fullDocument._id === 'end') return expect(expected).toBe(lastLogged + 1);
      expect(fullDocument._id).toBe(expected++);
    }
    throw new Error('the cursor has ended');
  });
  const writer = async () => {
    for (; !isOver; await sleep(100)) await log.insertOne({ _id: ++lastLogged });
    await log.insertOne({ _id: 'end' });
  };
  const restartAll = async () => {
    for (const { name, host, ports } of await cluster.nodes()) {
      const program = cluster.local.workspace.programs.get(name);
      await program.stop('SIGTERM');
      program.start();
      await until(() =>
        fetch(`http://${host}:${ports.sql}/warm`).then(
          ({ ok }) => ok,
          () => false,
        ),
      );
    }
  };
  const restarts = restartAll().finally(() => {
    isOver = true;
  });
  await Promise.all([...readers, ...followers, writer(), restarts]);
  for (const cursor of idle) expect(await idsOf(cursor)).toEqual(range(DOCUMENTS));
});
