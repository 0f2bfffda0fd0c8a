import { afterEach, expect, test, vi } from 'vitest';
import { Partition, Transaction } from '../../../src/partition/index.ts';
import { hasSeed } from '../../../src/resource/index.ts';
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

test('finds writes that log no retry record', async () => {
  const { commitDrafts } = Partition.prototype;
  vi.spyOn(Partition.prototype, 'commitDrafts').mockImplementation(function (drafts, commitPoint) {
    return commitDrafts.call(this, drafts, commitPoint);
  });
  await expect(count(1)).rejects.toThrow('I4');
});

test('finds inserting upserts that are whole writes', async () => {
  const { write } = Transaction.prototype;
  vi.spyOn(Transaction.prototype, 'write').mockImplementation(function (key, intent) {
    return write.call(this, key, hasSeed(intent.edits) ? { ...intent, edits: undefined } : intent);
  });
  await expect(count(1)).rejects.toThrow('I3');
});
