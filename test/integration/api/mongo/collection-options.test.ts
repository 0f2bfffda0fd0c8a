import { expect, test } from 'vitest';
import { Collection } from '../../../../src/api/mongo/catalog/collection.ts';
import { schemaWithoutTtl } from '../../../../src/api/mongo/index.ts';
import { idsOf, openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, run, rows, find, aggregate } = await openMongoRegions();
const timeseries = { timeField: 't', metaField: 'm' };
const clusteredIndex = { key: { _id: 1 }, unique: true };
const ago = (seconds) => ({ $date: new Date(endpoint('A').nowMs() - seconds * 1000).toISOString() });

test('a time series needs a date in each document, and expires by it', async () => {
  await run({ create: 'c', timeseries, expireAfterSeconds: 100 });
  expect(await rows({ listCollections: 1 })).toMatchObject([
    { type: 'timeseries', options: { timeseries: { ...timeseries, granularity: 'seconds' } } },
  ]);
  expect(await rows({ listIndexes: 'c' })).toEqual([{ v: 2, key: { m: 1, t: 1 }, name: 'm_1_t_1' }]);
  await expect(run({ insert: 'c', documents: [{ t: 1 }] })).rejects.toMatchObject({ code: 2 });
  await run({ dropIndexes: 'c', index: '*' });
  await run({ insert: 'c', documents: [200, 50, 0].map((_id) => ({ _id, t: ago(_id) })) });
  const { executionStats } = await run({ explain: { find: 'c', filter: { t: { $gt: ago(10) } } } });
  expect(executionStats.totalDocsExamined).toBe(1);
  await regions.run(5000);
  expect(idsOf(await find('c'))).toEqual([50, 0]);
  await run({ collMod: 'c', expireAfterSeconds: 'off' });
  await regions.run(60_000);
  expect(idsOf(await find('c'))).toEqual([50, 0]);
});

test('the buckets of a time series restore its documents', async () => {
  for (const create of ['c', 'copy']) await run({ create, timeseries });
  await run({ insert: 'c', documents: [{ t: ago(1), m: { k: 1 }, n: 1 }, { t: ago(2) }] });
  await run({ insert: 'system.buckets.copy', documents: await find('system.buckets.c') });
  expect(await find('copy')).toEqual(await find('c'));
  expect((await run({ count: 'system.buckets.copy' })).n).toBe(2);
});

test('a compressed bucket restores its documents, unless it is cut off', async () => {
  await run({ create: 'c', timeseries });
  const insert = (hex) => {
    const t = { $binary: { base64: Buffer.from(hex, 'hex').toString('base64'), subType: '07' } };
    return run({ insert: 'system.buckets.c', documents: [{ meta: 'a', data: { t } }] });
  };
  // The date 5 as a literal, and then one word with the delta 1.
  const column = '09000500000000000000802e00000000000000';
  await expect(insert(column)).rejects.toMatchObject({ code: 2 });
  await insert(`${column}00`);
  const ms = { $project: { _id: 0, m: 1, ms: { $millisecond: '$t' } } };
  expect(await rows({ aggregate: 'c', pipeline: [ms, { $sort: { ms: 1 } }], cursor: {} })).toEqual([
    { m: 'a', ms: 5 },
    { m: 'a', ms: 6 },
  ]);
});

test('a clustered collection expires by an _id that is a date, unless a restore disables expiry', async () => {
  await run({ create: 'c', clusteredIndex, expireAfterSeconds: 100 });
  expect(await rows({ listIndexes: 'c' })).toMatchObject([{ clustered: true, expireAfterSeconds: 100 }]);
  await run({ insert: 'c', documents: [ago(200), ago(0), 1].map((_id, n) => ({ _id, n })) });
  await regions.run(5000);
  expect((await find('c')).map(({ n }) => n)).toEqual([2, 1]);
  const record = endpoint('A').engine.resources.containerOf({ database: 'mongo', container: 'c' });
  const restored = new Collection({}, { definition: { model: { schema: schemaWithoutTtl(record) } } });
  expect([...restored.options.keys()]).toEqual(['clusteredIndex']);
});

test('a clustered collection is read in the order of _id', async () => {
  await run({ create: 'c', clusteredIndex });
  await run({ insert: 'c', documents: withIds(2, 3, 1) });
  expect(idsOf(await find('c', { filter: { n: null } }))).toEqual([1, 2, 3]);
  expect(idsOf(await aggregate('c', []))).toEqual([1, 2, 3]);
  expect(idsOf(await find('c', { sort: { $natural: -1 } }))).toEqual([3, 2, 1]);
});

test('a collection keeps its storageEngine', async () => {
  const storageEngine = { wiredTiger: { configString: 'block_compressor=zstd' } };
  await run({ create: 'c', storageEngine });
  expect(await rows({ listCollections: 1 })).toMatchObject([{ options: { storageEngine } }]);
});

test.each([
  [40414, { timeseries: {} }],
  [72, { timeseries, capped: true, size: 1 }],
  [72, { timeseries: { timeField: 't', bucketMaxSpanSeconds: 5 } }],
  [72, { expireAfterSeconds: 1 }],
  [197, { clusteredIndex: { key: { a: 1 }, unique: true } }],
  [72, { storageEngine: { other: {} } }],
])('code %i refuses the options %j', async (code, options) => {
  await expect(run({ create: 'c', ...options })).rejects.toMatchObject({ code });
});
