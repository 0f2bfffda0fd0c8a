import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('mongo', { merge: true });
const [a, b] = await regions.until(Promise.all(['A', 'B'].map((name) => connectMongo(endpoint(name)))));
const run = (command) => regions.until(a.run(command));
const find = (client, _id, more = {}) => regions.until(client.find('c', { filter: { _id }, ...more }));
const indexes = [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 5 }];
await run({ createIndexes: 'c', indexes, commitQuorum: 1 });
await run({ shardCollection: 'mongo.sharded', key: { k: 'hashed' } });
afterEach(async () => {
  vi.restoreAllMocks();
  regions.heal();
  await regions.run(5000);
  expect(regions.failures.splice(0)).toEqual([]);
});
afterAll(() => regions.close());

test.each([
  [100, { insert: 'c', documents: [{}], writeConcern: { w: 4 } }],
  [79, { insert: 'c', documents: [{}], writeConcern: { w: 'coasts' } }],
  [40415, { insert: 'c', documents: [{}], writeConcern: { x: 1 } }],
  [278, { createIndexes: 'c', indexes, commitQuorum: 4 }],
  [79, { createIndexes: 'c', indexes, commitQuorum: 'coasts' }],
  [9, { createIndexes: 'c', indexes, commitQuorum: -1 }],
  [115, { find: 'sharded', allowPartialResults: true }],
  [14, { find: 'c', allowDiskUse: 'yes' }],
  [323, { dbStats: 1, apiVersion: '1', apiStrict: true }],
  [323, { aggregate: 'c', pipeline: [{ $indexStats: {} }], cursor: {}, apiVersion: '1', apiStrict: true }],
])('code %i refuses %j', async (code, command) => {
  await expect(run(command)).rejects.toMatchObject({ code });
  expect((await run({ count: 'c' })).n).toBe(0);
});

test('a write concern waits for that many regions, also in a retry', async () => {
  const write = { insert: 'c', documents: [{ _id: 1 }, { _id: 2 }], lsid: { id: 1 }, txnNumber: 1 };
  const attempt = (w) => run({ ...write, writeConcern: { w, wtimeout: 3000 } });
  regions.isolate('C');
  expect(await attempt('majority')).not.toHaveProperty('writeConcernError');
  expect(await find(b, 2)).toEqual([{ _id: 2 }]);
  expect(await attempt(3)).toMatchObject({ n: 2, writeConcernError: { code: 64 } });
  regions.heal();
  await regions.run(5000);
  expect(await attempt(3)).not.toHaveProperty('writeConcernError');
});

test('a majority read shows no write that only its own region has', async () => {
  const readConcern = { level: 'majority' };
  await run({ insert: 'm', documents: [{ _id: 1 }, { _id: 2 }] });
  await regions.run(1000);
  const { cursor } = await run({ find: 'm', batchSize: 1, readConcern });
  regions.isolate('A');
  expect((await run({ find: 'm', readConcern })).cursor.firstBatch).toHaveLength(2);
  await run({ insert: 'm', documents: [{ _id: 3 }] });
  for (const read of [{ find: 'm' }, { distinct: 'm', key: '_id' }, { count: 'm', query: { _id: 3 } }])
    await expect(run({ ...read, readConcern, maxTimeMS: 500 })).rejects.toMatchObject({ code: 50 });
  await expect(run({ getMore: cursor.id, collection: 'm' })).rejects.toMatchObject({ code: 50 });
  regions.heal();
  expect((await run({ find: 'm', readConcern })).cursor.firstBatch).toHaveLength(3);
});

test('an isolated region meets no majority for an update or a commit, and keeps both', async () => {
  const writeConcern = { w: 'majority', wtimeout: 500 };
  const session = { lsid: { id: 2 }, txnNumber: 1, autocommit: false };
  regions.isolate('A');
  await run({ insert: 'c', documents: [{ _id: 3 }], ...session, startTransaction: true });
  for (const command of [
    { commitTransaction: 1, ...session },
    { update: 'c', updates: [{ q: { _id: 3 }, u: { n: 1 } }] },
  ])
    expect((await run({ ...command, writeConcern })).writeConcernError.code).toBe(64);
  expect(await find(a, 3)).toEqual([{ _id: 3, n: 1 }]);
});

test('maxStalenessSeconds gets no answer from an isolated secondary', async () => {
  const options = { $readPreference: { mode: 'nearest', maxStalenessSeconds: 90 } };
  await run({ insert: 'c', documents: [{ _id: 4 }] });
  for (const client of [b, a]) expect(await find(client, 4, options)).toEqual([{ _id: 4 }]);
  regions.isolate('B');
  await expect(find(b, 4, options)).rejects.toMatchObject({ code: 6 });
});

test('an isolated region does not expire a document that the primary renewed', async () => {
  const inSeconds = (seconds) => ({ $date: new Date(endpoint('A').nowMs() + 1000 * seconds) });
  await run({ insert: 'c', documents: [5, 6].map((_id) => ({ _id, at: inSeconds(0) })) });
  await regions.run(1000);
  regions.isolate('B');
  await run({ update: 'c', updates: [{ q: { _id: 5 }, u: { $set: { at: inSeconds(3600) } } }] });
  await regions.run(10_000);
  regions.heal();
  await regions.run(10_000);
  expect(await find(b, { $in: [5, 6] })).toMatchObject([{ _id: 5 }]);
});

test('a batch that cannot be retried reports where a failover stopped it', async () => {
  await run({ insert: 'c', documents: [{ _id: 7 }] });
  const items = regions.items('A');
  const transact = items.transact.bind(items);
  const refusal = new DatabaseError('WriteForbidden', 'stepped down');
  vi.spyOn(items, 'transact').mockRejectedValue(refusal).mockImplementationOnce(transact);
  vi.spyOn(items, 'modify').mockRejectedValue(refusal);
  const updates = Array(2).fill({ q: { _id: 7 }, u: { $inc: { n: 1 } } });
  const attempt = (txnNumber) => run({ update: 'c', updates, lsid: { id: 3 }, txnNumber });
  await expect(attempt(undefined)).rejects.toMatchObject({ index: 1, code: 10107 });
  await expect(attempt(2)).rejects.toMatchObject({ code: 10107, errorLabels: ['RetryableWriteError'] });
});

test('null is an _id like any other', async () => {
  const upsert = { update: 'c', updates: [{ q: { _id: null }, u: { $inc: { n: 1 } }, upsert: true }] };
  expect((await run(upsert)).upserted).toEqual([{ index: 0, _id: null }]);
  await run(upsert);
  expect(await find(a, null)).toEqual([{ _id: null, n: 2 }]);
  await expect(run({ insert: 'c', documents: [{ _id: null }] })).rejects.toMatchObject({ code: 11000 });
  expect((await run({ delete: 'c', deletes: [{ q: { _id: null }, limit: 0 }] })).n).toBe(1);
});

test('commitQuorum waits until that many regions have built the index', async () => {
  await run({ insert: 'built', documents: Array.from({ length: 50 }, (_, a) => ({ a })) });
  const create = (name, commitQuorum) =>
    run({ createIndexes: 'built', indexes: [{ key: { [name]: 1 }, name }], commitQuorum, maxTimeMS: 4000 });
  const percentIn = (name) =>
    endpoint(name).engine.resources.usage({ database: 'mongo', container: 'built' }).indexPercent;
  expect(await create('a', 'votingMembers')).toMatchObject({ commitQuorum: 'votingMembers' });
  expect(['A', 'B', 'C'].map(percentIn)).toEqual([100, 100, 100]);
  regions.isolate('C');
  await create('b', 'majority');
  expect(percentIn('B')).toBe(100);
  await expect(create('c', 3)).rejects.toMatchObject({ code: 50 });
  regions.heal();
  await regions.run(5000);
  const { resources } = endpoint('B').engine;
  vi.spyOn(resources, 'usage').mockReturnValue({ itemCount: 50, itemBytes: 0, indexPercent: 99 });
  await expect(create('c', 3)).rejects.toMatchObject({ code: 50 });
  await create('c', 2);
});
