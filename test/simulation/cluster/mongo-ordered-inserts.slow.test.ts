// An ordered insert into a sharded collection commits many documents at once, and keeps their order.
import { afterEach, expect, test, vi } from 'vitest';
import { NodeShards } from '../../../src/cluster/index.ts';
import { messageOf, replyOf } from '../../kit/mongo-client.ts';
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
/** The count, and the first write error. */
const brief = async (connection, command) => {
  const { n, code, writeErrors: [error] = [] } = replyOf(await connection.request(messageOf(command)));
  return { n, code: error?.code ?? code, index: error?.index };
};

afterEach(() => vi.restoreAllMocks());

/** Lets `hook` run before each commit of reserved documents, or answer in its place. */
function beforeCommits(hook) {
  const { send } = NodeShards.prototype;
  return vi.spyOn(NodeShards.prototype, 'send').mockImplementation(async function (region, call) {
    const outcome = call.request.reservation === 'use' ? await hook(call) : undefined;
    return outcome ?? send.call(this, region, call);
  });
}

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
      // Two windows, each with one append to each of four ranges.
      expect(batches().filter((one) => !known.has(one)).length).toBeLessThanOrEqual(12);
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(1_000);
      expect(await idsIn(find)).toEqual(range(0, 1_000));
      const events = await eventsOf(run, cursor, 1_000);
      expect([events.length, events.filter((one) => one.txnNumber || one.lsid)]).toEqual([1_000, []]);
    }),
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
      for (const index of [0, 1, 17, 515]) {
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
])('writers wait for a checked batch, with %s before its commit', (_, change) =>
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
    beforeCommits(() => (racing ??= race()));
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

test('a shard without throughput stops the batch at its first document', () =>
  play(THREE, async ({ cluster, connection, run, find, shardOfKey }) => {
    await cluster.running
      .get('A1')
      .node.directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: true });
    await cluster.sleep(1_000);
    const k = range(0, 20).find((one) => shardOfKey(one) !== shardOfKey(100));
    const text = 'x'.repeat(900_000);
    for (let code: unknown; code === undefined; )
      ({ code } = await outcomeOf(run({ insert: 's', documents: range(0, 8).map(() => ({ k, text })) })));
    const { n, code, index } = await brief(connection, insert(range(100, 200)));
    expect([code, index, shardOfKey(100 + n)]).toEqual([16500, n, shardOfKey(k)]);
    await cluster.running
      .get('A1')
      .node.directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: false });
    await cluster.sleep(1_000);
    const stored = await find('s', { filter: { u: 0 }, sort: { _id: 1 } });
    expect(stored.map(({ _id }) => _id)).toEqual(range(100, 100 + n));
  }));

test('a retry fills the gaps of a lost commit once, after a split, a move and the loss of its session', () =>
  play(THREE, async ({ cluster, connection, run, find, shardOfKey, manage, move }) => {
    const session = { lsid: { id: 'batch' }, txnNumber: 1 };
    // The server chooses each `_id`.
    const command = { insert: 's', documents: range(0, 600).map((k) => ({ k })), ...session };
    const lost = shardOfKey(0);
    const spy = beforeCommits(({ shard }) => (shard === lost ? 'unknown' : undefined));
    await expect(run(command)).rejects.toMatchObject({ errorLabels: ['RetryableWriteError'] });
    // Without a retry, the reply tells of the gaps.
    const { n, code, index } = await brief(connection, { ...insert(range(0, 30)) });
    expect([code, index, n]).toEqual([96, 0, (await find('s', { filter: { u: 0 } })).length]);
    spy.mockRestore();
    await run({ delete: 's', deletes: [{ q: { u: 0 }, limit: 0 }] });
    for (const id of '012') await manage('/split', { range: id });
    for (const place of [0, 3, 5]) await move(place);
    for (let attempt = 0; attempt < 2; attempt++) {
      await run({ killAllSessions: [], $db: 'admin' });
      await cluster.sleep(100);
      expect(await run(command)).toMatchObject({ n: 600 });
      expect((await find('s', { sort: { k: 1 } })).map(({ k }) => k)).toEqual(range(0, 600));
    }
  }));
