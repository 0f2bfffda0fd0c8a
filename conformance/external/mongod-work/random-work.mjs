// Random queries and pipelines on the shop. Every limit follows a total order, so each has one right answer.
import {
  aggregate,
  correlated,
  find,
  join,
  placeOf,
  point,
  square,
  windowed,
} from '../../../test/kit/mongo-shop.mjs';
import { below, list, pick, sign } from '../mongod/random-commands.mjs';

const id = () => below(100);
const narrow = () =>
  pick(
    { _id: id() },
    { c: id() },
    { c: { $in: list(id, 1, 12) } },
    { _id: { $lt: 1 + id() } },
    { day: below(20), at: { $lt: 500 } },
    { $or: [{ c: id() }, { _id: id() }] },
    { $expr: { $eq: ['$c', id()] } },
  );
const filter = () => ({ $match: pick(narrow, narrow, { total: { $gt: id() } }) });
const page = () =>
  [
    { $sort: pick({ _id: sign() }, { day: 1, at: 1 }) },
    pick([], [], { $skip: below(40) }),
    { $limit: pick(1, 5, 20) },
  ].flat();
const orders = () => pick('o', 'o', 'taxed', 'joined');
const sum = () => ({ $group: { _id: pick(null, '$c', '$day'), total: { $sum: '$total' } } });
const reshape = () =>
  pick(
    { $set: { x: { $add: ['$total', 1] } } },
    { $unset: 'items' },
    { $project: { c: 1, day: 1, at: 1, total: 1 } },
  );

/** At most one match for each order. */
const joinOne = () =>
  [
    pick(
      join('c', 'c', '_id'),
      join('c', 'c', '_id', [{ $project: { tier: 1 } }]),
      correlated('c', '$c', '$_id'),
      { $lookup: { from: orders(), pipeline: [filter(), { $count: 'n' }], as: 'j' } },
    ),
    pick([], [], { $unwind: '$j' }, [{ $unwind: '$j' }, { $match: { 'j.tier': { $ne: below(5) } } }]),
  ].flat();

/** These are costly for each order, so a narrow filter goes with them. */
const joinMany = () =>
  pick(
    join('c', 'c', 'code'),
    join('totals', 'c', '_id'),
    join(orders(), 'c', 'c', page()),
    correlated(orders(), '$c', '$c', page()),
    [join(orders(), 'c', 'c'), { $unwind: '$j' }],
    [
      {
        $graphLookup: {
          from: 'c',
          startWith: '$c',
          connectFromField: '_id',
          connectToField: 'boss',
          maxDepth: 1,
          as: 'j',
        },
      },
      { $set: { j: { $size: '$j' } } },
    ],
  );

const window = () =>
  windowed(
    pick({ $rank: {} }, { $shift: { output: '$total', by: sign() } }, () => ({
      [pick('$sum', '$avg', '$min', '$max')]: '$total',
      window: {
        [pick('documents', 'range')]: [pick('unbounded', -3, -500), pick('current', 2, 'unbounded')],
      },
    })),
    pick({}, { partitionBy: '$day', sortBy: { at: 1 } }),
  );

const union = () => ({ $unionWith: { coll: orders(), pipeline: pick([], page, [reshape()]) } });
const edge = () => [
  { $sort: { day: 1, at: 1 } },
  { $group: { _id: '$day', x: { [pick('$first', '$last')]: '$total' } } },
];

function pipeline() {
  const start = list(() => pick(filter, reshape, joinOne), 0, 2);
  const end = pick(
    page,
    page,
    edge,
    [{ $match: narrow() }],
    [joinMany(), { $match: narrow() }],
    [union(), { $match: narrow() }],
    [sum(), pick([], { $match: { _id: below(20) } })],
    [window(), pick({ $limit: 5 }, { $match: { day: 3 } }, { $group: { _id: null, w: { $max: '$w' } } })],
    [{ $facet: { rows: page(), count: [{ $count: 'n' }] } }],
    [{ $sample: { size: 5 } }, { $group: { _id: { $type: '$total' }, n: { $sum: 1 } } }],
  );
  return aggregate(orders(), ...start.flat(), ...end.flat());
}

function search() {
  const [at, degrees, kind] = [
    placeOf(id()).map((one) => one + 0.013),
    pick(0.05, 0.3, 1),
    pick({}, {}, { kind: below(10) }),
  ];
  const line = { type: 'LineString', coordinates: [at, at.map((one) => one + 3 * degrees)] };
  const words = () => list(() => pick(`g${id()}x`, `t${id()}x`, `-g${id()}x`, 'the'), 1).join(' ');
  const within = pick({ $geometry: square(at, degrees) }, { $centerSphere: [at, degrees / 57] });
  const limit = pick(1, 10);
  return pick(
    find('p', { $text: { $search: words() }, ...kind }),
    aggregate(
      'p',
      { $match: { $text: { $search: words() } } },
      join('c', 'kind', '_id'),
      { $sort: { _id: 1 } },
      { $limit: limit },
    ),
    find('c', { $text: { $search: pick('Haus', `w${id()}x`, `"w${id()}x"`) } }),
    find('c', {
      area: pick(
        { $geoIntersects: { $geometry: pick(point(at), line, square(at, degrees)) } },
        { $geoWithin: within },
      ),
    }),
    find('p', { pair: { $geoWithin: within }, ...kind }),
    find('p', { flat: { $geoWithin: pick({ $center: [at, degrees] }, { $box: line.coordinates }) } }),
    find('p', { pair: { $near: { $geometry: point(at), $maxDistance: degrees * 1e5 } }, ...kind }),
    find('p', pick({ flat: { $near: at } }, { pair: { $nearSphere: at }, ...kind }), { limit }),
    aggregate(
      'p',
      { $geoNear: { near: point(at), key: 'pair', query: kind, distanceField: 'd' } },
      { $unset: 'd' },
      { $limit: limit },
    ),
  );
}

export const randomWork = () => pick(pipeline, pipeline, search);
