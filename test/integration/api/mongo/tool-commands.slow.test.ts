/** Commands, stages and operands that tools and imports use. The expected values are answers of MongoDB 7.0. */
import { expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run, rows, find, aggregate } = await openMongoRegions({ regions: ['A'] });
const insert = (documents, name = 'c') => run({ insert: name, documents });
const numbered = (count, fields) => Array.from({ length: count }, (_, _id) => ({ _id, ...fields(_id) }));
const over = (values, stage, more = {}) =>
  aggregate(1, [{ $documents: values.map((v) => ({ v })) }, stage], more);
const evaluate = async (v) => (await over([0], { $project: { v } }))[0].v;
const fails = (running, code) => expect(running).rejects.toMatchObject({ code });
const binary = (bytes, subType) => ({ $binary: { base64: Buffer.from(bytes).toString('base64'), subType } });

test('a date is read in the forms of logs, mail and ISO 8601', async () => {
  const forms = {
    '2024-01-31T12:05:28Z': [
      ...['Wed Jan 31 12:05:28 +0000 2024', 'Wed Jan 31 12:05:28 2024', 'Wed Jan 31 07:05:28 EST 2024'],
      ...['31/Jan/2024:13:05:28 +0100', 'Wednesday, 31-Jan-24 12:05:28 GMT', '2024:01:31 12:05:28'],
      ...['20240131T120528Z', '20240131120528', '@1706702728', '12:05:28 31 Jan 2024'],
    ],
    '2024-01-31T00:00:00Z': ['2024-W05-3', '2024W053', '2024.031', '2024-Jan-31', '1/31/24', '31 Jan 24'],
    '2024-01-03T12:05:28Z': ['Wed Jan  3 12:05:28 UTC 2024'],
    '2024-01-01T00:00:00Z': ['January 2024', '2024-W01', '2024-01-01T00:00:00Z\0', '+2024-01-01'],
    '-000001-01-01T00:00:00Z': ['-0001-01-01T00:00:00Z'],
  };
  for (const [date, texts] of Object.entries(forms))
    for (const text of texts)
      expect.soft(await evaluate({ $toLong: { $toDate: text } }).catch(String), text).toBe(Date.parse(date));
  await fails(evaluate({ $toDate: '31/Jan/2024' }), 241);
});

test('the time of an ObjectId is signed', async () => {
  expect(await evaluate({ $toLong: { $toDate: { $oid: 'f'.repeat(24) } } })).toBe(-1000);
});

test.each([
  [31325, { aggregate: 'c', pipeline: [{ $project: { a: { $exists: '$a' } } }], cursor: {} }],
  [40600, { aggregate: 1, pipeline: [{ $facet: { a: [{ $listLocalSessions: {} }] } }], cursor: {} }],
  [15998, { find: 'c', projection: { 'a..b': { $elemMatch: { $gt: 0 } } } }],
  [28667, { find: 'c', filter: { a: 1 }, projection: { 'a.$': 1, a: { $slice: 1 } } }],
  [18537, { find: 'c', projection: { a: { $dateToString: { date: { $toDate: 9e18 } } } } }],
  [
    224,
    { createIndexes: 'c', indexes: [{ key: { a: 1 }, name: 'a', partialFilterExpression: { $expr: 1 } }] },
  ],
])('the code is %i for %j', async (code, command) => {
  await insert([{ a: [1] }]);
  await fails(run(command), code);
});

test.each([
  ['^\\Q\\\\E.*\\\\Q\\E', '\\x\\Q', ['\\x\\Q']],
  ['(*UCP)\\w+', 'été', ['été']],
  ['(*UTF)(*UCP)\\d', 'a٣', ['٣']],
  ['(*UCP)\\bt.', 'éta tb', ['tb']],
  ['(*UCP)[^\\W\\d_]+', 'é_1-ß', ['é', 'ß']],
  ['(*UCP)[[:alpha:]]+\\s', 'été\u00a0', ['été\u00a0']],
  ['a\\Kb', 'ab b ab', ['b', 'b']],
  ['\\X', 'e\u0301👨‍👩‍👧\r\n🇫🇷x', ['e\u0301', '👨‍👩‍👧', '\r\n', '🇫🇷', 'x']],
  ['\\((?:[^()]|(?R))*\\)', 'x((a(b))(c)', ['(a(b))', '(c)']],
  ['^((.)(?1)\\2|.?)$', 'abcba', ['abcba']],
  ['(?<d>a|ab)-(?&d)c', 'a-abc', ['a-abc']],
])('the pattern %s finds in %j: %j', async (regex, input, matches) => {
  const found = await evaluate({ $regexFindAll: { input, regex } });
  expect(found.map(({ match }) => match)).toEqual(matches);
  await run({ createIndexes: 'c', indexes: [{ key: { v: 1 }, name: 'v' }] });
  await insert([{ _id: 1, v: input }]);
  expect(idsOf(await find('c', { filter: { v: { $regex: regex } } }))).toEqual([1]);
});

test('a recursion without an end is refused', () =>
  fails(evaluate({ $regexMatch: { input: 'a', regex: '(?R)' } }), 51156));

test.each([
  ['R5', [0, 0, 1, 2, 3, 50, 51, 700], 3, [0, 1.6, 63, 1000], [3, 4, 1]],
  ['R5', [0, 0, 0.3, 9], 4, [0, 0.25, 0.4, 10], [2, 1, 1]],
  ['R5', [1, 2, 4, 8, 16], 5, [0.63, 1.6, 2.5, 6.300000000000001, 10, 25], [1, 1, 1, 1, 1]],
  ['POWERSOF2', [0.013, 0.5, 1e9], 3, [0.0078125, 0.015625, 1, 2 ** 30], [1, 1, 1]],
  ['E192', [100.5, 919], 2, [100, 101, 920], [1, 1]],
])('$bucketAuto rounds to %s: %j', async (granularity, values, buckets, edges, counts) => {
  const stage = { $bucketAuto: { groupBy: '$v', buckets, granularity } };
  expect(await over(values, stage)).toEqual(
    counts.map((count, at) => ({ _id: { min: edges[at], max: edges[at + 1] }, count })),
  );
  await fails(over([...values, -1], stage), 40260);
});

test('a collation compares accents in the direction that it names', async () => {
  const words = ['cote', 'côte', 'coté', 'côté'];
  const sorted = async (collation) =>
    (await over(words, { $sort: { v: 1 } }, { collation })).map(({ v }) => v);
  expect(await sorted({ locale: 'en', backwards: true })).toEqual(words);
  expect(await sorted({ locale: 'fr_CA', backwards: false })).toEqual(['cote', 'coté', 'côte', 'côté']);
});

test('a schema requires encrypted fields', async () => {
  const encryptMetadata = { keyId: '/key', algorithm: 'AEAD_AES_256_CBC_HMAC_SHA_512-Random' };
  const $jsonSchema = { encryptMetadata, properties: { a: { encrypt: { bsonType: 'string' } } } };
  await run({ create: 'c', validator: { $jsonSchema } });
  const sealed = (type) => binary([2, ...new Array(16).fill(0), type, 1], '06');
  await insert([{ a: sealed(2) }, {}]);
  for (const a of ['plain', sealed(16)]) await fails(insert([{ a }]), 121);
});

test('splitVector and dataSize measure ranges of an index', async () => {
  await insert(numbered(300, (n) => ({ n: Math.floor(n / 100), pad: 'x'.repeat(10_000) })));
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1, z: 1 }, name: 'n' }] });
  const split = async (more) =>
    (await run({ splitVector: 'mongo.c', keyPattern: { _id: 1 }, ...more })).splitKeys;
  const range = { min: { _id: 100 }, max: { _id: 250 } };
  expect(idsOf(await split({ maxChunkSize: 1 }))).toEqual([52, 105, 158, 211, 264]);
  expect(idsOf(await split({ maxChunkSize: 1, maxChunkObjects: 30, maxSplitPoints: 2 }))).toEqual([30, 61]);
  expect(idsOf(await split({ force: true, ...range }))).toEqual([175]);
  expect(await split({ maxChunkSize: 1, keyPattern: { n: 1 } })).toEqual([{ n: 1 }, { n: 2 }]);
  expect(await split({ maxChunkSize: 64 })).toEqual([]);
  await fails(split({ maxChunkSize: 1, keyPattern: { z: 1 } }), 27);
  const measure = (more) => run({ dataSize: 'mongo.c', ...more });
  expect(await measure({ min: { n: 1 }, max: { n: 2 } })).toMatchObject({ numObjects: 100, size: 1_003_100 });
  expect(await measure({ maxObjects: 5 })).toMatchObject({ numObjects: 6, maxReached: true });
});

test('filemd5 hashes the chunks of a file in their order', async () => {
  const chunk = (files_id, n, text) => ({ files_id, n, data: binary(text, '00') });
  await insert([chunk(1, 1, 'c'), chunk(1, 0, 'ab'), chunk(2, 1, 'c')], 'fs.chunks');
  expect(await run({ filemd5: 1 })).toMatchObject({ numChunks: 2, md5: '900150983cd24fb0d6963f7d28e17f72' });
  await fails(run({ filemd5: 2 }), 10040);
});

test('getDefaultRWConcern and dbStats answer', async () => {
  expect(await run({ getDefaultRWConcern: 1, $db: 'admin' })).toMatchObject({
    defaultReadConcern: { level: 'local' },
  });
  expect(await run({ dbStats: 1, freeStorage: 1 })).toMatchObject({ totalFreeStorageSize: 0 });
});

test('$out makes a time series', async () => {
  await insert([{ _id: 1, t: { $date: '2024-01-01T00:00:00Z' } }]);
  const out = (coll, timeField) =>
    aggregate('c', [{ $out: { db: 'mongo', coll, timeseries: { timeField } } }]);
  for (let round = 0; round < 2; round++) await out('ts', 't');
  expect(await rows({ listCollections: 1, filter: { name: 'ts' } })).toMatchObject([{ type: 'timeseries' }]);
  expect(idsOf(await find('ts'))).toEqual([1]);
  await fails(out('ts', 'u'), 7406103);
  await fails(out('c', 't'), 7268700);
  await fails(out('new', 'u'), 2);
});

test('collMod makes an index unique in two steps', async () => {
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await insert(numbered(2, () => ({ n: 1 })));
  const change = (settings) => run({ collMod: 'c', index: { name: 'n', ...settings } });
  await fails(change({ unique: true }), 72);
  expect(await change({ prepareUnique: true })).toMatchObject({
    prepareUnique_old: false,
    prepareUnique_new: true,
  });
  await fails(insert([{ n: 1 }]), 11000);
  await run({ createIndexes: 'c', indexes: [{ key: { _id: 1, m: 1 }, name: 'other', unique: true }] });
  await run({ update: 'c', updates: [{ q: {}, u: { $set: { m: 1 } }, multi: true }] });
  await fails(change({ unique: true }), 359);
  expect(await find('c', { filter: { n: 1, m: 1 } })).toHaveLength(2);
  await run({ delete: 'c', deletes: [{ q: { _id: 1 }, limit: 1 }] });
  expect(await change({ unique: true })).toMatchObject({ unique_new: true });
  expect((await rows({ listIndexes: 'c' }))[1]).toEqual({ v: 2, key: { n: 1 }, name: 'n', unique: true });
});

test('a capped copy has the newest documents that fit', async () => {
  await insert(numbered(50, () => ({ pad: 'x'.repeat(118) })));
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await run({ cloneCollectionAsCapped: 'c', toCollection: 'd', size: 500 });
  await fails(run({ cloneCollectionAsCapped: 'c', toCollection: 'd', size: 500 }), 48);
  expect([idsOf(await find('d')), (await find('c')).length]).toEqual([[47, 48, 49], 50]);
  await run({ convertToCapped: 'c', size: 1000 });
  expect(idsOf(await find('c'))).toEqual([43, 44, 45, 46, 47, 48, 49]);
  expect(await rows({ listIndexes: 'c' })).toHaveLength(1);
});

test('a document has up to 180 levels', async () => {
  const nested = (levels) => (levels === 0 ? 1 : { a: nested(levels - 1) });
  await run({ createIndexes: 'c', indexes: [{ key: { '$**': 1 }, name: 'all' }] });
  await insert([{ _id: 1, ...nested(180) }]);
  await run({ update: 'c', updates: [{ q: {}, u: { $set: { b: nested(179) } } }] });
  expect(await find('c')).toEqual([{ _id: 1, ...nested(180), b: nested(179) }]);
  await fails(insert([nested(181)]), 15);
});

test('explain shows the projection of a find', async () => {
  await insert([{ _id: 1, a: 1 }]);
  const { queryPlanner } = await run({ explain: { find: 'c', filter: { _id: 1 }, projection: { a: 0 } } });
  expect(queryPlanner.winningPlan).toMatchObject({
    stage: 'PROJECTION_SIMPLE',
    inputStage: { stage: 'IDHACK' },
  });
});

test('at strength 5, only canonically equivalent strings are equal, also in an index', async () => {
  const collation = { locale: 'en', strength: 5 };
  const words = ['a\u0001b', 'ab', 'a\u200bb', 'cote', 'Cote', 'é'];
  await run({ createIndexes: 'c', indexes: [{ key: { v: 1 }, name: 'v', unique: true, collation }] });
  await insert(words.toReversed().map((v) => ({ v })));
  await fails(insert([{ v: 'e\u0301' }]), 11000);
  for (const hint of ['v', { $natural: 1 }]) {
    const found = async (more) => (await find('c', { collation, hint, ...more })).map(({ v }) => v);
    expect(await found({ sort: { v: 1 } })).toEqual(words);
    expect(await found({ filter: { v: { $in: ['ab', 'e\u0301'] } }, sort: { v: 1 } })).toEqual(['ab', 'é']);
  }
});

test('a TTL index lists whole seconds, and a read concern may name its provenance', async () => {
  await run({ createIndexes: 'c', indexes: [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 3600.5 }] });
  expect((await rows({ listIndexes: 'c' }))[1].expireAfterSeconds).toBe(3600);
  expect(await find('c', { readConcern: { provenance: 'clientSupplied' } })).toEqual([]);
});
