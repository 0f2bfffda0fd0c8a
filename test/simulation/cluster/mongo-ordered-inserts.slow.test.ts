// An ordered insert into a sharded collection commits many documents at once, and keeps their order.
import { describe, expect, test } from 'vitest';
import { messageOf, replyOf } from '../../kit/mongo-client.ts';
import { intercept, NEVER } from './cross-shard-story.ts';
import { connectTo, transactionOf } from './mongo-story.ts';
import { eventsOf, ONE_REGION, outcomeOf, play, WATCH } from './spanning-story.ts';

const THREE = { ...ONE_REGION, shards: 3 };
const UNIQUE = { createIndexes: 's', indexes: [{ key: { k: 1, u: 1 }, name: 'u', unique: true }] };
const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);
const insert = (ids, more = {}) => ({
  insert: 's',
  documents: ids.map((_id) => ({ _id, k: _id, u: 0 })),
  ...more,
});
const idsIn = async (find) => (await find('s', { sort: { _id: 1 } })).map(({ _id }) => _id);
/** A retryable insert for which the server chooses each `_id`, so that no duplicate key stops a repeat. */
const UNNAMED = {
  insert: 's',
  documents: range(0, 600).map((k) => ({ k })),
  lsid: { id: 'batch' },
  txnNumber: 1,
};
const keysIn = async (find) => (await find('s', { sort: { k: 1 } })).map(({ k }) => k);
/** The count, and the first write error. */
const brief = async (connection, command) => {
  const { n, code, writeErrors: [error] = [] } = replyOf(await connection.request(messageOf(command)));
  return { n, code: error?.code ?? code, index: error?.index };
};

test.each([1, 3])(
  'with %i shards, 1,000 documents take a few syncs, and no event names a transaction',
  (shards) =>
    play({ ...ONE_REGION, shards }, async ({ cluster, run, find }) => {
      const { cursor } = await run({ aggregate: 's', ...WATCH });
      const batches = () => [...cluster.logs.A.streams.values()].flatMap((one) => one.batches);
      const known = new Set(batches());
      const command = insert(range(0, 1_000), { lsid: { id: 'batch' }, txnNumber: 1 });
      const startMs = cluster.runtime.elapsedMs;
      expect(await run(command)).toMatchObject({ n: 1_000 });
      // Two windows, each with a prepare and a commit entry in each of four ranges.
      expect(batches().filter((one) => !known.has(one)).length).toBeLessThanOrEqual(20);
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(1_000);
      expect(await idsIn(find)).toEqual(range(0, 1_000));
      const events = await eventsOf(run, cursor, 1_000);
      expect([events.length, events.filter((one) => one.txnNumber || one.lsid)]).toEqual([1_000, []]);
    }),
);

test.each([1, 3])('at BoundedStaleness with %i shards, each statement has its own log entry', (shards) =>
  play(
    { ...ONE_REGION, shards },
    async ({ cluster, run }) => {
      const batches = () => [...cluster.logs.A.streams.values()].flatMap((one) => one.batches);
      const filters = range(0, 20).map((_id) => ({ _id, k: _id }));
      const commands = [
        insert(range(0, 20)),
        { update: 's', updates: filters.map((q) => ({ q, u: { $inc: { u: 1 } } })) },
        { delete: 's', deletes: filters.map((q) => ({ q, limit: 1 })) },
      ];
      for (const ordered of [true, false])
        for (const command of commands) {
          const known = new Set(batches());
          expect(await run({ ...command, ordered })).toMatchObject({ n: 20 });
          const added = batches().filter((one) => !known.has(one));
          expect(added.reduce((sum, { firstLsn, lastLsn }) => sum + lastLsn - firstLsn + 1, 0)).toBe(20);
        }
    },
    { level: 'BoundedStaleness' },
  ),
);

test.each([1, 3])('with %i shards, the batch stops at its first failing document', (shards) =>
  play({ ...ONE_REGION, shards }, async ({ cluster, connection, run, find }) => {
    await run(UNIQUE);
    await run({ collMod: 's', validator: { u: { $gte: 0 } } });
    const failures = [
      [11000, { _id: -1, k: -1 }],
      [11000, { _id: 'other', k: -1, u: 0 }],
      [121, { _id: 'invalid', k: 0, u: -1 }],
      [61, { _id: 'no key', u: 0 }],
    ];
    let txnNumber = 0;
    for (const [code, failing] of failures)
      for (const index of failing._id === 'other' ? [0, 1, 17, 515] : [0, 1, 17]) {
        await run({ delete: 's', deletes: [{ q: {}, limit: 0 }] });
        const command = insert(
          range(-1, index + 20),
          index % 2 && { lsid: { id: 'batch' }, txnNumber: ++txnNumber },
        );
        // The first document is in the way of the failing one: from this batch, or from an earlier one.
        if (index !== 17) await run({ insert: 's', documents: command.documents.splice(0, 1) });
        command.documents.splice(index, 0, { u: 0, ...failing });
        command.documents.splice(index + 5, 0, { _id: -1, k: -1, u: 0 });
        expect(await brief(connection, command)).toEqual({ n: index, code, index });
        const end = index === 17 ? 16 : index;
        expect(await idsIn(find)).toEqual(range(-1, end));
        // Nothing stays reserved.
        const startMs = cluster.runtime.elapsedMs;
        await run(insert(range(end, end + 20)));
        expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(400);
      }
  }),
);

test.each([
  ['nothing', async () => undefined],
  ['a move', ({ move }) => move(0).then(() => move(1))],
  ['a split', ({ manage }) => manage('/split', { range: '0' })],
])('writers wait for a prepared batch, with %s before its commit', (_, change) =>
  play(THREE, async (story) => {
    const { cluster, run, find } = story;
    await run(UNIQUE);
    const racers = [];
    const race = async () => {
      await change(story);
      for (const k of range(0, 12)) {
        const { run: other } = await connectTo(cluster, 'A2');
        racers.push(outcomeOf(other({ insert: 's', documents: [{ _id: k % 2 ? k : 'same u', k, u: 0 }] })));
      }
      const statement = transactionOf((await connectTo(cluster, 'A2')).run);
      expect(await outcomeOf(statement(insert([20])))).toMatchObject({ code: 112 });
      await (await connectTo(cluster, 'A2')).run({ insert: 's', documents: [{ _id: 40, k: 0, u: 1 }] });
    };
    let racing: Promise<void> | undefined;
    intercept(({ name }, send) => {
      if (name === 'parts') return Promise.resolve('unreached');
      if (name !== 'finishTransaction') return send();
      racing ??= race();
      return racing.then(send);
    });
    expect(await run(insert(range(0, 40), { lsid: { id: 'batch' }, txnNumber: 1 }))).toMatchObject({ n: 40 });
    expect((await Promise.all(racers)).map(({ code }) => code)).toEqual(Array(12).fill(11000));
    expect(await idsIn(find)).toEqual(range(0, 41));
  }),
);

test('of batches that race for the same documents, each inserts a prefix and none waits for long', () =>
  play(THREE, async ({ cluster, run, find }) => {
    const clients = await Promise.all(['A1', 'A2', 'A1'].map((name) => connectTo(cluster, name)));
    for (let round = 0; round < 10; round++) {
      const batches = clients.map((_, at) =>
        cluster.random.shuffled([...range(0, 4), ...range(100 * at + 100, 100 * at + 130)]),
      );
      const startMs = cluster.runtime.elapsedMs;
      const replies = await Promise.all(clients.map((one, at) => brief(one.connection, insert(batches[at]))));
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(3_000);
      const stored = await idsIn(find);
      expect(stored).toEqual(replies.flatMap(({ n }, at) => batches[at].slice(0, n)).sort((a, b) => a - b));
      for (const [at, { n, code, index }] of replies.entries())
        if (n < 34) expect([code, index, stored.includes(batches[at][n])]).toEqual([11000, n, true]);
      await run({ delete: 's', deletes: [{ q: {}, limit: 0 }] });
    }
  }));

test('a batch that has begun waits for a shard without throughput', () =>
  play(THREE, async ({ cluster, connection, run, find, shardOfKey }) => {
    await cluster.running
      .get('A1')
      .node.directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: true });
    await cluster.sleep(1_000);
    const k = range(0, 20).find((one) => shardOfKey(one) !== shardOfKey(100));
    const text = 'x'.repeat(900_000);
    for (let code: unknown; code === undefined;)
      ({ code } = await outcomeOf(run({ insert: 's', documents: range(0, 8).map(() => ({ k, text })) })));
    expect(await brief(connection, insert(range(100, 200)))).toEqual({ n: 100 });
    await cluster.running
      .get('A1')
      .node.directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: false });
    await cluster.sleep(1_000);
    const stored = await find('s', { filter: { u: 0 }, sort: { _id: 1 } });
    expect(stored.map(({ _id }) => _id)).toEqual(range(100, 200));
  }));

const STEPS = [
  ['after one prepare', 'prepareTransaction', 0],
  ['after both prepares', 'finishTransaction', 512],
];

describe.each(['A1', 'A2'])('a kill of %s, where A1 coordinates', (victim) => {
  test.each(STEPS)('%s leaves a prefix, which a retry completes', (_, step, count) =>
    play({ ...ONE_REGION, shards: 2 }, async ({ cluster, run }) => {
      const cure = intercept(({ name, shard }, send) => (name === step && shard === 1 ? NEVER : send()));
      void run(UNNAMED).catch(() => undefined);
      await cluster.sleep(500);
      cluster.crash(victim);
      cure();
      await cluster.until(() => [0, 1].every((shard) => cluster.leader('A', shard)));
      await cluster.sleep(5_000);
      const { run: again, find } = await connectTo(cluster, victim === 'A1' ? 'A2' : 'A1');
      expect(await keysIn(find)).toEqual(range(0, count));
      await cluster.until(async () => (await outcomeOf(again(UNNAMED))).n === 600);
      expect(await keysIn(find)).toEqual(range(0, 600));
    }),
  );
});

test('a retry waits for a prepared window, and finds it after a split and a move', () =>
  play(THREE, async ({ cluster, run, find, manage, move }) => {
    const cure = intercept(({ name }, send) => {
      if (name === 'parts') return Promise.resolve('unreached');
      return name === 'finishTransaction' ? Promise.resolve('unknown') : send();
    });
    await expect(run(UNNAMED)).rejects.toMatchObject({ errorLabels: ['RetryableWriteError'] });
    const retrying = run(UNNAMED);
    await cluster.sleep(500);
    cure();
    expect(await retrying).toMatchObject({ n: 600 });
    expect(await keysIn(find)).toEqual(range(0, 600));
    for (const id of '012') await manage('/split', { range: id });
    for (const place of [0, 3, 5]) await move(place);
    await run({ killAllSessions: [], $db: 'admin' });
    await cluster.sleep(100);
    expect(await run(UNNAMED)).toMatchObject({ n: 600 });
    expect(await keysIn(find)).toEqual(range(0, 600));
  }));

test('two write regions that insert one document at once both go on past it', () =>
  play({ regions: ['A', 'B'], nodes: ['A1', 'B1'], shards: 2 }, async ({ cluster, run, find }) => {
    const other = await connectTo(cluster, 'B1');
    await cluster.sleep(2_000);
    const heal = cluster.cut(['A1'], ['B1']);
    const replies = await Promise.all([run(insert(range(0, 20))), other.run(insert(range(19, 40)))]);
    expect(replies).toMatchObject([{ n: 20 }, { n: 21 }]);
    heal();
    await cluster.sleep(10_000);
    for (const one of [find, other.find]) expect(await idsIn(one)).toEqual(range(0, 40));
  }));
