// A load balancer may give each of a MongoDB client's connections to another node.
import { expect, test } from 'vitest';
import { PERFECT_LINK } from '../environment/simulated-network.ts';
import { connectTo, nextBatchOf, transactionOf } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const NODES = ['A1', 'A2', 'A3'];
const SESSIONS = Array.from({ length: 12 }, (_, id) => ({ lsid: { id } }));
const DOCUMENTS = Array.from({ length: 6 }, (_, _id) => ({ _id, n: 0 }));
const IN_ADMIN = { $db: 'admin' };

/** `run` sends each command to the next node. */
function play(story, plan = {}) {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 3, regions: ['A'], nodes: NODES, ...plan });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled() && NODES.every((name) => isLeader(cluster, name)));
    await cluster.sleep(2_000);
    const clients = new Map();
    for (const name of cluster.nodes) clients.set(name, await connectTo(cluster, name));
    let turn = 0;
    const run = (command) => [...clients.values()][turn++ % clients.size].run(command);
    await run({ insert: 'c', documents: DOCUMENTS });
    await story({ cluster, clients, run });
  });
}

const isLeader = (cluster, name) => [0, 1, 2].some((shard) => cluster.leader('A', shard) === name);
/** The part of a cursor's id that names its node. */
const tagOf = ({ id }) => Math.floor(Number(id.$numberLong ?? id) / 2 ** 36);
const openCursors = async (run) => {
  const cursors = [];
  for (const session of SESSIONS) cursors.push((await run({ find: 'c', batchSize: 1, ...session })).cursor);
  return cursors;
};
const openCount = async (run) => (await run({ serverStatus: 1, ...IN_ADMIN })).metrics.cursor.open.total;

test('sessions spread over the nodes, and their cursors work and end through any node', () =>
  play(async ({ run }) => {
    const cursors = await openCursors(run);
    expect(new Set(cursors.map(tagOf)).size).toBe(3);
    // The node of a session is the same from every connection.
    await run({ ping: 1 });
    expect((await openCursors(run)).map(tagOf)).toEqual(cursors.map(tagOf));
    const { cursor: sessionless } = await run({ find: 'c', batchSize: 1 });
    for (const cursor of [...cursors, sessionless])
      for (const _id of [1, 2, 3])
        expect((await run(nextBatchOf(cursor, { batchSize: 1 }))).cursor.nextBatch).toEqual([{ _id, n: 0 }]);
    expect(await openCount(run)).toBe(25);
    const ids = cursors.map((cursor) => nextBatchOf(cursor).getMore);
    const killed = await run({ killCursors: 'c', cursors: [...ids, { $numberLong: '7' }] });
    expect([killed.cursorsKilled.length, killed.cursorsNotFound]).toEqual([12, [7]]);
    expect(await openCount(run)).toBe(13);
    for (const cursor of cursors) await expect(run(nextBatchOf(cursor))).rejects.toMatchObject({ code: 43 });
  }));

test('transactions and snapshot sessions span connections, and endSessions finds them', () =>
  play(async ({ run }) => {
    const add = { update: 'c', updates: [{ q: { _id: 0 }, u: { $inc: { n: 1 } } }] };
    const read = { find: 'c', filter: { _id: 0 } };
    const { atClusterTime } = (await run({ ...read, readConcern: { level: 'snapshot' } })).cursor;
    for (const [at, session] of SESSIONS.entries()) {
      const statement = transactionOf(run, session);
      await statement(add);
      const { cursor } = await statement({ find: 'c', batchSize: 0 });
      expect((await statement(nextBatchOf(cursor))).cursor.nextBatch[0]).toEqual({ _id: 0, n: at + 1 });
      await statement({ commitTransaction: 1 });
      const earlier = await run({ ...read, ...session, readConcern: { level: 'snapshot', atClusterTime } });
      expect(earlier.cursor.firstBatch).toEqual([{ _id: 0, n: 0 }]);
    }
    const endings = [{ endSessions: SESSIONS.map(({ lsid }) => lsid) }, { killAllSessions: [] }];
    for (const [at, ending] of endings.entries()) {
      const open = SESSIONS.map((session) => transactionOf(run, session, 2 + at));
      for (const statement of open) await statement(read);
      await run({ ...ending, ...IN_ADMIN });
      for (const statement of open) await expect(statement(read)).rejects.toMatchObject({ code: 251 });
    }
  }));

test('the diagnostics cover all nodes, and killOp ends a command on any', () =>
  play(async ({ cluster, clients, run }) => {
    await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
    const queries = async () => (await run({ serverStatus: 1, ...IN_ADMIN })).opcounters.query;
    const uses = async () =>
      (await run({ aggregate: 'c', pipeline: [{ $indexStats: {} }], cursor: {} })).cursor.firstBatch[1]
        .accesses.ops;
    const before = await queries();
    for (const session of SESSIONS) await run({ find: 'c', filter: { n: 1 }, ...session });
    expect([(await queries()) - before, await uses()]).toEqual([12, 12]);
    expect((await run({ top: 1, ...IN_ADMIN })).totals['mongo.c'].queries.count).toBe(12);
    await run({ dropIndexes: 'c', index: 'n' });
    await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
    expect(await uses()).toBe(0);
    const waiter = await connectTo(cluster, 'A1');
    for (const session of SESSIONS) {
      const opening = { aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {}, ...session };
      const { cursor } = await run(opening);
      const waiting = waiter.run(nextBatchOf(cursor, { maxTimeMS: 20_000 })).catch(({ code }) => code);
      await cluster.sleep(100);
      const { inprog } = await run({ currentOp: 1, op: 'getmore', ...IN_ADMIN });
      expect(inprog).toHaveLength(1);
      await run({ killOp: 1, op: inprog[0].opid, ...IN_ADMIN });
      expect(await waiting).toBe(11601);
      await clients.get('A2').run({ count: 'c', ...session });
      expect(await clients.get('A2').run({ getLastRequestStatistics: 1, ...session })).toMatchObject({
        CommandName: 'count',
      });
    }
  }));

test('every node knows a collection once a client has its reply', () =>
  play(async ({ cluster, clients }) => {
    const others = NODES.filter((name) => name !== cluster.coordinator);
    // This node hears of every change of the account late.
    cluster.network.setLink(cluster.coordinator, others[1], { ...PERFECT_LINK, delayMs: 300 });
    const [writer, reader] = others.map((name) => clients.get(name));
    for (const name of ['x', 'y', 'z']) {
      await writer.run({ insert: name, documents: [{ _id: 1 }] });
      expect(await reader.find(name)).toEqual([{ _id: 1 }]);
    }
  }));

test('a client that has not signed in reaches no other node, and a read-only key stays one', () =>
  play(async ({ cluster, clients }) => {
    const { node } = cluster.running.get('A1');
    const reader = await connectTo(cluster, 'A1', node.access.keys().primaryReadOnly);
    await clients.get('A1').run({ logout: 1 });
    for (const session of SESSIONS) {
      await expect(clients.get('A1').run({ find: 'c', ...session })).rejects.toMatchObject({ code: 13 });
      expect(await reader.find('c', session)).toHaveLength(6);
      await expect(reader.run({ insert: 'c', documents: [{}], ...session })).rejects.toMatchObject({
        code: 13,
      });
    }
  }));

test('the death of a node ends only its own cursors and transactions', () =>
  play(async ({ cluster, clients, run }) => {
    const cursors = await openCursors(run);
    const { shards } = Object.values(cluster.running.get('A1').node.account.containers).at(-1);
    const victim = NODES.find((name) => name !== cluster.leader('A', shards[0]));
    const { cursor: own } = await clients.get(victim).run({ find: 'c', batchSize: 1 });
    const readers = SESSIONS.map((session) => transactionOf(run, session));
    for (const statement of readers) await statement({ find: 'c' });
    cluster.crash(victim);
    clients.delete(victim);
    await cluster.sleep(6_000);
    const codeOf = (reply) => reply.then(({ ok }) => ok).catch(({ code }) => code);
    for (const [at, cursor] of cursors.entries()) {
      const isLost = tagOf(cursor) === tagOf(own);
      expect(await codeOf(run(nextBatchOf(cursor)))).toBe(isLost ? 43 : 1);
      expect(await codeOf(readers[at]({ find: 'c' }))).toBe(isLost ? 251 : 1);
    }
  }));

test('the pages of a statement continue on any node', () =>
  play(async ({ cluster, run }) => {
    await run({ insert: 'many', documents: Array.from({ length: 320 }, (_, _id) => ({ _id })) });
    let [count, continuation] = [0, undefined];
    for (const name of [...NODES, 'A1']) {
      const { apis } = [...cluster.running.get(name).node.shards.values()].find((one) => one.leased).leased;
      const page = await apis.runStatement('mongo', {
        database: 'mongo',
        container: 'many',
        text: '',
        continuation,
      });
      count += page.rows.length;
      continuation = page.continuation;
    }
    expect([count, continuation]).toEqual([320, undefined]);
  }));

test('the profiler records the commands of all nodes, and any node reads or drops them', () =>
  play(async ({ cluster, run }) => {
    await run({ profile: 1, filter: { ns: 'mongo.c' } });
    for (const { _id } of DOCUMENTS) {
      await run({ find: 'c', comment: _id });
      await cluster.sleep(100);
    }
    await run({ profile: 0 });
    const comments = async () =>
      (await run({ find: 'system.profile' })).cursor.firstBatch.map(({ command }) => command.comment);
    for (const _ of NODES) expect(await comments()).toEqual([0, 1, 2, 3, 4, 5]);
    await run({ drop: 'system.profile' });
    expect(await comments()).toEqual([]);
  }));

test.each([
  ['connected', []],
  ['cut off', ['C1']],
])('a write is refused only when all nodes know of the new read role, with a third region %s', (_, cutOff) =>
  play(
    async ({ cluster }) => {
      const others = NODES.filter((name) => name !== cluster.coordinator);
      cluster.network.setLink(cluster.coordinator, others[1], { ...PERFECT_LINK, delayMs: 300 });
      const writable = () => NODES.filter((name) => !cluster.running.get(name).node.writesElsewhere);
      const refusals = SESSIONS.map(async (session, at) => {
        const client = await connectTo(cluster, others[at % 2]);
        for (let txnNumber = 1; ; txnNumber++) {
          const insert = { insert: 'c', documents: [{ _id: `${at} ${txnNumber}` }], ...session, txnNumber };
          const error = await client.run(insert).then(
            () => undefined,
            (reason) => reason,
          );
          // A driver retries once, through a balancer that asks any node whether its region takes writes.
          if (error !== undefined) return [error.code, writable()];
        }
      });
      await cluster.sleep(2_000);
      cluster.isolate(cutOff);
      const { status } = await cluster.manage('B1', 'POST', '/regions/role', { region: 'A', role: 'read' });
      expect(status).toBe(200);
      expect(await Promise.all(refusals)).toEqual(SESSIONS.map(() => [91, []]));
    },
    { regions: ['A', 'B', 'C'], nodes: [...NODES, 'B1', 'C1'] },
  ),
);
