import { expect, test } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { seeds } from '../../kit/properties.ts';

test.each(seeds(8))('MongoDB writes survive cuts and crashes and converge, seed %i', async (seed) => {
  const acknowledged = { updates: [], inserts: [], transfers: [] };
  let serial = 0;
  const update = (_id, u) => ({ update: 'c', updates: [{ q: { _id }, u }] });
  const steps = {
    updates: ({ run }, n) => run(update('shared', { $inc: { count: 1 }, $set: { [`f${n}`]: n } })),
    inserts: ({ run }, n) => run({ insert: 'c', documents: [{ _id: n, tags: ['inserted'] }] }),
    transfers: async ({ run }, n) => {
      const session = { lsid: { id: n }, txnNumber: 1, autocommit: false };
      await run({ ...update('from', { $inc: { balance: -2 } }), ...session, startTransaction: true });
      for (let half = 0; half < 2; half++)
        await run({ ...update('to', { $inc: { balance: 1 } }), ...session });
      await run({ commitTransaction: 1, ...session });
    },
    claims: ({ run }, n) =>
      run({ insert: 'c', documents: [{ _id: n, name: n >> 3 }] }).catch((error) => {
        if (error.code !== 11000) throw error;
      }),
  };
  const { all, tagged } = await runApiWorkload(seed, {
    api: 'mongo',
    connect: (endpoint) => connectMongo(endpoint),
    setUp: async ({ run }) => {
      await run({ insert: 'c', documents: [{ _id: 'shared' }, { _id: 'from', balance: 0 }, { _id: 'to' }] });
      const indexes = [
        { key: { tags: 1 }, name: 'tags' },
        { key: { name: 1 }, name: 'name', unique: true, sparse: true },
      ];
      await run({ createIndexes: 'c', indexes });
    },
    step: async (client, random) => {
      const [kind, n] = [random.pick(Object.keys(steps)), serial++];
      await steps[kind](client, n);
      acknowledged[kind]?.push(n);
    },
    read: async ({ find }) => ({
      // As text, because field order must converge too.
      all: JSON.stringify(await find('c', { sort: { _id: 1 } })),
      tagged: await find('c', { filter: { tags: 'inserted' }, sort: { _id: 1 } }),
    }),
  });
  const documents = JSON.parse(all);
  const [from, { _id, count, ...fields }, to] = documents.slice(-3);
  expect(Object.values(fields)).toEqual(expect.arrayContaining(acknowledged.updates));
  expect(count).toBe(Object.keys(fields).length);
  expect(tagged.map((document) => document._id)).toEqual(expect.arrayContaining(acknowledged.inserts));
  expect(from.balance + to.balance).toBe(0);
  expect(to.balance).toBeGreaterThanOrEqual(2 * acknowledged.transfers.length);
  const names = documents.flatMap(({ name }) => name ?? []);
  expect(names).toEqual([...new Set(names)]);
});
