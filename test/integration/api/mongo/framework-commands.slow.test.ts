/** What frameworks and connectors send when they start. The expected values are answers of MongoDB 7.0. */
import { expect, test } from 'vitest';
import { KEYS } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, run, rows, find, aggregate } = await openMongoRegions();
const index = (spec, more = {}) => run({ createIndexes: 'c', indexes: [{ name: 'x', ...spec }], ...more });
const insert = (...documents) => run({ insert: 'c', documents });
const codeOf = (running) =>
  running.then(
    () => 0,
    ({ code }) => code,
  );
const idIndex = { key: { _id: 1 }, name: '_id_' };

test('connectionStatus lists what a key allows', async () => {
  const reader = await regions.until(connectMongo(endpoint('A'), KEYS.primaryReadOnly));
  const command = { connectionStatus: 1, showPrivileges: true };
  const [own, read] = [await run(command), await regions.until(reader.run(command))].map(
    ({ authInfo }) => authInfo.authenticatedUserPrivileges[0],
  );
  const wanted = ['changeStream', 'collStats', 'find', 'insert', 'remove', 'update'];
  expect(own).toEqual({ resource: { db: '', collection: '' }, actions: expect.arrayContaining(wanted) });
  expect(wanted.filter((action) => read.actions.includes(action))).toEqual(wanted.slice(0, 3));
  expect((await run({ connectionStatus: 1 })).authInfo).not.toHaveProperty('authenticatedUserPrivileges');
});

test('the bounds of a 2d index are in force', async () => {
  await index({ key: { at: '2d' }, min: 0, max: 1000, bits: 26, dropDups: true });
  expect((await rows({ listIndexes: 'c' }))[1]).toEqual({
    v: 2,
    key: { at: '2d' },
    name: 'x',
    min: 0,
    max: 1000,
    bits: 26,
  });
  await insert({ _id: 1, at: [500, 900] }, { _id: 2, at: [1000, 0] });
  expect(await codeOf(insert({ at: [-1, 5] }))).toBe(13027);
  expect(idsOf(await find('c', { filter: { at: { $near: [990, 1] } } }))).toEqual([2, 1]);
});

test.each([
  [0, { key: { at: '2dsphere' }, bits: 26 }],
  [0, { key: { at: '2d' }, bucketSize: 1 }],
  [72, { key: { at: '2d' }, bits: 33 }],
  [72, { key: { at: '2d' }, min: 5, max: 5 }],
  [14, { key: { at: '2d' }, min: 'a' }],
  [0, { key: { _id: 1 } }],
  [197, { key: { a: 1 }, unknown: 1 }],
  [67, { key: { a: 1 }, partialFilterExpression: { a: { $ne: 1 } } }],
])('createIndexes gives code %i for %j', async (code, spec) => {
  expect(await codeOf(index(spec))).toBe(code);
});

test.each([
  [0, { idIndex: { ...idIndex, v: 1, ns: 'a.b' } }],
  [0, { idIndex, collation: { locale: 'fr' } }],
])('create gives code %i for %j', async (code, options) => {
  expect(await codeOf(run({ create: 'c', ...options }))).toBe(code);
});

test('the replies of index commands say what changed', async () => {
  const spec = { key: { a: 1 }, name: 'x', expireAfterSeconds: 5, background: false, sparse: false };
  expect(await index({ ...spec, unknown: 1 }, { ignoreUnknownIndexOptions: true })).not.toHaveProperty(
    'note',
  );
  expect((await rows({ listIndexes: 'c' }))[1]).toEqual({ v: 2, ...spec });
  expect(await index({ key: { a: 1 }, expireAfterSeconds: 5 })).toMatchObject({
    note: 'all indexes already exist',
  });
  expect(
    await run({ collMod: 'c', index: { name: 'x', expireAfterSeconds: 9, hidden: true } }),
  ).toMatchObject({
    ...{ expireAfterSeconds_old: 5, expireAfterSeconds_new: 9, hidden_old: false, hidden_new: true },
  });
});

test('a search without a visible index fails, and $near names its field', async () => {
  await index({ key: { text: 'text' }, hidden: true });
  expect(await codeOf(find('c', { filter: { $text: { $search: 'a' } } }))).toBe(291);
  await expect(find('c', { filter: { loc: { $nearSphere: [1, 1] } } })).rejects.toThrow(
    /field=loc .*unable to find index for \$geoNear/,
  );
});

const VALUES = {
  int: 1,
  long: { $numberLong: '1' },
  double: { $numberDouble: '1.0' },
  fraction: 1.5,
  decimal: { $numberDecimal: '1' },
  longs: [{ $numberLong: '7' }],
  binary: { $binary: { base64: 'AA==', subType: '00' } },
  text: 'AA==',
  one: { a: 1 },
  two: { a: 2 },
};

test.each([
  [{ $type: 'int' }, 'int'],
  [{ $type: 'long' }, 'long longs'],
  [{ $type: 1 }, 'double fraction'],
  [{ $type: ['decimal', 'string'] }, 'decimal text'],
  [{ $type: 'binData' }, 'binary'],
  [{ a: 1 }, 'one'],
  [{ $gt: { a: 1 } }, 'two'],
])('a unique index with the partial filter %j covers: %s', async (n, covered) => {
  await index({ key: { k: 1 }, unique: true, partialFilterExpression: { n } });
  const refused = [];
  for (const [k, value] of Object.entries(VALUES))
    if ((await codeOf(insert({ k, n: value }, { k, n: value }))) === 11000) refused.push(k);
  expect(refused.join(' ')).toBe(covered);
  const filter = { k: { $gte: '' }, n };
  expect((await find('c', { filter })).map(({ k }) => k).sort()).toEqual(refused.sort());
  const hinted = await find('c', { filter: { k: { $gte: '' } }, hint: 'x' });
  expect(hinted).toHaveLength(refused.length);
});

test('statistics count BSON and operations, and messages show numbers plainly', async () => {
  await index({ key: { n: 1 }, unique: true });
  await insert({ _id: 1, n: VALUES.decimal });
  await expect(insert({ n: VALUES.decimal })).rejects.toThrow('dup key: { n: 1 }');
  await find('c');
  const [stats] = await aggregate('c', [
    { $collStats: { latencyStats: {}, storageStats: {}, count: {}, queryExecStats: {} } },
  ]);
  expect(stats).toMatchObject({
    count: 1,
    storageStats: { size: 33, avgObjSize: 33 },
    latencyStats: { reads: { ops: 1 }, writes: { ops: 2 } },
    queryExecStats: { collectionScans: { total: 1, nonTailable: 1 } },
  });
  expect((await run({ explain: { find: 'c' } })).command).toEqual({ find: 'c', $db: 'mongo' });
});

test('$all takes a document with an unknown operator as a value', async () => {
  await index({ key: { a: 1 } });
  await insert({ _id: 1, a: ['x', { $unknown: 1 }] }, { _id: 2, a: ['x'] });
  const all = (...members) => find('c', { filter: { a: { $all: members } } });
  expect(idsOf(await all({ $unknown: 1 }))).toEqual([1]);
  expect(idsOf(await all('x', { $unknown: 2 }))).toEqual([]);
  expect(await codeOf(all({ $gt: 1 }))).toBe(2);
});

test.each([
  [{ $toDouble: '-0x1.8p1' }, -3],
  [{ $convert: { input: '0x1', to: 'double', onError: 'no' } }, 'no'],
  [{ $eq: ['あ', 'ア'] }, false],
])('%j is %j, at Japanese strength 4', async (value, expected) => {
  await insert({ _id: 1 });
  const pipeline = [{ $project: { value } }];
  const collation = { locale: 'ja', strength: 4 };
  expect(await rows({ aggregate: 'c', pipeline, collation, cursor: {} })).toEqual([
    { _id: 1, value: expected },
  ]);
});

test.each([
  [{ $sample: 1 }, 28745],
  [{ $sample: { size: 1, other: 1 } }, 28748],
  [{ $project: { a: { $reduce: { input: [], in: 1 } } } }, 40078],
  [{ $project: { a: { $substrCP: ['a', 0.5, 1] } } }, 34451],
])('%j fails with %i', async (stage, code) => {
  await insert({ _id: 1 });
  expect(await codeOf(aggregate('c', [stage]))).toBe(code);
});

test('a stream has the images of the writes that were made while they were enabled', async () => {
  const { operationTime: startAtOperationTime } = await insert({ _id: 1, n: 0 });
  for (const enabled of [false, true, false]) {
    await run({ collMod: 'c', changeStreamPreAndPostImages: { enabled } });
    await run({ update: 'c', updates: [{ q: {}, u: { $inc: { n: 1 } } }] });
  }
  const watch = (option) => {
    const $changeStream = { startAtOperationTime, fullDocument: option, fullDocumentBeforeChange: option };
    return run({ aggregate: 'c', pipeline: [{ $changeStream }], cursor: {} });
  };
  const events = (await watch('whenAvailable')).cursor.firstBatch.slice(1);
  expect(events.map((one) => [one.fullDocumentBeforeChange, one.fullDocument])).toEqual([
    [null, null],
    [1, 2].map((n) => ({ _id: 1, n })),
    [null, null],
  ]);
  expect(await codeOf(watch('required'))).toBe(47);
});
