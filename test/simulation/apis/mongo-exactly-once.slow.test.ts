import { afterEach, expect, test, vi } from 'vitest';
import { LocalWrites, Transaction } from '../../../src/partition/index.ts';
import { hasInitialValue } from '../../../src/resource/index.ts';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { seeds } from '../../kit/properties.ts';

afterEach(() => vi.restoreAllMocks());

/**
 * All regions count by upsert, in documents that are often new. Each client sends a command again before its
 * next one, as if the reply had been lost, and a crash may come in between.
 */
async function count(seed: number) {
  const last = {};
  let sent = 0;
  const documents = await runApiWorkload(seed, {
    api: 'mongo',
    merge: true,
    connect: (endpoint) => connectMongo(endpoint),
    setUp: ({ run }) =>
      run({ createIndexes: 'c', indexes: [{ key: { day: 1 }, name: 'day', unique: true, sparse: true }] }),
    step: async ({ run }, random, region) => {
      if (region in last) await run(last[region]);
      const txnNumber = ++sent;
      const q = { [random.pick(['_id', 'day'])]: txnNumber >> 4 };
      const u = { $inc: { n: 1, [`writes.w${txnNumber}`]: 1 }, $setOnInsert: { first: region } };
      const command = random.pick([
        { update: 'c', updates: [{ q, u, upsert: true }] },
        { findAndModify: 'c', query: q, update: u, upsert: true },
      ]);
      last[region] = { ...command, lsid: { id: region }, txnNumber };
      await run(last[region]);
    },
    read: ({ find }) => find('c', { sort: { _id: 1 } }),
  });
  const counted = documents.flatMap(({ writes }) => Object.entries(writes));
  const names = new Set(counted.map(([name]) => name));
  // A client's last command may have failed without a retry.
  const open = Object.values(last).map(({ txnNumber }) => txnNumber);
  const lost = Array.from({ length: sent }, (_, at) => at + 1).filter(
    (n) => !names.has(`w${n}`) && !open.includes(n),
  );
  expect(lost, 'I3 no increment is lost').toEqual([]);
  expect(
    documents.reduce((sum, { n }) => sum + n, 0),
    'I4 each write applies once',
  ).toBe(names.size);
}

test.each(seeds(12))('retried upserts count exactly once under cuts and crashes, seed %i', count);

/**
 * All regions count by upsert, and now and then delete a counter. An increment must stay unless a delete
 * returned one of the writes that the increment's own reply shows.
 */
async function countAndDelete(seed: number) {
  const [deleted, acknowledged] = [new Set(), new Map()];
  const uncertain = new Set();
  let sent = 0;
  const documents = await runApiWorkload(seed, {
    api: 'mongo',
    merge: true,
    connect: (endpoint) => connectMongo(endpoint),
    setUp: ({ run }) => run({ create: 'c' }),
    step: async ({ run }, random) => {
      const name = `w${++sent}`;
      const query = { _id: sent >> 4 };
      if (random.next() < 0.15) {
        const wasUncertain = uncertain.has(query._id);
        uncertain.add(query._id);
        const { value } = await run({ findAndModify: 'c', query, remove: true });
        for (const write of Object.keys(value?.writes ?? {})) deleted.add(write);
        if (!wasUncertain) uncertain.delete(query._id);
        return;
      }
      const update = { $inc: { n: 1, [`writes.${name}`]: 1 } };
      const { value } = await run({ findAndModify: 'c', query, update, upsert: true, new: true });
      acknowledged.set(name, value);
    },
    read: ({ find }) => find('c', { sort: { _id: 1 } }),
  });
  const kept = new Set(documents.flatMap(({ writes }) => Object.keys(writes)));
  const lost = [...acknowledged].filter(
    ([name, { _id, writes }]) =>
      !kept.has(name) && !uncertain.has(_id) && !Object.keys(writes).some((write) => deleted.has(write)),
  );
  expect(
    lost.map(([name]) => name),
    'I3 no increment is lost',
  ).toEqual([]);
  expect(
    [...kept].filter((name) => deleted.has(name)),
    'I9 nothing deleted reappears',
  ).toEqual([]);
  expect(
    documents.reduce((sum, { n }) => sum + n, 0),
    'I4 each write applies once',
  ).toBe(kept.size);
}

test.each(seeds(12))('a delete among upserts drops only what it saw, seed %i', countAndDelete);

test('finds upserts that merge by path, in lineages that a delete breaks up', async () => {
  const { write } = Transaction.prototype;
  vi.spyOn(Transaction.prototype, 'write').mockImplementation(function (key, intent) {
    const edits = intent.edits?.map(({ isDivisible, ...edit }) => edit);
    return write.call(this, key, edits ? { ...intent, edits, update: undefined } : intent);
  });
  const search = async () => {
    for (let seed = 1; seed <= 8; seed++) await countAndDelete(seed);
  };
  await expect(search()).rejects.toThrow('I3');
});

test('finds writes that log no retry record', async () => {
  const { commitDrafts } = LocalWrites.prototype;
  vi.spyOn(LocalWrites.prototype, 'commitDrafts').mockImplementation(function (drafts, commitPoint) {
    return commitDrafts.call(this, drafts, commitPoint);
  });
  await expect(count(1)).rejects.toThrow('I4');
});

test('finds inserting upserts that are whole writes', async () => {
  const { write } = Transaction.prototype;
  vi.spyOn(Transaction.prototype, 'write').mockImplementation(function (key, intent) {
    return write.call(
      this,
      key,
      hasInitialValue(intent.edits) ? { ...intent, edits: undefined, update: undefined } : intent,
    );
  });
  await expect(count(1)).rejects.toThrow('I3');
});
