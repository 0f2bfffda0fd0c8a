import { expect, onTestFinished, test, vi } from 'vitest';
import { Collection } from '../../../../src/api/mongo/catalog/collection.ts';
import { containerBodyOf, containerModelOf } from '../../../../src/api/mongo/catalog/container-definition.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const CASELESS = { locale: 'en', strength: 2 };
const PATH = { database: 'mongo', container: 'c' };

async function open(options = {}) {
  const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'], ...options });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const clientIn = async (name) => {
    const client = await regions.until(connectMongo(endpoint(name)));
    const run = (command) => regions.until(client.run(command));
    return {
      run,
      insert: (...documents) => run({ insert: 'c', documents }),
      index: (key, settings = {}) => run({ createIndexes: 'c', indexes: [{ key, name: 'i', ...settings }] }),
      ids: async (query = {}) => (await regions.until(client.find('c', query))).map(({ _id }) => _id),
      examined: async (query) =>
        (await run({ explain: { find: 'c', ...query } })).executionStats.totalDocsExamined,
    };
  };
  const { engine } = endpoint('A');
  const record = () =>
    Object.values(engine.account.containers).find(({ definition }) => definition.model?.api === 'mongo');
  /** Stores the collection's definition as `change` leaves its model and body. */
  const redefine = (change) => {
    const schema = new Collection(PATH, record());
    const [body, model] = [containerBodyOf('c', schema), structuredClone(containerModelOf(schema, {}))];
    return regions.until(engine.resources.replaceContainer(PATH, body, undefined, change(model, body)));
  };
  return { regions, engine, clientIn, record, redefine, ...(await clientIn('A')) };
}

/** Earlier releases indexed the paths of each field, also inside arrays, and kept no sorted index. */
function withoutSortedIndexes({ sortedIndexes: _, ...model }, { indexingPolicy }) {
  const values = indexingPolicy.includedPaths.filter(({ path }) => /^\/(_id|p|at)\//.test(path));
  indexingPolicy.includedPaths.push(...values.map(({ path }) => ({ path: path.replace('/?', '/[]/?') })));
  return model;
}

const numbered = (count, fields) => Array.from({ length: count }, (_, _id) => ({ _id, ...fields(_id) }));

test('a hint gives the order of its index, and only the documents that the index has', async () => {
  const { run, insert, index, ids } = await open();
  await insert({ _id: 0, v: 3 }, { _id: 1, v: 1 }, { _id: 2, v: 2 }, { _id: 3 });
  await index({ v: 1 }, { sparse: true });
  expect(await ids({ hint: { v: 1 } })).toEqual([1, 2, 0]);
  expect(await ids({ filter: { _id: 3 }, hint: 'i' })).toEqual([]);
  expect(await ids({ sort: { v: 1 } })).toEqual([3, 1, 2, 0]);
  expect(await run({ count: 'c', hint: 'i' })).toMatchObject({ n: 3 });
  expect(await ids({ hint: 'i', min: { v: 2 }, max: { v: 3 } })).toEqual([2]);
  await expect(ids({ min: { v: 2 } })).rejects.toMatchObject({ code: 51173 });
  await expect(ids({ hint: 'i', min: { w: 2 } })).rejects.toMatchObject({ code: 51174 });
  await expect(ids({ hint: 'i', min: { v: 2 }, max: { v: 2 } })).rejects.toMatchObject({ code: 51175 });
  expect(await run({ delete: 'c', deletes: [{ q: {}, limit: 0, hint: 'i' }] })).toMatchObject({ n: 3 });
});

test('a plan follows a field that gains and loses arrays', async () => {
  const { run, insert, index, ids, examined } = await open();
  await index({ v: 1 });
  await insert(...numbered(50, (v) => ({ v })));
  const query = { filter: { v: { $gt: 9, $lt: 11 } } };
  expect(await ids(query)).toEqual([10]);
  await insert({ _id: 99, v: [0, 20] });
  expect((await ids(query)).sort()).toEqual([10, 99]);
  await run({ delete: 'c', deletes: [{ q: { _id: 99 }, limit: 1 }] });
  await ids(query);
  expect(await examined(query)).toBe(1);
});

test('a sort by one index gives way to the filter of another if its matches come late', async () => {
  const { insert, index, ids, examined } = await open();
  await index({ isOpen: 1 });
  await insert(...numbered(2_000, (n) => ({ isOpen: n >= 1_900 })));
  const query = { filter: { isOpen: true }, sort: { _id: 1 }, limit: 1 };
  expect(await ids(query)).toEqual([1_900]);
  expect(await examined(query)).toBeLessThanOrEqual(220);
});

test('strings that a collation table lacks are found and sorted among the others', async () => {
  const { insert, index, ids, examined } = await open();
  await index({ v: 1 }, { collation: CASELESS });
  await insert(...['b', '中', 'ⓐ', 'A', 'я', 'c'].map((v, _id) => ({ _id, v })));
  expect((await ids({ filter: { v: 'a' }, collation: CASELESS })).sort()).toEqual([2, 3]);
  expect(await ids({ filter: { v: { $gt: 'a' } }, sort: { v: -1 }, collation: CASELESS })).toEqual([
    1, 4, 5, 0,
  ]);
  await insert(...numbered(50, (n) => ({ _id: 10 + n, v: `${n}` })));
  expect(await examined({ filter: { v: '中' }, collation: CASELESS })).toBe(2);
});

test('a collection’s collation makes ids and unique indexes equal under it', async () => {
  const { run, insert, index, ids } = await open();
  await run({ create: 'c', collation: CASELESS });
  await index({ e: 1 }, { unique: true, sparse: true });
  await insert({ _id: 'Ann', e: 'Ann' }, { _id: 'Änn', e: 'Änn' });
  await expect(insert({ _id: 'ⓐnn' })).rejects.toMatchObject({ code: 11000 });
  await expect(insert({ _id: 'ann' })).rejects.toMatchObject({ code: 11000, keyPattern: { _id: 1 } });
  await expect(insert({ _id: 1, e: 'ann' })).rejects.toMatchObject({ code: 11000, keyValue: { e: 'ann' } });
  await run({ update: 'c', updates: [{ q: { _id: 'ANN' }, u: { $set: { n: 1 } }, upsert: true }] });
  expect(await ids({ filter: { n: 1 } })).toEqual(['Ann']);
});

test.each([false, true])(
  'a unique index over duplicates names their value, sharded: %s',
  async (isSharded) => {
    const { run, insert, index } = await open();
    if (isSharded) await run({ customAction: 'CreateCollection', collection: 'c', shardKey: 't' });
    await insert({ _id: 1, t: 1, v: 'x' }, { _id: 2, t: 1, v: 'x' });
    await expect(index({ t: 1, v: 1 }, { unique: true })).rejects.toMatchObject({
      code: 11000,
      keyValue: { t: 1, v: 'x' },
    });
  },
);

test.each([
  ['Georgian', 2, 'ანა', 'ᲐᲜᲐ'],
  ['Cherokee', 2, 'ꮳꮃꭹ', 'ᏣᎳᎩ'],
  ['Adlam', 2, '𞤢𞤣', '𞤀𞤁'],
  ['polytonic Greek', 2, 'ἄνω', 'ἌΝΩ'],
  ['Coptic', 1, 'ⲁⲃ', 'ⲀⲂ'],
  ['extended Latin', 2, 'ꞌɫ', 'ꞋⱢ'],
  ['Bengali digits', 2, 'a1', 'a১'],
  ['a Bengali vowel in two parts', 3, 'ক\u09cb', 'ক\u09c7\u09be'],
  ['two mathematical alphabets', 3, '𝐚𝐛', '𝑎𝑏'],
  ['circled digits', 3, '⑩', '①⓪'],
  ['Hangul in parts', 3, '가', '\u1100\u1161'],
  ['a variation selector', 3, 'a', 'a\ufe00'],
])('a collated unique index finds the duplicate in %s', async (_, strength, first, second) => {
  const { insert, index } = await open();
  await index({ v: 1 }, { unique: true, collation: { locale: 'en', strength } });
  await insert({ v: first }, { v: `${first}ა` }, { v: `${first}ბ` });
  await expect(insert({ v: second })).rejects.toMatchObject({ code: 11000 });
});

test('a unique index tells an empty array from one that holds an empty array, and from null', async () => {
  const { insert, index } = await open();
  await index({ a: 1 }, { unique: true });
  await insert({ _id: 0, a: [] }, { _id: 1, a: [[]] }, { _id: 2, a: null });
  for (const a of [[], [[], 1], [null]]) await expect(insert({ a })).rejects.toMatchObject({ code: 11000 });
});

test('a unique index on an array position compares only that element', async () => {
  const { insert, index, ids } = await open();
  await insert({ _id: 0, a: [1, 2] }, { _id: 1, a: [2, 1] }, { _id: 2, a: [[1, 2]] });
  await index({ 'a.0': 1 }, { unique: true });
  await insert({ _id: 3, a: [{ x: 1 }, { x: 2 }] }, { _id: 4, a: [{ x: 2 }] }, { _id: 5, a: [] });
  for (const [a, key] of [
    [[1, 7], 1],
    [{ 0: 2 }, 2],
    [
      [[1, 2], 3],
      [1, 2],
    ],
    [7, null],
  ])
    await expect(insert({ a })).rejects.toMatchObject({ code: 11000, keyValue: { 'a.0': key } });
  expect(await ids({ filter: { 'a.0': 2 } })).toEqual([1]);
});

test.each([
  [{ v: 1 }, { v: [1, 2, 3] }, { v: [9, 3, 2] }, { v: 2 }],
  [{ 'v.k': 1 }, { v: [{ k: 'a' }] }, { v: [{ k: 'b' }, { k: 'a' }] }, { 'v.k': 'a' }],
  [
    { 'v.k': 1, t: 1, 'v.n': 1 },
    { t: 5, v: [{ k: 'a', n: { $date: '2020-01-01T00:00:00Z' } }] },
    { t: 5, v: [{ k: 'a' }, { k: 'a', n: { $date: '2020-01-01T00:00:00Z' } }] },
    { 'v.k': 'a', t: 5, 'v.n': { $date: '2020-01-01T00:00:00Z' } },
  ],
])('a duplicate key error of the multikey index %j names the element', async (key, first, second, value) => {
  for (const collation of [undefined, CASELESS]) {
    const { run, insert, index } = await open();
    const keyValueOf = (attempt) =>
      attempt.catch(({ keyValue }) => JSON.stringify(keyValue).replace('.000', ''));
    await index(key, { unique: true, collation });
    await insert(first);
    expect(await keyValueOf(insert(second))).toBe(JSON.stringify(value));
    await run({ dropIndexes: 'c', index: 'i' });
    await insert(second);
    expect(await keyValueOf(index(key, { unique: true, collation }))).toBe(JSON.stringify(value));
  }
});

test('a collated, partial, multikey unique index converges across write regions', async () => {
  const { regions, clientIn, index, insert, ids } = await open({ regions: ['A', 'B'], merge: true });
  await index({ v: 1 }, { unique: true, collation: CASELESS, partialFilterExpression: { state: 'on' } });
  await regions.run(5_000);
  const other = await clientIn('B');
  regions.cut('A', 'B');
  await insert({ _id: 1, v: ['x', 'Ann'], state: 'on' }, { _id: 2, v: 'ann', state: 'off' });
  await other.insert({ _id: 3, v: ['ANN', 'y'], state: 'ON' });
  regions.heal();
  await regions.run(30_000);
  const query = { filter: { v: 'ann', state: 'on' }, collation: CASELESS };
  expect([await ids(query), await other.ids(query)]).toEqual([[3], [3]]);
  expect([(await ids()).sort(), (await other.ids()).sort()]).toEqual([
    [2, 3],
    [2, 3],
  ]);
});

test('the indexes of an earlier release are rebuilt online, and answer correctly meanwhile', async () => {
  const { regions, insert, index, ids, examined, redefine, record } = await open();
  await index({ p: -1, at: 1 }, { sparse: true });
  await redefine(withoutSortedIndexes);
  await insert(...numbered(3_000, (n) => ({ p: 1, at: -n })), { _id: 'bare' });
  await regions.run(60_000);
  await redefine(withoutSortedIndexes);
  const query = { filter: { p: 1 }, sort: { p: -1, at: 1 }, limit: 1 };
  const costs: number[] = [];
  for (let n = 3_000; costs.at(-1) !== 1; n++) {
    await insert({ _id: n, p: 1, at: -n });
    expect(await ids(query)).toEqual([n]);
    expect(await ids({ hint: 'i', limit: 2 })).toEqual([n, n - 1]);
    expect(costs.push(await examined(query))).toBeLessThan(50);
    await regions.run(500);
  }
  expect(costs[0]).toBeGreaterThan(3_000);
  const paths = record().definition.indexingPolicy.includedPaths.map(({ path }) => path);
  expect(paths.sort()).toEqual(['/"at@bson"/?', '/"p@bson"/?', '/_id/?', '/at/?', '/p/?']);
});

test('an index whose collation table is not that of this ICU is not trusted, and is renewed', async () => {
  const { regions, insert, index, ids, examined, redefine, record } = await open();
  await index({ v: 1 }, { collation: CASELESS, unique: true });
  await insert(...['a', 'b', 'c'].map((v, _id) => ({ _id, v })));
  const swapped = (letters) => letters.replace(/[ab]/g, (letter) => (letter === 'a' ? 'b' : 'a'));
  await redefine((model) => {
    const { collation } = model.sortedIndexes[1];
    collation.letters = swapped(collation.letters);
    model.uniqueKeys[0].sorted.collation = collation;
    return model;
  });
  const { uniqueKeys } = record().definition.model;
  const query = { sort: { v: 1 }, limit: 1, collation: CASELESS };
  expect([await ids(query), await examined(query)]).toEqual([[0], 3]);
  await regions.run(60_000);
  expect([await ids(query), await examined(query)]).toEqual([[0], 1]);
  expect(record().definition.model.uniqueKeys).toEqual(uniqueKeys);
});

test('indexes report their sizes and how often commands have used them', async () => {
  const { run, insert, index, ids, examined } = await open();
  await index({ v: 1 });
  await insert(...numbered(300, (n) => ({ v: `${n}`.padStart(100, 'x') })));
  await ids({ filter: { v: 'a' } });
  await run({ count: 'c', query: { v: 'a' } });
  await examined({ filter: { v: 'a' } });
  await ids({ filter: { _id: 1 } });
  const { cursor } = await run({ aggregate: 'c', pipeline: [{ $indexStats: {} }], cursor: {} });
  expect(cursor.firstBatch.map(({ name, accesses }) => [name, accesses.ops])).toEqual([
    ['_id_', 1],
    ['i', 2],
  ]);
  const { indexSizes, totalIndexSize } = await run({ collStats: 'c' });
  expect(indexSizes.i).toBeGreaterThan(300 * 100);
  expect(indexSizes._id_).toBeGreaterThan(300);
  expect(totalIndexSize).toBe(indexSizes.i + indexSizes._id_);
});

test('--strict refuses the indexes that Azure lacks', async () => {
  const { index } = await open({ settings: { strict: true } });
  const partialFilterExpression = { v: 1 };
  for (const settings of [{ sparse: true }, { collation: CASELESS }, { partialFilterExpression }])
    await expect(index({ v: 1 }, settings)).rejects.toMatchObject({ code: 115 });
  await expect(index(Object.fromEntries([...'abcdefghi'].map((name) => [name, 1])))).rejects.toMatchObject({
    code: 115,
  });
  await index({ v: 1 }, { unique: true, partialFilterExpression });
});

test('a cursor tests the documents again once an array has made its index multikey', async () => {
  const { run, insert, index } = await open();
  await index({ v: 1 });
  await insert(...numbered(200, (v) => ({ v })));
  const { cursor } = await run({ find: 'c', filter: { v: { $ne: 5 } }, hint: 'i', batchSize: 1 });
  await insert({ _id: 'array', v: [5, 300] });
  const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
  const { nextBatch } = (await run({ getMore, collection: 'c' })).cursor;
  expect([nextBatch.length, nextBatch.at(-1)]).toEqual([198, { _id: 199, v: 199 }]);
});

test('pages of large documents end by size, and lose none', async () => {
  const { insert, index, ids } = await open();
  await index({ k: 1, v: 1 });
  const documents = numbered(8, (n) => ({ k: n % 2, v: -n, filler: 'x'.repeat(1_500_000) }));
  for (const document of documents) await insert(document);
  const query = { filter: { k: { $in: [0, 1] } }, projection: { _id: 1 } };
  expect(await ids({ ...query, sort: { v: 1 } })).toEqual([7, 6, 5, 4, 3, 2, 1, 0]);
  expect(await ids(query)).toEqual([6, 4, 2, 0, 7, 5, 3, 1]);
});

test('the NoSQL API can sort by _id and by every indexed field', async () => {
  const { regions, engine, insert, index } = await open();
  await index({ v: 1 }, { collation: CASELESS, partialFilterExpression: { v: { $gt: 1 } } });
  await insert({ _id: 2, v: 2 }, { _id: 1, v: 1 });
  for (const field of ['_id', 'v']) {
    const spec = { query: `SELECT VALUE c.v FROM c ORDER BY c.${field}`, parameters: [] };
    const { rows } = await regions.until(engine.items.query({ path: PATH, spec }));
    expect(rows.map(String)).toEqual(['1', '2']);
  }
});

test('a partial unique index refuses parallel arrays only in the documents that it has', async () => {
  const { insert, index } = await open();
  await index({ a: 1, b: 1 }, { unique: true, partialFilterExpression: { isOn: true } });
  await insert({ a: [1], b: [1] });
  await expect(insert({ a: [1], b: [1], isOn: true })).rejects.toMatchObject({ code: 171 });
});

test('a text index of an earlier release finds the parts of words before and after its rebuild', async () => {
  const { regions, insert, index, ids, examined, redefine } = await open();
  await index({ t: 'text' });
  await insert({ _id: 0, t: 'dell’arte' }, { _id: 1, t: 'dogs' });
  await redefine(withoutSortedIndexes);
  const query = { filter: { $text: { $search: 'arte' } } };
  for (let step = 0; step < 40; step++) {
    expect(await ids(query)).toEqual([0]);
    await regions.run(500);
  }
  expect(await examined(query)).toBe(1);
});

test('a text index of an earlier release scans for other languages, and is completed once', async () => {
  const { regions, engine, insert, index, ids, examined, record } = await open();
  await index({ t: 'text' });
  await insert({ _id: 0, t: 'gatos', language: 'es' }, { _id: 1, t: 'dogs' }, { _id: 2, t: 'birds' });
  const body = containerBodyOf('c', new Collection(PATH, record()));
  const policy = body.indexingPolicy;
  policy.includedPaths = policy.includedPaths.filter(({ path }) => path !== '/language/?');
  const model = { ...containerModelOf(new Collection(PATH, record()), {}), sortedIndexes: [] };
  await regions.until(engine.resources.replaceContainer(PATH, body, undefined, model));
  const query = { filter: { $text: { $search: 'gat' } } };
  expect([await ids(query), await examined(query)]).toEqual([[0], 3]);
  await regions.run(60_000);
  expect([await ids(query), await examined(query)]).toEqual([[0], 1]);
  const { etag } = record();
  await regions.run(60_000);
  expect(record().etag).toBe(etag);
});
