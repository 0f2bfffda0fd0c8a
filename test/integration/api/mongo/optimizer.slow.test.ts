/** Random pipelines give the same results with and without the optimizer, the caches of joins and indexes. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { doc } from '../../../../src/api/mongo/bson/index.ts';
import { optimize, RULES } from '../../../../src/api/mongo/pipeline/optimizer.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';
import { correlated, join, numbers } from '../../../kit/mongo-shop.mjs';
import { runs } from '../../../kit/properties.ts';

const { run, aggregate } = await openMongoRegions({ regions: ['A'] });
const all = (name, stages) => aggregate(name, stages, { cursor: { batchSize: 1e6 } });

/** Changes nothing. No rule applies to it, and no join caches it, because it draws a random number. */
const BARRIER = { $redact: { $cond: [{ $gte: [{ $rand: {} }, 0] }, '$$KEEP', '$$PRUNE'] } };

function unoptimized(stages) {
  const nested = (spec, key) => ({
    ...spec,
    [key]: `plain-${spec[key]}`,
    pipeline: unoptimized(spec.pipeline ?? []),
  });
  const plain = (stage) => {
    if (stage.$lookup) return { $lookup: nested(stage.$lookup, 'from') };
    if (stage.$unionWith) return { $unionWith: nested(stage.$unionWith, 'coll') };
    return stage.$facet ? { $facet: { a: unoptimized(stage.$facet.a) } } : stage;
  };
  return [BARRIER, ...stages.flatMap((stage) => [plain(stage), BARRIER])];
}

const VALUES = [undefined, null, 1, 2, 'a', [], [1, 2], [{ a: 1 }], { a: 1 }];

/** Builds stages from a stream of random numbers. */
function stagesOf(draws, depth) {
  const pick = (...choices) => {
    const choice = choices[draws.next().value % choices.length];
    return typeof choice === 'function' ? choice() : choice;
  };
  const field = () => pick('a', 'b', 'n');
  const path = () => pick(field, field, 'a.a', 'j.a');
  const condition = () =>
    pick(
      1,
      2,
      null,
      [1, 2],
      { $ne: 1 },
      { $gte: 1 },
      { $in: [null, 2] },
      { $exists: true },
      { $type: 'null' },
    );
  const term = () => ({ [path()]: condition() });
  const match = () => ({
    $match: pick(
      term,
      term,
      () => ({ ...term(), ...term() }),
      () => ({ [pick('$or', '$nor')]: [term(), term()] }),
      () => ({ $expr: { $gte: [`$${path()}`, pick(null, 1, '$b')] } }),
      { $expr: false },
    ),
  });
  const slice = () => ({ [pick('$limit', '$skip')]: pick(1, 2, 5) });
  const sort = () => [{ $sort: { [path()]: pick(1, -1) } }, pick([], slice)];
  const unwind = (name) => ({
    $unwind: {
      path: name,
      ...pick({}, {}, { preserveNullAndEmptyArrays: true }, { includeArrayIndex: 'n' }),
    },
  });
  const reshape = () =>
    pick(
      { $set: { [path()]: `$${path()}` } },
      { $unset: path() },
      { $project: { a: '$b', b: '$a', n: 1 } },
      { $project: { [path()]: pick(0, 1) } },
      { $replaceWith: { a: '$n' } },
    );
  const group = () => [
    { $group: { _id: pick(`$${path()}`, { a: '$a', b: '$n' }), n: { $sum: 1 }, b: { $last: '$b' } } },
    pick([], { $match: { [pick('_id', '_id.a')]: condition() } }),
  ];
  const window = () => [
    {
      $setWindowFields: {
        sortBy: { n: -1 },
        output: { b: { $push: '$_id', window: { documents: [-1, pick(0, 2, 'unbounded')] } } },
      },
    },
    slice(),
  ];
  const source = () => (depth > 1 ? pick('c', 'v') : 'c');
  const inner = () => stagesOf(draws, Math.min(depth - 1, pick(0, 0, 0, 1)));
  const lookup = () => [
    pick(
      () => join(source(), path(), path()),
      () => join(source(), path(), path(), inner()),
      () => correlated(source(), `$${field()}`, `$${field()}`, inner()),
      () => ({
        $lookup: {
          from: source(),
          let: { k: '$n' },
          pipeline: [...inner(), pick(slice, { $set: { b: '$$k' } })],
          as: 'j',
        },
      }),
    ),
    pick([], unwind('$j'), [unwind('$j'), { $match: { 'j.a': condition() } }]),
  ];
  const nesting = [
    lookup,
    lookup,
    () => ({ $unionWith: { coll: source(), pipeline: inner() } }),
    () => ({ $facet: { a: stagesOf(draws, 0) } }),
  ];
  const simple = [
    match,
    match,
    match,
    slice,
    slice,
    sort,
    reshape,
    reshape,
    group,
    window,
    () => unwind(`$${field()}`),
  ];
  return numbers(1 + pick(0, 1, depth, depth + 1), () => pick(...simple, ...(depth > 0 ? nesting : []))).flat(
    3,
  );
}

test('the optimizer changes no result, also within views, $lookup, $unionWith and $facet', async () => {
  await run({
    insert: 'c',
    documents: VALUES.map((a, _id) => ({ _id, a, b: VALUES[(_id * 4) % 7], n: _id % 3 })),
  });
  for (const create of ['plain-c', 'v', 'plain-v']) await run({ create, viewOn: 'c', pipeline: [BARRIER] });
  const unused = new Set(RULES);
  const watched = RULES.map((rule) => (...stages) => {
    const replacement = rule(...stages);
    if (replacement) unused.delete(rule);
    return replacement;
  });
  const property = fc.property(
    fc.noBias(fc.iterator(fc.nat(), { minLength: Infinity, noHistory: true })),
    async (draws) => {
      const view = stagesOf(draws, 0);
      await run({ collMod: 'v', viewOn: 'c', pipeline: view });
      await run({ collMod: 'plain-v', viewOn: 'c', pipeline: unoptimized(view) });
      for (const name of 'cccccccvvv') {
        const stages = stagesOf(draws, 2);
        const plain = unoptimized(stages);
        optimize(stages.map(doc), watched);
        expect(optimize(plain.map(doc))).toEqual(plain.map(doc));
        expect(await all(name, stages), JSON.stringify({ name, view, stages })).toEqual(
          await all(`plain-${name}`, plain),
        );
      }
    },
  );
  await fc.assert(property, { numRuns: runs(160), endOnFailure: true });
  expect([...unused]).toEqual([]);
});

test.each([[[1, 2, 3, null, undefined]], [VALUES]])(
  '$last through an index finds what a sort finds (%#)',
  async (values) => {
    await run({ createIndexes: 'c', indexes: [{ key: { k: 1, a: 1, at: -1 }, name: 'i' }] });
    await run({
      insert: 'c',
      documents: numbers(90, (_id) => ({
        _id,
        k: _id % 4,
        a: values[_id % values.length],
        at: (_id * 7) % 90,
      })),
    });
    for (const k of [1, { $in: [1, 2] }])
      for (const sign of [1, -1]) {
        const stages = [
          { $match: { k } },
          { $sort: { a: sign, at: -sign } },
          { $group: { _id: '$a', last: { $last: '$_id' } } },
        ];
        expect(await all('c', stages)).toEqual(await all('c', unoptimized(stages)));
      }
  },
);
