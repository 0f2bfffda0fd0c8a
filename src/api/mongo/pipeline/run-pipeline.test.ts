import { expect, test } from 'vitest';
import { WorkBudget } from '../../../base/index.ts';
import { DateTime, Decimal128, doc, double, parseCollation, toItemBytes } from '../bson/index.ts';
import { Evaluator } from '../expression/index.ts';
import { RowDecoder } from '../query/row-matcher.ts';
import { fieldsNeeded, runPipeline } from './index.ts';

const ITEMS = [
  {
    _id: 1,
    kind: 'a',
    n: 5,
    tags: [
      { x: 1, y: 2 },
      { x: 2, y: 1 },
    ],
    next: 2,
    at: [0, 0],
    text: 'Running dogs',
  },
  { _id: 2, kind: 'A', n: null, tags: [], next: 3, at: [5, 5], text: 'a dog and a cat' },
  { _id: 3, kind: 'a', n: 1, next: 1 },
].map(doc);

async function aggregate(literals, extra = {}) {
  const stages = literals.map(doc);
  async function* read(fields) {
    for (const item of ITEMS) yield [new RowDecoder(fields).decode(toItemBytes(item))];
  }
  const context = {
    nowMs: 0,
    random: () => 0,
    pause: async () => {},
    evaluator: new Evaluator(new WorkBudget({ begin: () => async () => {} })),
    open: () => ({ stages: [], context, run: (inner) => runPipeline(inner, read(), context) }),
    textFields: new Map([['text', 1]]),
    ...extra,
  };
  const results = [];
  for await (const batch of runPipeline(stages, read(fieldsNeeded(stages)), context)) results.push(...batch);
  return results;
}

const column = async (stages, name, extra) => (await aggregate(stages, extra)).map((row) => row.get(name));
const clockwise = [
  [-1, -1],
  [-1, 1],
  [1, 1],
  [1, -1],
  [-1, -1],
];

test.each([
  [{ 'tags.x': 1, 'tags.y': 1 }, [1]],
  [{ tags: { $elemMatch: { x: 1, y: 1 } } }, []],
  [{ 'tags.x': null }, [3]],
  [{ at: { $all: [...Array(20).fill(double(5)), [5, 5]] } }, [2]],
  [{ 'tags.x': { $all: [3, ...Array(20).fill(1)] } }, []],
  [{ n: { $in: [...Array(70).fill('1'), double(5), null] } }, [1, 2]],
  [{ n: { $lt: 5 } }, [3]],
  [{ n: { $nin: [null, 1] } }, [1]],
  [{ n: { $bitsAllSet: [0, 2] } }, [1]],
  [{ text: { $regex: '^run(?=n)', $options: 'i' } }, [1]],
  [{ $text: { $search: 'dog -cats' } }, [1]],
  [{ $jsonSchema: { required: ['tags'], properties: { n: { bsonType: 'int' } } } }, [1]],
  [{ at: { $geoWithin: { $geometry: { type: 'Polygon', coordinates: [clockwise] } } } }, [1]],
])('the filter %j matches %j', async ($match, ids) => {
  expect(await column([{ $match }], '_id')).toEqual(ids);
});

test.each([
  [{ $add: [2147483647, 1] }, 2147483648n],
  [{ $divide: [4, 2] }, double(2)],
  [{ $isoWeekYear: new DateTime(0) }, 1970n],
  [{ $dateToString: { date: new DateTime(0), timezone: '+01' } }, '1970-01-01T01:00:00.000Z'],
  [{ $dateToString: { date: null, onNull: '$$REMOVE' } }, undefined],
  [{ $mod: [5, double(3)] }, 2],
  [{ $round: 2.5 }, double(2)],
  [{ $multiply: [{ $toDecimal: '1.50' }, 2] }, Decimal128.parse('3.00')],
  [
    {
      $reduce: { input: '$tags.x', initialValue: '', in: { $concat: ['$$value', { $toString: '$$this' }] } },
    },
    '12',
  ],
  [
    {
      $dateAdd: {
        startDate: { $toDate: '2021-01-31T12:00:00Z' },
        unit: 'month',
        amount: 3,
        timezone: 'Europe/Berlin',
      },
    },
    new DateTime(Date.parse('2021-04-30T11:00:00Z')),
  ],
  [{ $regexFind: { input: '😀ab', regex: '(x)?b' } }, doc({ match: 'b', idx: 2, captures: [null] })],
  [{ $regexMatch: { input: `${'a'.repeat(60)}!`, regex: '^(a+)+$' } }, false],
])('evaluates %j', async (x, expected) => {
  expect(await column([{ $limit: 1 }, { $replaceWith: { x } }], 'x')).toEqual([expected]);
});

test.each([
  [[{ $group: { _id: '$kind', x: { $sum: '$n' } } }], [6, 0]],
  [[{ $sort: { n: -1 } }, { $skip: 1 }, { $limit: 1 }, { $set: { x: '$_id' } }], [3]],
  [
    [{ $skip: 9 }, { $densify: { field: 'x', range: { step: 2, bounds: [0, 4] } } }],
    [0, 2],
  ],
  [[{ $planCacheStats: {} }], []],
  [[{ $unwind: '$tags' }, { $count: 'x' }], [2]],
  [
    [
      { $project: { m: 0 } },
      { $bucket: { groupBy: '$n', boundaries: [0, 9], default: 'none', output: { x: { $push: '$_id' } } } },
    ],
    [[1, 3], [2]],
  ],
  [
    [
      { $lookup: { from: 'items', localField: 'next', foreignField: '_id', as: 'x' } },
      { $set: { x: '$x.n' } },
    ],
    [[null], [1], [5]],
  ],
  [
    [
      {
        $graphLookup: {
          from: 'items',
          startWith: '$next',
          connectFromField: 'next',
          connectToField: '_id',
          as: 'x',
        },
      },
      { $set: { x: { $size: '$x' } } },
    ],
    [3, 3, 3],
  ],
  [
    [
      { $facet: { first: [{ $limit: 1 }], all: [{ $count: 'n' }] } },
      { $set: { x: ['$first._id', '$all.n'] } },
    ],
    [[[1], [3]]],
  ],
  [[{ $geoNear: { near: [5, 5], key: 'at', distanceField: 'x' } }], [double(0), Math.hypot(5, 5)]],
  [
    [
      {
        $setWindowFields: {
          sortBy: { _id: 1 },
          output: { x: { $sum: '$n', window: { documents: [-1, 0] } } },
        },
      },
    ],
    [5, 5, 1],
  ],
  [
    [{ $set: { x: '$n' } }, { $fill: { sortBy: { _id: 1 }, output: { x: { method: 'linear' } } } }],
    [5, double(3), 1],
  ],
  [
    [{ $set: { x: '$n' } }, { $densify: { field: 'x', range: { step: 2, bounds: 'full' } } }],
    [null, 1, 3, 5],
  ],
])('runs %j', async (stages, expected) => {
  expect(await column(stages, 'x')).toEqual(expected);
});

test('groups under a collation', async () => {
  const collation = parseCollation(doc({ locale: 'en', strength: 2 }));
  expect(await column([{ $sortByCount: '$kind' }], 'count', { collation })).toEqual([3]);
});

test.each([
  [{ $project: { a: 1, s: 0 } }, /^Invalid \$project :: caused by :: Cannot do exclusion/],
  [{ $set: { a: '$$u' } }, /^Invalid \$set :: caused by :: Use of undefined variable/],
  [{ $unset: ['a', 'a.b'] }, /^Invalid \$unset :: caused by :: Path collision/],
])('names the stage in the error of %j, as mongod does', async (stage, message) => {
  await expect(aggregate([stage])).rejects.toThrow(message);
});

test.each([
  [{ unit: 'millisecond' }, new DateTime(0), 'double'],
  [{}, 1, 'int'],
])('the integral of one point with %j has the type that mongod gives', async (unit, x, type) => {
  const output = { i: { $integral: { input: 2, ...unit } } };
  const stages = [{ $limit: 1 }, { $set: { x } }, { $setWindowFields: { sortBy: { x: 1 }, output } }];
  expect(await column([...stages, { $set: { i: { $type: '$i' } } }], 'i')).toEqual([type]);
});

const manyLarge = [{ $set: { large: 'x'.repeat(2 ** 20), i: { $range: [0, 50] } } }, { $unwind: '$i' }];

test.each([
  ['a sort over the memory limit without a disk', [...manyLarge, { $sort: { i: 1 } }], 292],
  ['a group over the memory limit', [...manyLarge, { $group: { _id: 1, all: { $push: '$large' } } }], 292],
  ['a huge range', [{ $set: { x: { $range: [0, 2e9] } } }], 146],
  ['a value that doubles', [...manyLarge, ...Array(40).fill({ $set: { large: ['$large', '$large'] } })], 146],
  [
    'endless backtracking',
    [{ $set: { x: { $regexMatch: { input: `${'a'.repeat(60)}!`, regex: '^(a+)+\\1$' } } } }],
    51156,
  ],
  ['too many large operands', [...manyLarge, { $set: { x: { $max: Array(600).fill('$large') } } }], 146],
  [
    'a quadratic search',
    [{ $set: { x: { $regexFindAll: { input: 'a'.repeat(1e5), regex: 'a*b|a' } } } }],
    51156,
  ],
  ['$where in a stage', [{ $match: { $where: 'true' } }], 2],
  ['an unknown stage', [{ constructor: 1 }], 40324],
  ['a failing facet', [{ $facet: { a: [{ $set: { x: { $size: '$n' } } }], b: [{ $count: 'n' }] } }], 17124],
])('refuses %s', async (_, stages, code) => {
  await expect(aggregate(stages)).rejects.toMatchObject({ code });
});

test('a sort before a limit holds only the best documents', async () => {
  expect(await column([...manyLarge, { $sort: { i: -1 } }, { $limit: 2 }], 'i')).toEqual([49, 49]);
});
