import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { TransactionVersion } from '../../../../src/partition/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 60_000 });
const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n);
afterEach(() => vi.restoreAllMocks());
afterAll(() => regions.close());

test.each([
  ['unique', 1, (k) => k],
  ['oid', 2, (k) => ({ $oid: String(k).padStart(24, '0') })],
  ['plain', 3, (k) => `key ${k}`],
])('a search in a transaction does not visit all staged writes: %s', async (name, number, keyOf) => {
  await run({ createIndexes: name, indexes: [{ key: { k: 1 }, name: 'k', unique: name !== 'plain' }] });
  await run({ insert: name, documents: range(100).map((_id) => ({ _id, k: keyOf(_id), n: 0 })) });
  const lsid = { id: { $binary: { base64: Buffer.alloc(16, number).toString('base64'), subType: '04' } } };
  const session = { lsid, txnNumber: { $numberLong: '1' }, autocommit: false };
  const update = (k, u) => ({ q: { k: keyOf(k) }, u, upsert: true });
  const views = vi.spyOn(TransactionVersion.prototype, 'view');
  const updates = [...range(200, 50), ...range(200, 50)].map((k) => update(k, { $inc: { n: 1 } }));
  expect(await run({ update: name, updates, ...session, startTransaction: true })).toMatchObject({
    nModified: 250,
  });
  expect(views).toHaveBeenCalled();
  expect(views.mock.calls.length).toBeLessThan(3 * updates.length);

  await run({
    update: name,
    updates: [60, 160].map((k) => update(k, { $set: { k: keyOf(k + 1000) } })),
    ...session,
  });
  await run({ delete: name, deletes: [{ q: { k: keyOf(61) }, limit: 1 }], ...session });
  await run({ update: name, updates: [update(1, { $set: { k: keyOf(2000) } })] });
  await run({ delete: name, deletes: [{ q: { _id: 2 }, limit: 1 }] });
  const found = [];
  for (const k of [60, 160, 61, 2000, 1060, 1160, 1, 2])
    found.push(
      (await regions.until(client.find(name, { filter: { k: keyOf(k) }, ...session }))).map(({ n }) => n),
    );
  expect(found).toEqual([[], [], [], [], [2], [2], [0], [0]]);
  await run({ commitTransaction: 1, ...session, $db: 'admin' });
  expect(await run({ count: name, query: { n: 2 } })).toMatchObject({ n: 199 });
});

test('the upserts of a bulk load in a transaction share their searches, and see each other', async () => {
  await run({ createIndexes: 'load', indexes: [{ key: { k: 1 }, name: 'k' }] });
  const lsid = { id: { $binary: { base64: Buffer.alloc(16, 9).toString('base64'), subType: '04' } } };
  const session = { lsid, txnNumber: { $numberLong: '1' }, autocommit: false, startTransaction: true };
  const upsert = (k, u = { $inc: { n: 1 } }) => ({ q: { k }, u, upsert: true });
  const updates = [
    ...range(300).map((k) => upsert(k)),
    upsert({ $numberDouble: '299' }),
    upsert(-1, { $set: { k: 400 } }),
    upsert(400),
  ];
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  expect(await run({ update: 'load', updates, ...session })).toMatchObject({ n: 303, nModified: 2 });
  expect(scan.mock.calls.length).toBeLessThan(20);
});
