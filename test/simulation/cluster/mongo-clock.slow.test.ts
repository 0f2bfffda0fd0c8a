// Cluster times of a collection that spans shards.
import { expect, test } from 'vitest';
import { connectTo, transactionOf } from './mongo-story.ts';
import { eventsOf, ONE_REGION, play, WATCH } from './spanning-story.ts';

const numberOf = ({ $timestamp: { t, i } }) => (BigInt(t) << 32n) + BigInt(i);
const KEYS = [...Array(12).keys()];
const namesOf = (events) => events.map(({ ns, documentKey }) => `${ns.coll} ${documentKey._id}`);
const watch = async (run, aggregate, $changeStream = {}) =>
  (await run({ aggregate, pipeline: [{ $changeStream }], cursor: { batchSize: 0 } })).cursor;

/** A token starts with its event's cluster time. A stream that resumes from one gets exactly the rest. */
async function expectOrdered(run, aggregate, events, places: number[]) {
  const heads = events.map(({ _id }) => _id._data.slice(0, 30));
  expect(heads).toEqual([...new Set(heads)].sort());
  for (const at of places) {
    const resumed = await watch(run, aggregate, { resumeAfter: events[at]._id });
    const rest = events.slice(at + 1);
    expect(namesOf(await eventsOf(run, resumed, rest.length)), `after ${at}`).toEqual(namesOf(rest));
  }
}

test('across shards, writes have rising times, and a commit has the time of its earliest event', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ run, shardOfKey }) => {
    expect(new Set(KEYS.map(shardOfKey)).size).toBe(2);
    const { cursor } = await run({ aggregate: 's', ...WATCH });
    const timesOf = async (opened) =>
      (await eventsOf(run, opened, KEYS.length)).map(({ clusterTime }) => numberOf(clusterTime));
    const replies = [];
    for (const k of KEYS)
      replies.push(numberOf((await run({ insert: 's', documents: [{ k }] })).operationTime));
    expect(await timesOf(cursor)).toEqual(replies);
    expect(replies.every((time, at) => at === 0 || time > replies[at - 1])).toBe(true);

    const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
    await run({ insert: 's', documents: KEYS.map((k) => ({ k })), ...session, startTransaction: true });
    const { operationTime } = await run({ commitTransaction: 1, ...session, $db: 'admin' });
    const times = await timesOf(cursor);
    expect(times[0]).toBe(numberOf(operationTime));
    expect(numberOf(operationTime)).toBeGreaterThan(replies.at(-1));
    const resumed = await run({
      aggregate: 's',
      pipeline: [{ $changeStream: { startAtOperationTime: operationTime } }],
      cursor: { batchSize: 0 },
    });
    expect(await timesOf(resumed.cursor)).toEqual(times);
  }));

test.each([4, 12])('concurrent writes and transactions in %i ranges arrive in the order of time', (ranges) =>
  play(
    { ...ONE_REGION, shards: 3 },
    async ({ cluster, run }) => {
      await run({ create: 'plain' });
      const [own, all] = [await watch(run, 's'), await watch(run, 1)];
      const write = async (node: string, writer: number) => {
        const client = await connectTo(cluster, node);
        for (let round = 0; round < 10; round++) {
          const insert = (name, at) => {
            const _id = 1_000 * writer + 10 * round + at;
            return { insert: name, documents: [{ _id, k: _id }] };
          };
          await client.run(insert('s', 0));
          await client.run(insert('plain', 0));
          const statement = transactionOf(client.run);
          for (const at of [1, 2, 3]) await statement(insert('s', at));
          await statement({ commitTransaction: 1 });
        }
      };
      const [ofCollection, ofDatabase] = await Promise.all([
        eventsOf(run, own, 240),
        eventsOf(run, all, 300),
        ...['A1', 'A2', 'A1', 'A2', 'A1', 'A2'].map(write),
      ]);
      expect([ofCollection.length, ofDatabase.length]).toEqual([240, 300]);
      await expectOrdered(run, 's', ofCollection, [0, 37, 120, 201]);
      await expectOrdered(run, 1, ofDatabase, [0, 37, 120, 201]);
    },
    { ranges },
  ),
);

test('a backlog of one busy range and several quiet ones arrives in the order of time', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ cluster, run }) => {
    const cursor = await watch(run, 's');
    const ids = [];
    const insert = (keys) => run({ insert: 's', documents: keys.map((k) => ({ _id: ids.push(k) - 1, k })) });
    for (let round = 0; round < 10; round++) {
      await insert(Array(300).fill('busy'));
      for (const k of KEYS) await insert([k]);
      await cluster.sleep(10);
    }
    const events = await eventsOf(run, cursor, ids.length);
    expect(events.map(({ documentKey }) => documentKey._id)).toEqual([...ids.keys()]);
    await expectOrdered(run, 's', events, [305, 1_900, 2_500]);
  }));
