import { expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run, find, aggregate } = await openMongoRegions({ regions: ['A'] });
const point = (x: number) => ({ type: 'Point', coordinates: [x, 0] });

test('a nested pipeline starts with $geoNear, also near a variable', async () => {
  await run({ createIndexes: 'shops', indexes: [{ key: { at: '2dsphere' }, name: 'at' }] });
  await run({ insert: 'shops', documents: [0, 9].map((_id) => ({ _id, at: point(_id) })) });
  await run({ insert: 'c', documents: [1, 8].map((_id) => ({ _id, home: point(_id) })) });
  const nearest = (near: unknown) => [{ $geoNear: { near, distanceField: 'd' } }, { $limit: 1 }];
  const $lookup = { from: 'shops', let: { home: '$home' }, pipeline: nearest('$$home'), as: 'shops' };
  expect((await aggregate('c', [{ $lookup }])).map(({ shops }) => idsOf(shops))).toEqual([[0], [9]]);
  const $unionWith = { coll: 'shops', pipeline: nearest(point(7)) };
  expect(idsOf(await aggregate('c', [{ $unionWith }]))).toEqual([1, 8, 9]);
});

test.each([String.raw`^\Q\\E.*\\Q\E`, String.raw`^(.)\E.*\1Q\E+`])(
  '%s ignores a stray end of quoting',
  async ($regex) => {
    await run({ insert: 'c', documents: [String.raw`\x\Q`, 'xQ'].map((_id) => ({ _id })) });
    expect(idsOf(await find('c', { filter: { _id: { $regex } } }))).toEqual([String.raw`\x\Q`]);
  },
);

test('a wildcard projection may be nested', async () => {
  const wildcardProjection = { a: { b: 1 } };
  await run({ createIndexes: 'c', indexes: [{ key: { '$**': 1 }, name: 'all', wildcardProjection }] });
  await run({ insert: 'c', documents: [{ _id: 1, a: { b: 1, c: 1 } }] });
  const planOf = async (filter: object) =>
    JSON.stringify((await run({ explain: { find: 'c', filter } })).queryPlanner.winningPlan);
  expect(await planOf({ 'a.b': 1 })).toContain('IXSCAN');
  expect(await planOf({ 'a.c': 1 })).not.toContain('IXSCAN');
});

test('the commands of the plan cache find it empty, and a negative wtimeout is none', async () => {
  await run({ insert: 'c', documents: [{}], writeConcern: { w: 1, wtimeout: -1 } });
  await run({ planCacheClear: 'c', query: { a: 1 } });
  expect((await run({ planCacheListFilters: 'c' })).filters).toEqual([]);
});
