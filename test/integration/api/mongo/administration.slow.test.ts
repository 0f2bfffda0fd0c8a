/** Commands of GUIs, backup scripts and migration tools. The expected values are answers of MongoDB 7.0. */
import { expect, test, vi } from 'vitest';
import { Catalog } from '../../../../src/api/mongo/catalog/catalog.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, run, rows, aggregate } = await openMongoRegions({ regions: ['A'] });
const admin = (command) => run({ ...command, $db: 'admin' });
const fails = (running, code) => expect(running).rejects.toMatchObject({ code });

test('dbHash gives the hashes that MongoDB gives for the same documents', async () => {
  await run({
    insert: 'c',
    documents: [{ _id: 'z', a: [1.5, { b: null }] }, { _id: 2 }, { _id: 1, s: 'é' }],
  });
  await run({ create: 'b', capped: true, size: 4096 });
  await run({ create: 'v', viewOn: 'c' });
  const { collections, capped, md5 } = await run({ dbHash: 1 });
  expect({ collections, capped, md5 }).toEqual({
    collections: { b: 'd41d8cd98f00b204e9800998ecf8427e', c: 'cae6bf1c9642c78059eeb47b91824e0f' },
    capped: ['b'],
    md5: 'ac88299a901b515537369e55693eea9b',
  });
  expect(Object.keys((await run({ dbHash: 1, collections: ['c'] })).collections)).toEqual(['c']);
});

test('maintenance that the server does not need succeeds, and a lock is refused', async () => {
  await run({ create: 'c' });
  expect(await run({ compact: 'c' })).toMatchObject({ bytesFreed: 0 });
  await fails(run({ compact: 'missing' }), 26);
  for (const name of ['fsync', 'logRotate', 'lockInfo']) {
    expect(await admin({ [name]: 1 })).toMatchObject({ ok: 1 });
    await fails(run({ [name]: 1 }), 13);
  }
  expect(await run({ invalidateUserCache: 1 })).toMatchObject({ ok: 1 });
  await fails(admin({ fsync: 1, lock: true }), 115);
  await fails(admin({ fsyncUnlock: 1 }), 20);
  await fails(admin({ logRotate: {} }), 14);
});

test('the parameters show the fixed settings', async () => {
  expect(
    await admin({ getParameter: { showDetails: true }, transactionLifetimeLimitSeconds: 1 }),
  ).toMatchObject({
    transactionLifetimeLimitSeconds: { value: 60 },
  });
  expect((await admin({ getClusterParameter: 'changeStreamOptions' })).clusterParameters).toMatchObject([
    { preAndPostImages: { expireAfterSeconds: 'off' } },
  ]);
  await fails(admin({ getClusterParameter: 'other' }), 4);
  await fails(admin({ getClusterParameter: 1 }), 14);
});

test('$listLocalSessions lists a session until it ends or expires', async () => {
  const [first, second] = [1, 2].map((byte) => ({
    id: { $binary: { base64: Buffer.alloc(16, byte).toString('base64'), subType: '04' } },
  }));
  const listed = (options = {}) => aggregate(1, [{ $listLocalSessions: options }]);
  for (const lsid of [first, second]) await run({ ping: 1, lsid });
  expect(await listed()).toHaveLength(2);
  expect(await listed({ users: [{ user: 'nobody', db: 'admin' }] })).toEqual([]);
  await admin({ killSessions: [first, null] });
  expect(await listed({ allUsers: true })).toHaveLength(1);
  await regions.run(31 * 60_000);
  expect(await listed()).toEqual([]);
});

test('listCollections looks up a named collection, and with nameOnly filters by name and type', async () => {
  for (const name of ['a/b', 'c']) await run({ create: name });
  const names = async (filter, nameOnly = false) =>
    (await rows({ listCollections: 1, filter, nameOnly })).map(({ name }) => name);
  expect(await names({ 'info.readOnly': false })).toEqual(['a/b', 'c']);
  expect(await names({ 'info.readOnly': false }, true)).toEqual([]);
  const listAll = vi.spyOn(Catalog.prototype, 'listAll');
  expect(await names({ name: 'a/b' })).toEqual(['a/b']);
  for (const filter of [{ name: 'a$2Fb' }, { name: '' }, { name: 'c', type: 'view' }])
    expect(await names(filter)).toEqual([]);
  expect(listAll).not.toHaveBeenCalledWith('mongo');
  await run({ collMod: 'c', validator: { n: 1 } });
  expect(await names({ name: 'c', 'options.validator.n': 1 })).toEqual(['c']);
  expect(await rows({ listIndexes: 'c', includeIndexBuildInfo: true })).toMatchObject([
    { spec: { name: '_id_' } },
  ]);
  expect(await run({ dropDatabase: 1 })).not.toHaveProperty('dropped');
});

test('a time series rounds a decimal option half to even, and reports its buckets', async () => {
  const seconds = { bucketMaxSpanSeconds: { $numberDecimal: '3.5' }, bucketRoundingSeconds: 4 };
  await run({ create: 'c', timeseries: { timeField: 't', ...seconds } });
  await run({ insert: 'c', documents: [{ t: { $date: '2024-01-01T00:00:00Z' } }] });
  expect(await aggregate('c', [{ $collStats: { storageStats: {} } }])).toMatchObject([
    { storageStats: { timeseries: { bucketsNs: 'mongo.system.buckets.c', bucketCount: 1 } } },
  ]);
});
