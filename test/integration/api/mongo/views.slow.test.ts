import { beforeEach, expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, crash, connect, run, rows, find, aggregate } = await openMongoRegions();
const view = (create, viewOn, pipeline = [], more = {}) => run({ create, viewOn, pipeline, ...more });
const collation = { locale: 'en', strength: 2 };
beforeEach(async () => {
  const documents = [
    { _id: 1, n: 1, s: 'A', next: 2 },
    { _id: 2, n: 2, s: 'b', next: 3 },
    { _id: 3, n: 3, s: 'a', next: 1 },
  ];
  await run({ insert: 'c', documents });
  await view('v', 'c', [{ $match: { n: { $gt: 1 } } }]);
});

test('find, count, distinct and aggregate read a view on a view, also after a restart', async () => {
  await view('w', 'v', [{ $set: { n: { $multiply: ['$n', 10] } } }]);
  expect(await find('w', { sort: { n: -1 }, limit: 1, projection: { n: 1 } })).toEqual([{ _id: 3, n: 30 }]);
  expect(idsOf(await find('w', { filter: { n: 20 } }))).toEqual([2]);
  expect(idsOf(await find('w', { sort: { $natural: -1 } }))).toEqual([3, 2]);
  expect((await run({ count: 'w', skip: 1 })).n).toBe(1);
  expect((await run({ count: 'w', query: { n: 2 } })).n).toBe(0);
  expect((await run({ distinct: 'w', key: 'n' })).values).toEqual([20, 30]);
  await regions.run(2000);
  crash('B');
  await regions.start('B');
  const total = await (await connect('B')).aggregate('w', [{ $group: { _id: 0, n: { $sum: '$n' } } }]);
  expect(total).toEqual([{ _id: 0, n: 50 }]);
});

test('$lookup, $unionWith and $graphLookup read a view', async () => {
  const joined = async (stage) => (await aggregate('c', [stage])).map(({ to }) => idsOf(to));
  const $lookup = { from: 'v', localField: 'next', foreignField: '_id', as: 'to' };
  const edges = { from: 'v', startWith: '$next', connectFromField: 'next', connectToField: '_id', as: 'to' };
  const pipeline = [{ $match: { $expr: { $gt: ['$n', '$$n'] } } }];
  expect(await joined({ $lookup })).toEqual([[2], [3], []]);
  expect(await joined({ $lookup: { from: 'v', let: { n: '$n' }, pipeline, as: 'to' } })).toEqual([
    [2, 3],
    [3],
    [],
  ]);
  expect(await joined({ $graphLookup: edges })).toEqual([[2, 3], [3], []]);
  expect(idsOf(await aggregate('v', [{ $unionWith: 'v' }]))).toEqual([2, 3, 2, 3]);
});

test.each([
  [{ $project: { n: 1 } }, { n: 2 }, [2], 1],
  [{ $project: { s: 0 } }, { n: 2 }, [2], 1],
  [{ $project: { s: 1 } }, { _id: 2 }, [2], 1],
  [{ $set: { s: 1 } }, { $and: [{ n: 2 }, { s: 1 }] }, [2], 1],
  [{ $project: { s: 1 } }, { n: null }, [1, 2, 3], 3],
  [{ $project: { n: '$next' } }, { n: 2 }, [1], 3],
  [{ $unset: 'n' }, { n: { $exists: false } }, [1, 2, 3], 3],
  [{ $skip: 1 }, { n: 2 }, [2], 3],
])('behind %j, the filter %j finds %j and reads %i documents', async (stage, filter, ids, examined) => {
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await view('w', 'c', [stage]);
  expect(idsOf(await find('w', { filter }))).toEqual(ids);
  expect((await run({ explain: { find: 'w', filter } })).executionStats.totalDocsExamined).toBe(examined);
});

test("a view has its own collation, and not its source's", async () => {
  await view('loose', 'c', [], { collation });
  expect(idsOf(await find('loose', { filter: { s: 'a' } }))).toEqual([1, 3]);
  expect(await find('loose', { collation: { ...collation, caseLevel: false } })).toHaveLength(3);
  await run({ create: 'd', collation });
  await run({ insert: 'd', documents: [{ _id: 1, s: 'A' }] });
  await view('exact', 'd', [{ $match: { s: 'a' } }]);
  expect([await find('exact'), await aggregate('none', [{ $unionWith: 'exact' }])]).toEqual([[], []]);
  for (const refused of [
    () => find('loose', { collation: { locale: 'fr' } }),
    () => aggregate('c', [{ $unionWith: 'loose' }]),
    () => view('w', 'loose'),
  ])
    await expect(refused()).rejects.toMatchObject({ code: 167 });
});

test('collMod changes a view, listCollections shows it, and drop leaves its source', async () => {
  const pipeline = [{ $limit: 1 }];
  await run({ collMod: 'v', viewOn: 'c', pipeline });
  expect(idsOf(await find('v'))).toEqual([1]);
  expect(await rows({ listCollections: 1, filter: { type: 'view' } })).toEqual([
    { name: 'v', type: 'view', options: { viewOn: 'c', pipeline }, info: { readOnly: true } },
  ]);
  expect(await run({ dbStats: 1 })).toMatchObject({ collections: 1, views: 1, objects: 3 });
  const { avgObjSize, dataSize } = await run({ dbStats: 1 });
  expect(avgObjSize).toBeCloseTo(dataSize / 3);
  await run({ drop: 'v' });
  expect([await find('v'), await find('c')].map(idsOf)).toEqual([[], [1, 2, 3]]);
});

test.each([
  [166, { insert: 'v', documents: [{}] }],
  [166, { update: 'v', updates: [{ q: {}, u: {}, upsert: true }] }],
  [166, { delete: 'v', deletes: [{ q: {}, limit: 0 }] }],
  [166, { findAndModify: 'v', remove: true }],
  [166, { createIndexes: 'v', indexes: [{ key: { n: 1 }, name: 'n' }] }],
  [166, { aggregate: 'c', pipeline: [{ $merge: 'v' }], cursor: {} }],
  [166, { aggregate: 'c', pipeline: [{ $out: 'v' }], cursor: {} }],
  [166, { aggregate: 'v', pipeline: [{ $changeStream: {} }], cursor: {} }],
  [166, { renameCollection: 'mongo.v', to: 'mongo.w', $db: 'admin' }],
  [48, { renameCollection: 'mongo.c', to: 'mongo.v', dropTarget: true, $db: 'admin' }],
  [48, { create: 'v', viewOn: 'c' }],
  [167, { create: 'w', viewOn: 'c', pipeline: [{ $out: 'x' }] }],
  [40324, { create: 'w', viewOn: 'c', pipeline: [{ $nonsense: 1 }] }],
  [5, { collMod: 'v', viewOn: 'v' }],
  [5, { create: 'w', viewOn: 'c', pipeline: [{ $facet: { all: [{ $unionWith: 'w' }] } }] }],
  [72, { collMod: 'c', viewOn: 'v' }],
])('code %i refuses %j', async (code, command) => {
  await expect(run(command)).rejects.toMatchObject({ code });
  expect(idsOf(await find('v'))).toEqual([2, 3]);
});
