// Cluster times of a collection that spans shards.
import { expect, test } from 'vitest';
import { eventsOf, ONE_REGION, play, WATCH } from './spanning-story.ts';

const numberOf = ({ $timestamp: { t, i } }) => (BigInt(t) << 32n) + BigInt(i);
const KEYS = [...Array(12).keys()];

test('across shards, writes have rising times, and a commit has the time of its earliest event', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ run, shardOfKey }) => {
    expect(new Set(KEYS.map(shardOfKey)).size).toBe(2);
    const { cursor } = await run({ aggregate: 's', ...WATCH });
    const timesOf = async (opened) =>
      (await eventsOf(run, opened, KEYS.length))
        .sort((a, b) => a.documentKey.k - b.documentKey.k)
        .map(({ clusterTime }) => numberOf(clusterTime));
    const replies = [];
    for (const k of KEYS)
      replies.push(numberOf((await run({ insert: 's', documents: [{ k }] })).operationTime));
    expect(await timesOf(cursor)).toEqual(replies);
    expect(replies.every((time, at) => at === 0 || time > replies[at - 1])).toBe(true);

    const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
    await run({ insert: 's', documents: KEYS.map((k) => ({ k })), ...session, startTransaction: true });
    const { operationTime } = await run({ commitTransaction: 1, ...session, $db: 'admin' });
    const times = await timesOf(cursor);
    expect(times.reduce((a, b) => (a < b ? a : b))).toBe(numberOf(operationTime));
    expect(numberOf(operationTime)).toBeGreaterThan(replies.at(-1));
    const resumed = await run({
      aggregate: 's',
      pipeline: [{ $changeStream: { startAtOperationTime: operationTime } }],
      cursor: { batchSize: 0 },
    });
    expect(await timesOf(resumed.cursor)).toEqual(times);
  }));
