/** What the planner's rewrites read, and that they change no result. */
import { expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const { endpoint, run, find, aggregate } = await openMongoRegions({ regions: ['A'] });
const watched = (read) => watchScans(endpoint('A'), read);
const fill = async (documents) => {
  const indexes = [{ b: 1 }, { dev: 1, at: -1 }].map((key) => ({ key, name: Object.keys(key)[0] }));
  await run({ createIndexes: 'c', indexes });
  await run({ insert: 'c', documents });
};
/** The index plays no part behind `$limit`. */
const unplanned = (stages) =>
  aggregate(
    'c',
    stages.flatMap((stage) => [{ $limit: 1e6 }, stage]),
  );
const LATEST = [{ $sort: { dev: 1, at: -1 } }, { $group: { _id: '$dev', doc: { $first: '$$ROOT' } } }];

test('a query loads only the documents that it returns', async () => {
  await fill(Array.from({ length: 1000 }, (_, n) => ({ _id: n, b: n, dev: n % 10, at: n, list: [1] })));
  const join = { $lookup: { from: 'none', as: 'x', localField: 'b', foreignField: 'b' } };
  for (const stage of [{ $addFields: { x: 1 } }, join, { $unwind: '$list' }, { $project: { 'k.x': 0 } }])
    expect(await watched(() => aggregate('c', [stage, { $match: { b: 7 } }]))).toMatchObject({
      result: [{ _id: 7 }],
      loaded: 1,
    });
  const renamed = [{ $project: { x: '$b' } }, { $match: { x: { $gte: 7 } } }, { $limit: 1 }];
  expect(await watched(() => aggregate('c', renamed))).toMatchObject({ result: [{ x: 7 }], loaded: 1 });
  expect(await watched(() => aggregate('c', LATEST))).toMatchObject({
    result: await unplanned(LATEST),
    loaded: 10,
  });
  for (const at of [11, 501, 991]) {
    const filter = { dev: 1, $or: [{ at: { $lt: at } }, { at, _id: { $lt: 5 } }] };
    const page = await watched(() => find('c', { filter, sort: { at: -1 }, limit: 5 }));
    expect(page.result[0].at).toBe(at - 10);
    expect(page.loaded).toBeLessThanOrEqual(11);
  }
  for (const [skip, ids] of [
    [900, [900, 901, 902]],
    [999, [999]],
    [5000, []],
  ]) {
    const stages = [{ $sort: { b: 1 } }, { $skip: skip }, { $limit: 3 }, { $set: { x: 1 } }];
    for (const read of [() => find('c', { sort: { b: 1 }, skip, limit: 3 }), () => aggregate('c', stages)]) {
      const { result, loaded } = await watched(read);
      expect([idsOf(result), loaded]).toEqual([ids, ids.length]);
    }
  }
});

test('the rewrites change no result', async () => {
  const values = [undefined, null, 1, 2, 'a', [], [1, 2], [{ x: 1 }], { x: 1 }];
  await fill(values.flatMap((b, n) => values.map((dev, m) => ({ _id: 10 * n + m, b, dev, at: 10 * n + m }))));
  const stages = [
    ...[{ $set: { b: '$dev' } }, { $set: { b: '$dev.x' } }, { $set: { 'b.x': 1 } }, { $set: { b: 'dev' } }],
    ...[{ $project: { dev: 1 } }, { $project: { b: '$dev', dev: '$b' } }, { $project: { _id: 1 } }],
    ...[{ $project: { b: { x: 0 } } }, { $project: { dev: { $literal: 0 } } }, { $unset: 'b.x' }],
    ...[{ $unwind: '$b' }, { $unwind: { path: '$dev', includeArrayIndex: 'b' } }],
  ];
  const filters = [
    ...[{ b: 1 }, { b: null, dev: { $ne: 2 } }, { 'b.x': 1 }, { $nor: [{ b: 1 }, { dev: 1, at: 22 }] }],
    { $expr: { $gt: ['$b', '$dev'] } },
  ];
  const sorted = (rows) => rows.map((row) => JSON.stringify(row)).sort();
  const pipelines = [
    ...stages.flatMap((stage) => filters.map(($match) => [stage, { $match }])),
    LATEST,
    [{ $sort: { b: 1, _id: 1 } }, { $skip: 40 }],
  ];
  for (const pipeline of pipelines) {
    const all = [...pipeline, { $group: { _id: 0, rows: { $push: '$$ROOT' } } }];
    const [planned, plain] = [await aggregate('c', all), await unplanned(all)];
    expect(sorted(planned[0]?.rows ?? []), JSON.stringify(pipeline)).toEqual(sorted(plain[0]?.rows ?? []));
  }
});
