import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('mongo', { settings: { strict: false } });
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
const aggregate = (name, ...pipeline) => ({ aggregate: name, pipeline, cursor: { batchSize: 1_000 } });
const rows = async (...given) => (await run(aggregate(...given))).cursor.firstBatch;
const ids = async (...given) => (await rows(...given)).map(({ _id }) => _id);
afterEach(() => expect(regions.failures).toEqual([]));
afterAll(() => regions.close());

const cosmosIndex = (name, options = {}, more = {}) => {
  const cosmosSearchOptions = { kind: 'vector-hnsw', similarity: 'L2', dimensions: 2, ...options };
  return run({
    createIndexes: name,
    indexes: [{ name: 'v', key: { v: 'cosmosSearch' }, cosmosSearchOptions, ...more }],
  });
};
const definitionOf = (similarity, ...filters) => ({
  fields: [
    { type: 'vector', path: 'v', numDimensions: 2, similarity },
    ...filters.map((path) => ({ type: 'filter', path })),
  ],
});
const cosmos = (more = {}) => ({ $search: { cosmosSearch: { path: 'v', vector: [0, 1], k: 3, ...more } } });
const atlas = (more = {}) => ({
  $vectorSearch: { index: 'default', path: 'v', queryVector: [0, 1], limit: 3, numCandidates: 30, ...more },
});

/** Document n is the nth nearest to [0, 1]. */
const LINE = Array.from({ length: 400 }, (_, n) => ({ _id: n, v: [n, 1], g: n % 50, tags: [n % 7], n }));
await run({ insert: 'line', documents: [...LINE.toReversed(), { _id: 'none' }, { _id: 'text', v: 'a' }] });
await cosmosIndex('line');
await run({ createIndexes: 'line', indexes: [{ key: { g: 1 }, name: 'g' }] });
await run({
  createSearchIndexes: 'line',
  indexes: [{ type: 'vectorSearch', definition: definitionOf('euclidean', 'tags') }],
});
await regions.run(5_000);

test.each([
  [{}, [0, 1, 2], 5],
  [{ g: 49 }, [49, 99, 149], 5],
  [{ tags: { $in: [5] } }, [5, 12, 19], 5],
  [{ $or: [{ g: 48 }, { g: { $gt: 48 } }] }, [48, 49, 98], 5],
  [{ n: { $nin: [0, 2] } }, [1, 3, 4], 20],
  [{ n: { $gt: 397 } }, [398, 399], 402],
  [{ _id: 7 }, [7], 402],
  [{ g: 'none' }, [], 0],
])('a search filtered by %j finds the nearest matches', async (filter, expected, examinedMax) => {
  for (const stage of [cosmos({ filter }), atlas({ filter })]) {
    expect(await ids('line', stage)).toEqual(expected);
    const { executionStats } = await run({ explain: aggregate('line', stage) });
    expect(executionStats.executionStages.stage).toBe('VECTOR_SEARCH');
    expect(executionStats.totalDocsExamined).toBeLessThanOrEqual(examinedMax);
  }
});

test.each([
  ['COS', 'cosine', 0.8, 0.9],
  ['IP', 'dotProduct', 4, 2.5],
  ['L2', 'euclidean', Math.sqrt(18), 1 / (1 + Math.sqrt(18))],
])('each form has its own score for %s', async (name, similarity, cosmosScore, atlasScore) => {
  await run({ insert: name, documents: [{ _id: 1, v: [3, 4] }] });
  await cosmosIndex(name, { similarity: name });
  await run({ createSearchIndexes: name, indexes: [{ definition: definitionOf(similarity) }] });
  const scoreOf = async (stage, $meta) =>
    Number((await rows(name, stage, { $unset: 'v' }, { $set: { s: { $meta } } }))[0].s);
  expect(await scoreOf(cosmos(), 'searchScore')).toBeCloseTo(cosmosScore, 9);
  expect(await scoreOf(atlas(), 'vectorSearchScore')).toBeCloseTo(atlasScore, 9);
});

test("an index of Atlas's text search is stored, and listed as not queryable", async () => {
  const definition = { mappings: { dynamic: true } };
  await run({ insert: 'texts', documents: [{ _id: 1 }] });
  await run({ createSearchIndexes: 'texts', indexes: [{ name: 't', definition }] });
  await run({ insert: 'texts', documents: [{ _id: 2 }] });
  const listed = () => rows('texts', { $listSearchIndexes: {} });
  await expect.poll(listed).toMatchObject([{ name: 't', type: 'search', status: 'READY', queryable: false }]);
  expect((await run({ listIndexes: 'texts' })).cursor.firstBatch).toHaveLength(1);
  expect(await ids('texts', { $match: { _id: { $gt: 1 } } })).toEqual([2]);
  await run({ dropSearchIndex: 'texts', name: 't' });
  expect(await listed()).toEqual([]);
});

test('a nested pipeline and another region can search', async () => {
  const far = atlas({ queryVector: [500, 1], limit: 1 });
  expect(await ids('line', cosmos({ k: 1 }), { $unionWith: { coll: 'line', pipeline: [far] } })).toEqual([
    0, 399,
  ]);
  const [{ found }] = await rows('line', cosmos({ k: 1 }), {
    $lookup: { from: 'line', pipeline: [far], as: 'found' },
  });
  expect(found).toMatchObject([{ _id: 399 }]);
  const other = await regions.until(connectMongo(endpoint('B')));
  expect((await regions.until(other.run(aggregate('line', far)))).cursor.firstBatch).toMatchObject([
    { _id: 399 },
  ]);
});

test('a search index is listed, changed and dropped apart from the other indexes', async () => {
  const documents = [
    { _id: 'near', v: [1, 1] },
    { _id: 'parallel', v: [0, 9] },
  ];
  await run({ insert: 'life', documents });
  const create = (similarity) =>
    run({ createSearchIndexes: 'life', indexes: [{ definition: definitionOf(similarity) }] });
  const [{ id }] = (await create('euclidean')).indexesCreated;
  await create('euclidean');
  await expect(create('cosine')).rejects.toMatchObject({ code: 68 });
  await run({ dropIndexes: 'life', index: '*' });
  expect((await run({ listIndexes: 'life' })).cursor.firstBatch).toHaveLength(1);
  expect(await ids('life', atlas())).toEqual(['near', 'parallel']);
  await run({ updateSearchIndex: 'life', id, definition: definitionOf('cosine') });
  expect(await ids('life', atlas())).toEqual(['parallel', 'near']);
  await regions.run(5_000);
  expect(await rows('life', { $listSearchIndexes: { name: 'default' } })).toMatchObject([
    { id, status: 'READY', latestVersion: 1, latestDefinition: definitionOf('cosine') },
  ]);
  await run({ delete: 'life', deletes: [{ q: { _id: 'parallel' }, limit: 1 }] });
  expect(await ids('life', atlas())).toEqual(['near']);
  await run({ dropSearchIndex: 'life', name: 'default' });
  expect(await rows('life', { $listSearchIndexes: {} })).toEqual([]);
  await expect(rows('life', atlas())).rejects.toMatchObject({ code: 27 });
  await run({ delete: 'life', deletes: [{ q: {}, limit: 0 }] });
  await cosmosIndex('life', { dimensions: 3 });
});

test.each([
  [2, () => rows('line', cosmos({ vector: [1] }))],
  [2, () => rows('line', cosmos({ path: 'w' }))],
  [2, () => rows('line', cosmos({ k: 0 }))],
  [2, () => rows('line', atlas({ exact: true }))],
  [2, () => run({ insert: 'line', documents: [{ v: [1, 2, 3] }] })],
  [115, () => rows('line', { $search: { text: { query: 'a', path: 't' } } })],
  [115, () => rows('line', atlas({ filter: { $expr: true } }))],
  [2, () => run({ createSearchIndexes: 'line', indexes: [{ type: 'search', definition: { fields: [] } }] })],
  [40602, () => rows('line', { $limit: 1 }, atlas())],
  [40218, () => rows('line', { $set: { s: { $meta: 'searchScore' } } })],
  [40415, () => cosmosIndex('other', { numLists: 1 })],
  [67, () => cosmosIndex('other', {}, { unique: true })],
  [67, () => cosmosIndex('other', { dimensions: 5_000 })],
  [85, () => run({ updateSearchIndex: 'line', name: 'default', definition: definitionOf('cosine') })],
])('a mistake gets code %i (%#)', async (code, send) => {
  await expect(send()).rejects.toMatchObject({ code });
});
