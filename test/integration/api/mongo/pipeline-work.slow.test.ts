/** The documents that pipelines read, and the work that requests do between two offers to yield. */
import { expect, test, vi } from 'vitest';
import { Sum } from '../../../../src/api/mongo/expression/index.ts';
import { WorkBudget } from '../../../../src/base/index.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';
import * as shop from '../../../kit/mongo-shop.mjs';

const { regions, run, rows, find, aggregate, start, connect } = await openMongoRegions({ regions: ['A'] });
const { numbers, windowed } = shop;
const fill = (count, of = () => ({})) =>
  run({ insert: 'c', documents: numbers(count, (_id) => ({ _id, ...of(_id) })) });

test('joins, views, unions, windows and searches read only what they need', async () => {
  for (const command of shop.shopOf(1000)) await run(command);
  await run({ profile: 2 });
  for (const [comment, [command, readMax]] of Object.entries(shop.SHAPES)) {
    expect((await rows({ ...command, comment })).length, comment).toBeGreaterThan(0);
    const [{ docsExamined }] = await find('system.profile', { filter: { 'command.comment': comment } });
    expect.soft(docsExamined, comment).toBeLessThanOrEqual(readMax);
  }
  await run({ profile: 0 });
});

/** A command's reply, and its work in request units: in all, and the most without an offer to yield. */
async function metered(command) {
  let stretch = 0;
  const work = { total: 0, longest: 0 };
  const { add, turn } = WorkBudget.prototype;
  WorkBudget.prototype.add = function (amount) {
    work.total += amount / 2 ** 20;
    add.call(this, amount);
    stretch += amount / 2 ** 20;
    work.longest = Math.max(work.longest, stretch);
  };
  WorkBudget.prototype.turn = function () {
    stretch = 0;
    return turn.call(this);
  };
  try {
    return { reply: await run(command), ...work };
  } finally {
    Object.assign(WorkBudget.prototype, { add, turn });
  }
}

/** 2000, after quadratic work: a search from a later position scans the array. */
const SLOW = {
  $let: {
    vars: shop.countOfCommon(2000).$let.vars,
    in: { $size: { $filter: { input: '$$a', cond: { $indexOfArray: ['$$a', '$$this', 1] } } } },
  },
};
const HOLDS = { $expr: { $eq: [SLOW, 2000] } };
const MANY = { $reverseArray: { $range: [0, 50_000] } };
const [TEXT, PATTERN] = [`${'a'.repeat(700)} ab`, '(a+)(?=b)'];
const piped = (...stages) => shop.aggregate('c', ...stages);
const updating = (...updates) => ({ update: 'c', updates });
const FOUND = { cursor: { firstBatch: [{ _id: 0 }] } };
const giving = (w = 2000) => ({ cursor: { firstBatch: [{ w }] } });

test.each([
  ['$project', piped({ $project: { v: SLOW, w: { $avg: [SLOW, SLOW] } } }), giving()],
  ['$match', piped({ $skip: 0 }, { $match: HOLDS }), FOUND],
  ['$group', piped({ $group: { _id: SLOW, w: { $sum: SLOW } } }), giving()],
  [
    '$bucketAuto',
    piped({ $bucketAuto: { groupBy: SLOW, buckets: 1, output: { w: { $sum: SLOW } } } }),
    giving(),
  ],
  ['$redact', piped({ $redact: { $cond: [SLOW, '$$DESCEND', '$$PRUNE'] } }), FOUND],
  ['a window', piped(windowed({ $sum: SLOW }, { partitionBy: SLOW })), giving()],
  ['$lookup', piped(shop.correlated('c', SLOW, '$_id')), FOUND],
  ['$setUnion', piped({ $set: { w: { $last: { $setUnion: [MANY, [1]] } } } }), giving(49_999)],
  [
    '$sortArray',
    piped({ $set: { w: { $last: { $sortArray: { input: MANY, sortBy: 1 } } } } }),
    giving(49_999),
  ],
  ['find', shop.find('c', HOLDS, { projection: { w: SLOW } }), giving()],
  ['let', { ...piped({ $set: { w: '$$v' } }), let: { v: SLOW } }, giving()],
  ['$regexMatch', piped({ $set: { w: { $regexMatch: { input: TEXT, regex: PATTERN } } } }), giving(true)],
  ['$regex', piped({ $set: { t: TEXT } }, { $match: { t: { $regex: PATTERN } } }), FOUND],
  ['count', { count: 'c', query: HOLDS }, { n: 1 }],
  [
    'an update',
    { findAndModify: 'c', query: HOLDS, update: [{ $set: { w: SLOW } }], new: true },
    { value: { w: 2000 } },
  ],
  [
    'a bulk of upserts',
    updating(...numbers(3, (_id) => ({ q: { _id }, u: [{ $set: { w: SLOW } }], upsert: true }))),
    { n: 3, nModified: 1 },
  ],
  [
    'an update that draws',
    { findAndModify: 'c', update: [{ $set: { r: { $rand: {} }, v: SLOW } }], fields: { w: SLOW } },
    { value: { w: 2000 } },
  ],
  ['a delete', { delete: 'c', deletes: [{ q: HOLDS, limit: 0 }] }, { n: 1 }],
  ['a validator', { insert: 'checked', documents: [{ _id: 1 }, { _id: 2 }] }, { n: 2 }],
])('a long expression yields in %s', async (_, command, expected) => {
  await fill(1);
  await run({ create: 'checked', validator: HOLDS });
  const { reply, total, longest } = await metered(command);
  expect(reply).toMatchObject(expected);
  expect(total).toBeGreaterThan(9);
  expect(longest).toBeLessThan(4);
});

const SIZE = 600;
/** Of these conditions only the last holds, and only for the last element. */
const lastOf = (path) => ({ $or: numbers(SIZE, (n) => ({ [path]: { $gte: 2 * SIZE - 2 - n } })) });
const LAST = { k: SIZE - 1 };
const changing = (update, more) => ({
  findAndModify: 'c',
  update,
  new: true,
  fields: { s: { $slice: -1 } },
  ...more,
});
const endingIn = (last) => ({ value: { s: [last] } });
const counting = (query) => ({ count: 'c', query });

test.each([
  ['$or', counting({ ...lastOf('s.k'), ...HOLDS }), { n: 1 }],
  ['$not', counting({ s: { $not: { $elemMatch: lastOf('k') } } }), { n: 0 }],
  [
    '$in',
    counting({
      t: {
        $in: numbers(SIZE, (n) => ({ $regularExpression: { pattern: `w${SIZE - 1 + n}`, options: '' } })),
      },
    }),
    { n: 1 },
  ],
  [
    '$jsonSchema',
    counting({
      $jsonSchema: { properties: { t: { items: { oneOf: numbers(SIZE, (n) => ({ enum: [`w${n}`] })) } } } },
    }),
    { n: 1 },
  ],
  [
    'a projection',
    shop.find('c', {}, { projection: { s: { $elemMatch: lastOf('k') } } }),
    { cursor: { firstBatch: [{ s: [LAST] }] } },
  ],
  [
    'a positional update',
    changing({ $inc: { 's.$.k': 1 } }, { query: lastOf('s.k') }),
    endingIn({ k: SIZE }),
  ],
  ['$pull', changing({ $pull: { s: lastOf('k') } }), endingIn({ k: SIZE - 2 })],
  [
    'arrayFilters',
    changing(
      { $inc: Object.fromEntries(numbers(SIZE, (n) => [`s.$[e${n}].v`, n])) },
      { arrayFilters: numbers(SIZE, (n) => ({ [`e${n}.k`]: n })) },
    ),
    endingIn({ ...LAST, v: SIZE - 1 }),
  ],
])('many conditions on a long array yield in %s', async (_, command, expected) => {
  await fill(1, () => ({ s: numbers(SIZE, (k) => ({ k })), t: numbers(SIZE, (n) => `w${n}`) }));
  const { reply, total, longest } = await metered(command);
  expect(reply).toMatchObject(expected);
  expect(total).toBeGreaterThan(9);
  expect(longest).toBeLessThan(6);
});

test.each([
  ['$in', { _id: { $in: numbers(20_000, (n) => 3 * n) } }, 4],
  ['$nin', { _id: { $nin: numbers(20_000, (n) => 3 * n) } }, 6],
  ['$or', { $or: numbers(2_000, (n) => ({ _id: { $gte: 3 * n, $lt: 3 * n + 1 } })) }, 4],
])('a long %s is planned in many steps', async (_, query, n) => {
  await fill(10);
  const finish = vi.spyOn(WorkBudget.prototype, 'finish');
  const turn = vi.spyOn(WorkBudget.prototype, 'turn');
  const reply = await run(counting(query));
  const offers = turn.mock.contexts.filter((budget) => finish.mock.contexts.includes(budget));
  vi.restoreAllMocks();
  expect(reply.n).toBe(n);
  expect(offers.length).toBeGreaterThan(100);
});

test('the only field of a group key is null where it is missing', async () => {
  await fill(2, (n) => (n ? { a: null } : {}));
  const stages = [
    { $group: { _id: { k: '$a' }, n: { $sum: 1 } } },
    { $match: { $expr: { $eq: ['$_id.k', null] } } },
  ];
  expect(await rows(piped(...stages))).toEqual([{ _id: { k: null }, n: 2 }]);
});

test('$reduce appends arrays with linear work, and changes no operand', async () => {
  await fill(1, () => ({ first: [0] }));
  const flat = (input) => ({
    $reduce: { input, initialValue: '$first', in: { $concatArrays: ['$$value', '$$this'] } },
  });
  const w = { $sum: flat({ $map: { input: { $range: [0, 5000] }, in: { $range: [0, 20] } } }) };
  const { reply, total } = await metered(
    piped({ $set: { w, few: flat([[], [1], [[2]]]), none: flat([[1], null, [2]]) } }),
  );
  expect(reply.cursor.firstBatch).toEqual([{ _id: 0, first: [0], w: 950_000, few: [0, 1, [2]], none: null }]);
  expect(total).toBeLessThan(20);
});

test('$reduce flattens 100,000 values, and $filter searches 9,000 in 9,000', async () => {
  await fill(1000);
  const searching = [{ $limit: 1 }, { $project: { n: shop.countOfCommon(9000) } }];
  for (const [stages, n] of [
    [shop.FLATTENING, 100_000],
    [searching, 9000],
  ]) {
    const { reply, longest } = await metered(piped(...stages));
    expect(reply.cursor.firstBatch).toMatchObject([{ n }]);
    expect(longest).toBeLessThan(4);
  }
});

test('a long expression yields in the filter of a change stream', async () => {
  await run({ create: 'c' });
  const count = JSON.parse(JSON.stringify(SLOW).replace('$_id', '$ns'));
  const $match = { $expr: { $eq: [count, '$fullDocument.n'] } };
  const { cursor } = await run(piped({ $changeStream: {} }, { $match }));
  await fill(8, (n) => ({ n: 1999 + n }));
  const { reply, longest } = await metered({ getMore: cursor.id, collection: 'c' });
  expect(reply.cursor.nextBatch).toMatchObject([{ fullDocument: { n: 2000 } }]);
  expect(longest).toBeLessThan(4);
});

test('a change stream tests a random filter once for each event', async () => {
  await run({ create: 'c' });
  const $match = { $expr: { $lt: [{ $rand: {} }, 0.5] } };
  const { cursor } = await run(piped({ $changeStream: {} }, { $match }));
  await fill(400);
  let count = 0;
  for (let round = 0; round < 5; round++)
    count += (await run({ getMore: cursor.id, collection: 'c' })).cursor.nextBatch.length;
  expect(Math.abs(count - 200)).toBeLessThan(50);
});

test('a slow update loses no concurrent one', async () => {
  await fill(1, () => ({ n: 0 }));
  const other = await connect('A');
  const slow = updating({ q: { _id: 0 }, u: [{ $set: { n: { $add: ['$n', SLOW] } } }] });
  const quick = async () => {
    for (let count = 0; count < 20; count++)
      await other.start(updating({ q: { _id: 0 }, u: { $inc: { n: 1 } } }));
  };
  await regions.until(Promise.all([start(slow), (await connect('A')).start(slow), quick()]));
  expect(await find('c')).toEqual([{ _id: 0, n: 4020 }]);
});

test('an unwound join streams matches of over 100 MiB', async () => {
  await fill(120, () => ({ k: 1 }));
  const join = [{ $limit: 1 }, shop.join('c', 'k', 'k', [{ $set: { large: 'x'.repeat(2 ** 20) } }])];
  expect(await aggregate('c', [...join, { $unwind: '$j' }, { $count: 'n' }])).toEqual([{ n: 120 }]);
  await expect(aggregate('c', join)).rejects.toMatchObject({ code: 146 });
});

test('a sliding window evaluates each row once, and combines a few sums for each', async () => {
  await fill(600, (n) => ({ n }));
  const sums = vi.spyOn(Sum.prototype, 'plus');
  const fields = [
    ...['$avg', '$min', '$stdDevPop', '$last', '$addToSet'].map((name) => ({ [name]: '$n' })),
    ...[{ $maxN: { input: '$n', n: 2 } }, { $median: { input: '$n', method: 'approximate' } }],
    ...[{ $covariancePop: ['$n', '$n'] }, { $integral: { input: '$n' } }],
  ];
  for (const field of fields) {
    const stage = windowed({ ...field, window: { documents: [-300, 0] } });
    // A row that is evaluated counts a thousandth of a unit, so starting again for each would cost 130.
    expect((await metered(piped(stage, { $count: 'n' }))).total, JSON.stringify(field)).toBeLessThan(6);
  }
  expect(sums.mock.calls.length).toBeLessThan(3 * 600);
});

test('a sliding window gives what $group gives for its rows', async () => {
  const values = [3, null, 1e30, -2, 'a', 2.5, undefined, 3, [1], 7, { $numberLong: '4' }, 3];
  await fill(24, (n) => ({ v: values[n % 12], n: (n * 7) % 5 }));
  const fields = [
    ...['$sum', '$avg', '$min', '$max', '$first', '$last', '$push', '$addToSet', '$stdDevSamp'].map(
      (name) => ({ [name]: '$v' }),
    ),
    ...['$firstN', '$lastN', '$minN', '$maxN'].map((name) => ({ [name]: { input: '$v', n: 2 } })),
    ...['$topN', '$bottomN'].map((name) => ({ [name]: { sortBy: { n: 1 }, output: '$_id', n: 2 } })),
    { $percentile: { input: '$v', p: [0.2, 0.9], method: 'approximate' } },
  ];
  const named = (more) =>
    Object.fromEntries(fields.map((one) => [Object.keys(one)[0].slice(1), { ...one, ...more }]));
  const tidy = [
    {
      $set: {
        addToSet: { $setUnion: '$addToSet' },
        stdDevSamp: { $round: [{ $ln: { $add: [1, '$stdDevSamp'] } }, 9] },
      },
    },
    { $unset: ['v', 'n'] },
  ];
  for (const [low, high] of [
    [-3, 0],
    [0, 30],
    [-1, 2],
    [-30, 1],
  ])
    for (const kind of ['documents', 'range']) {
      const output = named({ window: { [kind]: [low, high] } });
      for (const row of await aggregate('c', [
        { $setWindowFields: { sortBy: { _id: 1 }, output } },
        ...tidy,
      ])) {
        const inside = { $match: { _id: { $gte: row._id + low, $lte: row._id + high } } };
        expect([row]).toEqual(
          await aggregate('c', [inside, { $group: { _id: row._id, ...named() } }, ...tidy]),
        );
      }
    }
});

test('a view in another database joins within that database', async () => {
  await fill(1);
  await run({ insert: 'c', documents: [{ _id: 'other' }], $db: 'other' });
  await run({ create: 'v', viewOn: 'none', pipeline: [{ $unionWith: 'c' }], $db: 'other' });
  const $lookup = { from: { db: 'other', coll: 'v' }, pipeline: [{ $unionWith: 'c' }], as: 'j' };
  expect(await aggregate('c', [{ $lookup }])).toEqual([{ _id: 0, j: [{ _id: 'other' }, { _id: 0 }] }]);
});
