/** The expected documents are those that MongoDB 7.0 has in each index. */
import { expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const { regions, endpoint, run, find, connect } = await openMongoRegions();
const index = (partialFilterExpression, more = {}) =>
  run({ createIndexes: 'c', indexes: [{ key: { k: 1 }, name: 'x', partialFilterExpression, ...more }] });

const [MIN, MAX] = [{ $minKey: 1 }, { $maxKey: 1 }];
const PATTERN = { $regularExpression: { pattern: 'a', options: '' } };
const POINT = { type: 'Point', coordinates: [1, 1] };
const VALUES = {
  ...{ missing: undefined, nul: null, one: 1, text: 'a', empty: [], a1: [1], a12: [1, 2], nested: [[1, 2]] },
  ...{ ne: [[]], an: [null], min: MIN, max: MAX, re: PATTERN, docs: [{ b: 1 }, { c: 1 }], pt: POINT },
};
const allBut = (name) => Object.keys(VALUES).filter((one) => one !== name);

test.each([
  [{ n: [1, 2] }, ['a12', 'nested']],
  [{ n: [] }, ['empty', 'ne']],
  [{ n: { $lte: [1] } }, ['empty', 'a1', 'ne', 'an']],
  [{ n: { $in: [[1, 2], 1] } }, ['one', 'a1', 'a12', 'nested']],
  [{ n: { $in: [PATTERN] } }, ['text', 're']],
  [{ n: { $eq: PATTERN } }, ['re']],
  [{ n: { $gt: MIN } }, allBut('min')],
  [{ n: { $lt: MAX } }, allBut('max')],
  [{ n: null }, ['missing', 'nul', 'an']],
  [{ n: { $type: 'null' } }, ['nul', 'an']],
  [{ n: { $type: 'undefined' } }, []],
  [{ n: { $all: [1, 2] } }, ['a12']],
  [{ n: { $geoIntersects: { $geometry: POINT } } }, ['pt']],
  [{ n: { $geoWithin: { $centerSphere: [[1, 1], 0.1] } } }, ['a12', 'nested', 'pt']],
  [{ 'n.0': 1 }, ['a1', 'a12']],
  [{ $comment: 'x', _id: 'one' }, ['one']],
])(
  'the partial filter %j covers %j, and a query with that filter reads no other',
  async (filter, covered) => {
    await run({ insert: 'c', documents: Object.entries(VALUES).map(([k, n]) => ({ _id: k, k, n })) });
    await index(filter, { unique: true });
    const expected = covered.toSorted();
    expect(idsOf(await find('c', { hint: 'x' }))).toEqual(expected);
    const { result, loaded } = await watchScans(endpoint('A'), () => find('c', { filter }));
    expect(idsOf(result).sort()).toEqual(expected);
    expect(loaded).toBeLessThanOrEqual(covered.length);
    await regions.run(2000);
    expect(idsOf(await (await connect('B')).find('c', { hint: 'x' }))).toEqual(expected);
  },
);

test('a document enters and leaves a unique index with its updates, under the collation', async () => {
  await index({ tags: ['a', 'b'] }, { unique: true, collation: { locale: 'en', strength: 2 } });
  const tag = (_id, tags) => run({ update: 'c', updates: [{ q: { _id }, u: { k: 1, tags }, upsert: true }] });
  await tag(1, ['A', 'b']);
  await tag(2, ['b', 'a']);
  await expect(tag(2, ['a', 'B'])).rejects.toMatchObject({ code: 11000 });
  await tag(1, ['a']);
  await tag(2, ['a', 'B']);
  expect(idsOf(await find('c', { hint: 'x' }))).toEqual([2]);
  // Without the index's collation, the query matches other documents than the index has.
  expect(idsOf(await find('c', { filter: { k: 1, tags: ['a'] } }))).toEqual([1]);
});

test.each([
  [67, { n: PATTERN }],
  [67, { n: { $all: [] } }],
  [67, { n: { $exists: false } }],
  [67, { $nor: [{ n: 1 }] }],
  [2, { n: { $type: 'unknown' } }],
])('createIndexes gives code %i for the partial filter %j', async (code, filter) => {
  await expect(index(filter)).rejects.toMatchObject({ code });
});

test('an index keeps its definition when another one is added, and a malformed filter of old stays valid', async () => {
  await index({ n: { $type: 'long' } }, { unique: true });
  await index({ $or: [] }, { name: 'old' });
  const stored = () =>
    Object.values(endpoint('A').engine.account.containers).find(
      ({ definition, dropped }) => definition.model && !dropped,
    ).definition.model;
  const before = stored();
  await index({ n: 1 }, { name: 'y' });
  expect(stored().uniqueKeys).toEqual(before.uniqueKeys);
  expect(stored().sortedIndexes.slice(0, -1)).toEqual(before.sortedIndexes);
});
