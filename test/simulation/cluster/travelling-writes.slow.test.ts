// A write of one item reaches the node that leads its shard as one message, and the item stays there.
import { expect, test, vi } from 'vitest';
import { CLUSTER_VERSION, clusterVersionOf, namesOfVersion } from '../../../src/account/index.ts';
import { API_LOADERS } from '../../../src/region/index.ts';
import { NoResponseError, VALUE_CALLS } from '../../../src/runtime/index.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { changeset, tableClient } from '../../kit/table-client.ts';
import { account, placement } from './growth-kit.ts';
import { connectTo, endpointOf, transactionOf } from './mongo-story.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
for (const api of ['cassandra', 'table']) {
  const create = await API_LOADERS[api]();
  vi.spyOn(API_LOADERS, api).mockImplementation(async () => create);
}

const NODES = ['A1', 'A2'];
const FILLER = 'x'.repeat(30_000);
const SMALL_BYTES = 2_000;
const update = (u, more = {}, q = { _id: 1 }) => ({ update: 'm', updates: [{ q, u, ...more }] });
const INCREMENT = update({ $inc: { n: 1 } });

/** Records the writes that nodes send to other nodes' shards. `losesReply` drops the next answer. */
function watch(cluster: SimulatedCluster) {
  const wire = { calls: [], bytes: 0, losesReply: false };
  for (const { node } of cluster.running.values()) {
    const call = node.peers.call.bind(node.peers);
    node.peers.call = async (to, kind, argument, timeoutMs) => {
      const isWrite = kind === 'operate' && (argument.name === 'replay' || argument.rest[1]?.api === 'shard');
      if (!isWrite) return call(to, kind, argument, timeoutMs);
      wire.calls.push(argument.name);
      const answer = await call(to, kind, argument, timeoutMs);
      wire.bytes += VALUE_CALLS.encode([argument, answer]).length;
      if (!wire.losesReply) return answer;
      wire.losesReply = false;
      throw new NoResponseError('lost');
    };
  }
  const during = async (work: () => Promise<unknown>) => {
    Object.assign(wire, { calls: [], bytes: 0 });
    return { result: await work(), calls: wire.calls, bytes: wire.bytes };
  };
  return { wire, during };
}

function play(story, options = {}) {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2, regions: ['A'], nodes: NODES, ...options });
  return cluster.play(async () => {
    await options.onStart?.(cluster);
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await story(cluster, watch(cluster));
  });
}

/** The node that leads the container's shard, and the other. */
function nodesOf(cluster: SimulatedCluster, container: string) {
  const near = cluster.leader('A', placement(cluster, container)[0]);
  return { near, far: NODES.find((name) => name !== near) };
}

async function mongo(cluster: SimulatedCluster) {
  const first = await connectTo(cluster, 'A1');
  await first.run({ create: 'm', validator: { n: { $ne: -1 } } });
  await first.run({ createIndexes: 'm', indexes: [{ key: { u: 1 }, name: 'u', unique: true }] });
  await first.run({
    insert: 'm',
    documents: [
      { _id: 0, u: 0 },
      { _id: 1, u: 1, n: 0, FILLER },
    ],
  });
  const { near, far } = nodesOf(cluster, 'm');
  return { near: await connectTo(cluster, near), far: await connectTo(cluster, far) };
}

/** The fields of a first retryable write, in a session that the far node owns. */
async function farSession({ run }, during) {
  for (let id = 1; ; id++) {
    const { calls } = await during(() => run({ ...update({ $set: { u: 1 } }), lsid: { id }, txnNumber: 1 }));
    if (calls.length > 0) return { lsid: { id }, txnNumber: 2 };
  }
}

const countOf = async ({ find }) => (await find('m', { filter: { _id: 1 }, projection: { n: 1 } }))[0].n;

const COMMANDS = {
  'an update': INCREMENT,
  'a pipeline': update([{ $set: { n: { $add: ['$n', 1] } } }]),
  'a replacement': update({ u: 1, n: 5 }),
  'an upsert': update({ $set: { u: 2 } }, { upsert: true }, { _id: 2 }),
  'an update without a match': update({ $inc: { n: 1 } }, {}, { _id: 1, n: 9 }),
  'a duplicate key': update({ $set: { u: 0 } }),
  'an invalid document': update({ $set: { n: -1 } }),
  'a malformed statement': update({ $inc: { n: 1 } }, { unknown: 1 }),
  'a delete': { delete: 'm', deletes: [{ q: { _id: 1 }, limit: 1 }] },
  findAndModify: { findAndModify: 'm', query: { _id: 1 }, update: { $inc: { n: 1 } }, fields: { n: 1 } },
  'a failed findAndModify': { findAndModify: 'm', query: { _id: 1 }, update: { $set: { u: 0 } } },
};

test("MongoDB's writes by _id take one small message, and look as they do on the shard's node", () =>
  play(async (cluster, { during }) => {
    const { near, far } = await mongo(cluster);
    await near.run({ profile: 2 });
    const observe = async ({ run, find }, command) => {
      await near.run({ delete: 'm', deletes: [{ q: { _id: { $gt: 0 } }, limit: 0 }] });
      await near.run({ insert: 'm', documents: [{ _id: 1, u: 1, n: 0, FILLER }] });
      // A failed command leaves the statistics of the one before it.
      await run({ ping: 1 });
      const { result, calls, bytes } = await during(() => run(command).catch((error) => ({ ...error })));
      const { $clusterTime, operationTime, ...reply } = result;
      const { RequestCharge } = await run({ getLastRequestStatistics: 1 });
      const profile = await find('system.profile', { filter: { op: { $nin: ['query', 'insert'] } } });
      const isOwn = ({ command: own }) => own.findAndModify || own.update || typeof own.q?._id === 'number';
      const entries = profile.filter(isOwn).map(({ ts, millis, ...entry }) => entry);
      await run({ profile: 0 });
      await run({ drop: 'system.profile' });
      await run({ profile: 2 });
      return { calls, bytes, seen: { reply, RequestCharge, entries, documents: await find('m') } };
    };
    for (const [name, command] of Object.entries(COMMANDS)) {
      const [local, remote] = [await observe(near, command), await observe(far, command)];
      expect([local.calls, remote.calls], name).toEqual([[], ['forward']]);
      expect(remote.bytes, name).toBeLessThan(SMALL_BYTES);
      expect(remote.seen, name).toEqual(local.seen);
      expect(remote.seen.entries, name).toHaveLength(1);
    }
  }));

test('32 writers of one document take one message each, and their replies have rising times', () =>
  play(async (cluster, { during }) => {
    const { far } = await mongo(cluster);
    const writers = await Promise.all(
      Array.from({ length: 32 }, () => connectTo(cluster, nodesOf(cluster, 'm').far)),
    );
    const command = { ...COMMANDS.findAndModify, new: true };
    const { result, calls } = await during(() => Promise.all(writers.map(({ run }) => run(command))));
    expect([calls.length, await countOf(far)]).toEqual([32, 32]);
    const times = result
      .sort((a, b) => a.value.n - b.value.n)
      .map(({ operationTime: { $timestamp } }) => (BigInt($timestamp.t) << 32n) + BigInt($timestamp.i));
    expect(times.filter((time, at) => at > 0 && time <= times[at - 1])).toEqual([]);
  }));

const AFTER_LOST_REPLY = {
  nothing: async () => undefined,
  async 'a move'(cluster) {
    const shard = 1 - placement(cluster, 'm')[0];
    expect((await cluster.manage('A1', 'POST', '/move', { container: 'mongo/m', shard })).body.isDone).toBe(
      true,
    );
  },
  async "the leader's crash"(cluster) {
    cluster.crash(nodesOf(cluster, 'm').near);
    await cluster.until(() => cluster.leader('A', placement(cluster, 'm')[0]));
  },
};

test.each(Object.keys(AFTER_LOST_REPLY))('a retry after a lost reply and %s gets the first result', (event) =>
  play(async (cluster, { wire, during }) => {
    const { far } = await mongo(cluster);
    const command = { ...COMMANDS.findAndModify, ...(await farSession(far, during)) };
    wire.losesReply = true;
    await expect(far.run(command)).rejects.toMatchObject({ errorLabels: ['RetryableWriteError'] });
    await AFTER_LOST_REPLY[event](cluster);
    expect((await far.run(command)).value).toEqual({ _id: 1, n: 0 });
    expect(await countOf(far)).toBe(1);
  }),
);

test('the session remembers a write without a match, and a write without a number is not repeated', () =>
  play(async (cluster, { wire, during }) => {
    const { far } = await mongo(cluster);
    const command = {
      ...update({ $inc: { n: 10 } }, {}, { _id: 1, n: 1 }),
      ...(await farSession(far, during)),
    };
    expect((await far.run(command)).n).toBe(0);
    wire.losesReply = true;
    await expect(far.run(INCREMENT)).rejects.toMatchObject({ codeName: 'MaxTimeMSExpired' });
    expect([(await far.run(command)).n, await countOf(far)]).toEqual([0, 1]);
  }));

test('killOp and maxTimeMS end a write that waits for a lock on the other node', () =>
  play(async (cluster, { during }) => {
    const { near, far } = await mongo(cluster);
    const statement = transactionOf(near.run);
    await statement(INCREMENT);
    const { calls } = await during(async () => {
      await expect(far.run({ ...INCREMENT, maxTimeMS: 300 })).rejects.toMatchObject({ code: 50 });
      const killed = expect(far.run(INCREMENT)).rejects.toMatchObject({ codeName: 'Interrupted' });
      await cluster.sleep(200);
      const { inprog } = await near.run({ currentOp: 1, op: 'update', $db: 'admin' });
      expect(inprog).toHaveLength(1);
      await near.run({ killOp: 1, op: inprog[0].opid, $db: 'admin' });
      await killed;
    });
    expect(calls).toEqual(['forward', 'forward', 'forward']);
    await statement({ commitTransaction: 1, $db: 'admin' });
    await cluster.sleep(1_000);
    expect(await countOf(far)).toBe(1);
  }));

test('no write fails or repeats while its range moves and its leader resigns', () =>
  play(async (cluster) => {
    const { far } = await mongo(cluster);
    const { near } = nodesOf(cluster, 'm');
    let [count, isOver] = [0, false];
    const writing = (async () => {
      for (; !isOver; count++) await far.run(INCREMENT).then(() => cluster.sleep(1));
    })();
    for (const _ of [0, 1]) await AFTER_LOST_REPLY['a move'](cluster);
    const shard = cluster.running.get(near).node.shards.get(placement(cluster, 'm')[0]);
    const { term } = shard;
    shard.resign();
    await cluster.until(() => shard.term !== term);
    await cluster.sleep(1_000);
    isOver = true;
    await writing;
    expect(await countOf(far)).toBe(count);
  }));

test('beside a node of the previous release, the attempt travels', () => {
  const features = namesOfVersion(CLUSTER_VERSION - 1);
  const onStart = (cluster) => {
    const { peers, members } = cluster.running.get('A1').node;
    const record = { ...members.all()[0], address: 'B9:1', region: 'B', leads: [], coordinates: undefined };
    return peers.call(`${cluster.coordinator}:1`, 'heartbeat', { ...record, features });
  };
  return play(
    async (cluster, { during }) => {
      const { far } = await mongo(cluster);
      const { calls } = await during(() => far.run(INCREMENT));
      expect([clusterVersionOf(account(cluster)), calls]).toEqual([
        CLUSTER_VERSION - 1,
        ['replay', 'replay'],
      ]);
    },
    { features, onStart },
  );
});

test("CQL's writes of one partition take one small message, and keep the clock of their client's node", () =>
  play(async (cluster, { during }) => {
    const { apis } = cluster.running.get(cluster.leader('A')).node.shards.get(0).term.local;
    const rows = (text) => cqlRows({ runStatement: (one) => apis.runStatement('cassandra', one) }, text);
    await rows(CREATE_KEYSPACE);
    await rows('CREATE TABLE t (k int, c int, n int, l list<int>, filler text, PRIMARY KEY (k, c))');
    await rows(`INSERT INTO t (k, c, n, filler) VALUES (1, 1, 0, '${FILLER}')`);
    await cluster.sleep(5_000);
    const { near, far } = nodesOf(cluster, 't');
    const connection = await signIn(endpointOf(cluster, far, 'cassandra'), KEY);
    const run = async (text) => errorCodeOf(await connection.request(queryFrame(text)));
    const set = (assignment, k = 1) => `UPDATE ks.t SET ${assignment} WHERE k = ${k} AND c = 1`;
    const { machine } = cluster.running.get(near);
    const nowMs = machine.nowMs.bind(machine);
    vi.spyOn(machine, 'nowMs').mockImplementation(() => nowMs() + 3_000);
    for (const [text, code] of [
      [set('n = 1, l = l + [1]')],
      [`${set('n = 2')} IF n = 1`],
      [`BEGIN BATCH ${set('l = l + [2]')}; DELETE FROM ks.t WHERE k = 1 AND c = 2; APPLY BATCH`],
      [set('l[5] = 1'), 0x2200],
    ]) {
      const { result, calls, bytes } = await during(() => run(text));
      expect([result, calls, bytes < SMALL_BYTES], text).toEqual([code, ['forward'], true]);
    }
    const both = `BEGIN BATCH ${set('n = 3, l = l + [3]')}; ${set('n = 3', 2)}; APPLY BATCH`;
    expect((await during(() => run(both))).calls).not.toContain('forward');
    expect(await rows('SELECT n, l FROM t WHERE k = 1')).toEqual([[3, [1, 2, 3]]]);
  }));

test("Table's writes take one small message", () =>
  play(async (cluster, { during }) => {
    const clientOf = (name) => {
      const { node, machine } = cluster.running.get(name);
      const handle = async (request) => node.router.apis().handle('table', request);
      return tableClient({ handle, nowMs: () => machine.nowMs() }, KEY);
    };
    const key = { PartitionKey: 'p', RowKey: 'r' };
    const target = "/things(PartitionKey='p',RowKey='r')";
    await clientOf('A1').send('POST', '/Tables', { TableName: 'things' });
    const { send, batch, query } = clientOf(nodesOf(cluster, 'things').far);
    const etag = (await send('POST', '/things', { ...key, FILLER })).header('ETag');
    const once = async (write) => {
      const { result, calls, bytes } = await during(write);
      expect([calls, bytes < SMALL_BYTES]).toEqual([['forward'], true]);
      return result;
    };
    const merged = await once(() => send('MERGE', target, { n: 1 }, { 'if-match': etag }));
    expect([merged.status, merged.header('ETag')]).toEqual([204, (await send('GET', target)).header('ETag')]);
    expect((await once(() => send('MERGE', target, { n: 2 }, { 'if-match': etag }))).status).toBe(412);
    const insertion = ['POST', '/things', { ...key, RowKey: 's', inserted: 1 }];
    const both = changeset([['MERGE', target, { n: 3 }], insertion]);
    expect((await once(() => batch(both))).text).toContain('"inserted":1');
    expect((await once(() => batch(both))).text).toContain('1:The specified entity already exists');
    expect((await query('things')).map(({ n }) => n)).toEqual([3, undefined]);
    expect((await once(() => send('DELETE', target, '', { 'if-match': '*' }))).status).toBe(204);
  }));
