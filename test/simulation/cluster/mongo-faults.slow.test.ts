// Nodes die and ranges move and split, while MongoDB clients use a collection that spans three shards.
// ORRERY_MONGO_SEEDS=1-50 plays more seeds.
import { expect, test } from 'vitest';
import { rangeIdOf, shardOf } from '../../../src/account/index.ts';
import { connectTo, nextBatchOf } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const [FIRST, LAST = FIRST] = (process.env.ORRERY_MONGO_SEEDS ?? '1-2').split('-').map(Number);
const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at);
const NODES = ['A1', 'A2', 'A3'];
const COUNTERS = Array.from({ length: 16 }, (_, k) => k);
/** What a fault may cost a command: its node, its cursor, its transaction, or time. */
const EXPECTED_CODES = [6, 43, 91, 112, 251, 'closed'];

/** Like a driver behind a load balancer: each command goes to any running node. */
function balancedClient(cluster: SimulatedCluster) {
  const connections = new Map();
  return async (command) => {
    const name = cluster.random.pick([...cluster.running.keys()]);
    const { node } = cluster.running.get(name);
    const apis = node.router.apis();
    const send = async () => {
      if (connections.get(name)?.apis !== apis)
        connections.set(name, { apis, ...(await connectTo(cluster, name)) });
      return connections.get(name).run(command);
    };
    let isDone = false;
    const dying = async () => {
      while (!isDone && cluster.running.get(name)?.node === node) await cluster.sleep(200);
      throw new Error('the node has died');
    };
    try {
      return await Promise.race([send(), dying()]);
    } catch (error) {
      if (error.code === undefined) connections.delete(name);
      else if (command.txnNumber) expect(error.errorLabels, error.message).toHaveLength(1);
      expect(EXPECTED_CODES, error.message).toContain(error.code ?? 'closed');
      await cluster.sleep(100);
      return error.code === undefined ? { code: 'closed' } : error;
    } finally {
      isDone = true;
    }
  };
}

/** Sends a command until it succeeds, or fails with one of the `final` codes. */
async function insist(run, command, final = []) {
  for (;;) {
    const reply = await run(command);
    if (reply.code === undefined || final.includes(reply.code)) return reply;
  }
}

const increment = (q, field) => ({ update: 's', updates: [{ q, u: { $inc: { [field]: 1 } } }] });

/** Each adds 1 to a field of its own, and returns once that is acknowledged. */
const WRITES = [
  (run, field, _k, next) => insist(run, { insert: 's', documents: [{ k: field, [field]: 1 }], ...next() }),
  // The server chooses each `_id`, so a second execution would add documents.
  (run, field, _k, next) => {
    const documents = [1, 2, 3, 4, 5].map((part) => ({ k: `${field} ${part}`, part, of: field }));
    return insist(run, { insert: 's', documents: [...documents, { k: field, [field]: 1 }], ...next() });
  },
  (run, field, k, next) => insist(run, { ...increment({ _id: k, k }, field), ...next() }),
  // A second execution would choose another document.
  (run, field, _k, next) =>
    insist(run, {
      ...{ findAndModify: 's', query: { turn: { $gte: 0 } }, sort: { turn: 1 }, fields: { _id: 1 } },
      update: { $inc: { turn: 1, [field]: 1 } },
      ...next(),
    }),
  async (run, field, k, next) => {
    for (;;) {
      const session = { ...next(), autocommit: false };
      const read = { find: 's', filter: { _id: (k + 1) % COUNTERS.length }, startTransaction: true };
      if ((await run({ ...read, ...session })).code) continue;
      if ((await run({ ...increment({ _id: k }, field), ...session })).code) continue;
      const commit = { commitTransaction: 1, ...session };
      let reply = await run(commit);
      if (reply.code && !reply.errorLabels?.includes('TransientTransactionError'))
        reply = await insist(run, { ...commit, writeConcern: { w: 1 } }, [112, 251]);
      if (reply.code === undefined) return;
    }
  },
];

const fieldsOf = (document) => Object.entries(document).filter(([field]) => /^w\d+$/.test(field));

async function strike(cluster: SimulatedCluster, kind: string): Promise<void> {
  const { random } = cluster;
  const [name, other] = random.shuffled(NODES);
  const record = Object.values(cluster.running.get(name).node.account.containers).at(-1);
  const partition = random.pick(record.partitions);
  const range = { container: 'mongo/s', range: rangeIdOf(partition) };
  const shard = (shardOf(record, partition) + 1) % 3;
  if (kind === 'split') return void (await cluster.manage(other, 'POST', '/split', range));
  const moving = kind === 'crash' ? undefined : cluster.manage(other, 'POST', '/move', { ...range, shard });
  if (kind === 'move') return void expect((await moving).body).toMatchObject({ isDone: true });
  await cluster.sleep(random.between(0, 600));
  cluster.crash(name);
  await cluster.sleep(5_000);
  await cluster.start(name);
  await moving;
  await cluster.until(() => cluster.isSettled());
  await cluster.sleep(3_000);
}

test.each(SEEDS)('every write applies once, and cursors and streams miss nothing (seed %i)', (seed) => {
  const cluster = new SimulatedCluster(seed, 'Session', { shards: 3, regions: ['A'], nodes: NODES });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    const admin = balancedClient(cluster);
    const indexes = [{ key: { turn: 1 }, name: 'turn' }];
    await admin({
      customAction: 'CreateCollection',
      collection: 's',
      shardKey: 'k',
      offerThroughput: 24_000,
      indexes,
    });
    await admin({ insert: 's', documents: COUNTERS.map((k) => ({ _id: k, k, turn: 0 })) });
    const watch = (options) => ({ aggregate: 's', pipeline: [{ $changeStream: options }], cursor: {} });
    let token = (await admin(watch({}))).cursor.postBatchResumeToken;
    const [acknowledged, streamed] = [[], new Set()];
    let [serial, wholeReads, isOver] = [0, 0, false];
    const writers = WRITES.map(async (write, id) => {
      const run = balancedClient(cluster);
      let txnNumber = 0;
      for (; !isOver; await cluster.sleep(300)) {
        const field = `w${++serial}`;
        await write(run, field, cluster.random.pick(COUNTERS), () => ({
          lsid: { id },
          txnNumber: ++txnNumber,
        }));
        acknowledged.push(field);
      }
    });
    const read = async (run) => {
      for (let id = 100; !isOver; await cluster.sleep(500)) {
        const sort = id % 2 === 0 ? { _id: 1 } : {};
        const find = { find: 's', filter: { turn: { $exists: true } }, sort, projection: { _id: 1 } };
        let { cursor } = await run({ ...find, batchSize: 5, lsid: { id: id++ } });
        const ids = cursor?.firstBatch.map(({ _id }) => _id);
        while (cursor?.id) {
          ({ cursor } = await run(nextBatchOf(cursor, { batchSize: 5 })));
          ids.push(...(cursor?.nextBatch ?? []).map(({ _id }) => _id));
        }
        if (cursor === undefined) continue;
        expect(sort._id ? ids : ids.sort((a, b) => a - b)).toEqual(COUNTERS);
        wholeReads++;
      }
    };
    const follow = async (run) => {
      for (let cursor: object | undefined; !isOver || acknowledged.some((field) => !streamed.has(field));) {
        const resume = { ...watch({ resumeAfter: token }), lsid: { id: 99 } };
        ({ cursor } = await run(cursor ? nextBatchOf(cursor, { maxTimeMS: 500 }) : resume));
        for (const event of cursor?.firstBatch ?? cursor?.nextBatch ?? [])
          for (const [field] of fieldsOf(event.fullDocument ?? event.updateDescription.updatedFields))
            streamed.add(field);
        token = cursor?.postBatchResumeToken ?? token;
        await cluster.sleep(200);
      }
    };
    const faults = async () => {
      for (const kind of cluster.random.shuffled(['move', 'split', 'crash', 'crash during a move'])) {
        const before = acknowledged.length;
        await cluster.until(() => acknowledged.length > before + 12);
        await strike(cluster, kind);
      }
      isOver = true;
    };
    await Promise.all([...writers, read(balancedClient(cluster)), follow(balancedClient(cluster)), faults()]);
    const { firstBatch } = (await insist(admin, { find: 's', batchSize: 10_000 })).cursor;
    const stored = firstBatch.flatMap(fieldsOf).map(([field, times]) => `${field}: ${times}`);
    expect(stored.sort()).toEqual(acknowledged.map((field) => `${field}: 1`).sort());
    for (const field of new Set(firstBatch.flatMap(({ of }) => of ?? [])))
      expect(firstBatch.flatMap(({ of, part }) => (of === field ? part : [])).sort()).toEqual([
        1, 2, 3, 4, 5,
      ]);
    expect(wholeReads).toBeGreaterThan(4);
  });
});
