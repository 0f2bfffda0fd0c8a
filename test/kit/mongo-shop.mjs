// Orders and customers of any number, with the queries whose work is compared with mongod's.

export const numbers = (count, of = (n) => n) => Array.from({ length: count }, (_, n) => of(n));
export const point = (coordinates) => ({ type: 'Point', coordinates });
/** Spread evenly over ten degrees by ten. */
export const placeOf = (n) => [10 * ((n * 0.754877666) % 1), 40 + 10 * ((n * 0.569840291) % 1)];

export function square([x, y], half) {
  const corners = [-1, 1, 1, -1, -1].map((side, at) => [x + side * half, y + (at & 2 ? half : -half)]);
  return { type: 'Polygon', coordinates: [corners] };
}

const indexesOf = (...keys) => keys.map((key) => ({ key, name: Object.keys(key).join('_') }));

/** The commands that make `size` orders in `o` and places in `p`, and a tenth as many customers in `c`. */
export function shopOf(size) {
  const customers = size / 10;
  const orderOf = (_id) => ({
    _id,
    c: _id % customers,
    day: _id % 20,
    at: _id,
    total: (_id * 37) % 101,
    items: [_id % 7, _id % 11],
  });
  const customerOf = (_id) => ({
    _id,
    code: _id,
    boss: _id >> 2,
    tier: _id % 5,
    note: `Die Häuser w${_id}x`,
    area: square(placeOf(_id), 0.1),
  });
  const spotOf = (_id) => ({
    _id,
    kind: _id % 10,
    title: `common words t${_id % customers}x`,
    tags: ['plain', `g${_id}x`],
    pair: placeOf(_id),
    flat: placeOf(_id),
  });
  const german = { key: { note: 'text' }, name: 'note', default_language: 'german' };
  return [
    { createIndexes: 'o', indexes: indexesOf({ c: 1 }, { day: 1, at: 1 }) },
    { createIndexes: 'c', indexes: [...indexesOf({ area: '2dsphere' }, { boss: 1 }), german] },
    {
      createIndexes: 'p',
      indexes: indexesOf({ title: 'text', tags: 'text' }, { pair: '2dsphere', kind: 1 }, { flat: '2d' }),
    },
    { insert: 'o', documents: numbers(size, orderOf) },
    { insert: 'c', documents: numbers(customers, customerOf) },
    { insert: 'p', documents: numbers(size, spotOf) },
    { create: 'taxed', viewOn: 'o', pipeline: [{ $set: { tax: { $multiply: ['$total', 2] } } }] },
    { create: 'joined', viewOn: 'o', pipeline: [join('c', 'c', '_id')] },
    { create: 'totals', viewOn: 'o', pipeline: [{ $group: { _id: '$c', total: { $sum: '$total' } } }] },
  ];
}

export const join = (from, localField, foreignField, pipeline) => ({
  $lookup: { from, localField, foreignField, ...(pipeline && { pipeline }), as: 'j' },
});
export const correlated = (from, local, foreign, more = []) => ({
  $lookup: {
    from,
    let: { k: local },
    pipeline: [{ $match: { $expr: { $eq: [foreign, '$$k'] } } }, ...more],
    as: 'j',
  },
});
export const aggregate = (name, ...pipeline) => ({ aggregate: name, pipeline, cursor: { batchSize: 1e6 } });
export const find = (name, filter, more) => ({ find: name, filter, batchSize: 1e6, ...more });
export const windowed = (field, more) => ({
  $setWindowFields: { sortBy: { _id: 1 }, ...more, output: { w: field } },
});

const first = (count) => ({ $match: { _id: { $lt: count } } });
const SUM = { $group: { _id: null, total: { $sum: '$total' } } };
const PAGE = [{ $sort: { _id: -1 } }, { $limit: 20 }];
const CENTRE = point(placeOf(7));

/** Each has a command, and the most documents that it may read in a shop of 1,000 orders. */
export const SHAPES = {
  'a page after a join': [aggregate('o', join('c', 'c', '_id'), ...PAGE), 40],
  'a page after an inner join': [aggregate('o', join('c', 'c', '_id'), { $unwind: '$j' }, ...PAGE), 40],
  'a page of a view that joins': [aggregate('joined', ...PAGE), 40],
  'a page in a union': [aggregate('c', first(1), { $unionWith: { coll: 'joined', pipeline: PAGE } }), 41],
  'an uncorrelated join': [
    aggregate('o', first(100), {
      $lookup: { from: 'c', pipeline: [{ $group: { _id: null, n: { $sum: '$tier' } } }], as: 'j' },
    }),
    200,
  ],
  'a join with a view': [aggregate('c', first(5), correlated('taxed', '$_id', '$c')), 55],
  'a join with a view that groups': [aggregate('c', first(50), correlated('totals', '$_id', '$_id')), 550],
  'a filter after a union': [aggregate('c', { $unionWith: 'o' }, { $match: { _id: 77 } }), 2],
  'a filter after a group': [find('totals', { _id: 7 }), 10],
  'a join by _id': [
    aggregate('o', join('c', 'c', '_id'), { $group: { _id: '$j.tier', n: { $sum: 1 } } }),
    1100,
  ],
  'a join by an index': [aggregate('c', join('o', '_id', 'c'), { $project: { n: { $size: '$j' } } }), 1100],
  'a join without an index': [
    aggregate('o', first(600), join('c', '_id', 'code'), { $unwind: '$j' }, SUM),
    900,
  ],
  'a join by a pipeline': [
    aggregate('c', correlated('o', '$_id', '$c', [SUM]), { $project: { j: 1 } }),
    1100,
  ],
  'a graph search': [
    aggregate(
      'c',
      {
        $graphLookup: {
          from: 'c',
          startWith: '$boss',
          connectFromField: 'boss',
          connectToField: '_id',
          as: 'j',
        },
      },
      { $project: { n: { $size: '$j' } } },
    ),
    125,
  ],
  'the last of each group': [
    aggregate('o', { $sort: { day: 1, at: 1 } }, { $group: { _id: '$day', total: { $last: '$total' } } }),
    20,
  ],
  'a sliding average': [
    aggregate('o', windowed({ $avg: '$total', window: { documents: [-1000, 0] } }), {
      $group: { _id: null, w: { $max: '$w' } },
    }),
    1000,
  ],
  'the first rows of a window': [
    aggregate('o', windowed({ $sum: '$total', window: { documents: [-2, 2] } }), { $limit: 5 }),
    7,
  ],
  'a sample': [aggregate('taxed', { $sample: { size: 5 } }, { $group: { _id: '$_id' } }, { $count: 'n' }), 5],
  'a word in an array': [find('p', { $text: { $search: 'g77x' } }), 1],
  'a German word': [find('c', { $text: { $search: 'w77x' } }), 1],
  'a word in a union': [
    aggregate('o', first(1), {
      $unionWith: { coll: 'c', pipeline: [{ $match: { $text: { $search: 'w7x' } } }] },
    }),
    2,
  ],
  'the polygons at a point': [find('c', { area: { $geoIntersects: { $geometry: CENTRE } } }), 2],
  'pairs within 20 km': [find('p', { pair: { $near: { $geometry: CENTRE, $maxDistance: 20_000 } } }), 9],
  'the nearest pairs': [
    aggregate(
      'p',
      { $geoNear: { near: CENTRE, key: 'pair', distanceField: 'd' } },
      { $limit: 5 },
      { $unset: 'd' },
    ),
    50,
  ],
  'pairs on a plane': [find('p', { flat: { $geoWithin: { $center: [placeOf(7), 0.2] } } }), 9],
};

/** Expressions that take long for one document. */
export const FLATTENING = [
  { $limit: 1000 },
  { $group: { _id: null, all: { $push: { $range: [0, 100] } } } },
  {
    $project: {
      n: {
        $size: { $reduce: { input: '$all', initialValue: [], in: { $concatArrays: ['$$value', '$$this'] } } },
      },
    },
  },
];
export const countOfCommon = (length) => ({
  $let: {
    vars: { a: { $range: [0, { $add: [length, { $size: { $slice: [['$_id'], 0] } }] }] } },
    in: { $size: { $filter: { input: '$$a', cond: { $in: ['$$this', '$$a'] } } } },
  },
});
