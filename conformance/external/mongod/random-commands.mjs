// Random documents and commands. Names and values come from small sets, so that they often meet.
import { Binary, BSONRegExp, Decimal128, Double, Long, ObjectId } from 'mongodb';

let state = 1;

export function setSeed(seed) {
  state = seed;
}

export function below(count) {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * count);
}

/** One of the choices; a function is called. */
export function pick(...choices) {
  const choice = choices[below(choices.length)];
  return typeof choice === 'function' ? choice() : choice;
}

const word = (words) => pick(...words.split(' '));
export const list = (make, least = 0, most = 3) =>
  Array.from({ length: least + below(most - least + 1) }, () => make());
const merged = (make, least = 1, most = 2) => Object.assign({}, ...list(make, least, most));
const name = () => word('a b c');
export const fieldPath = () => list(name, 1, 2).join('.');
const path = () => pick(name, name, fieldPath, () => `${name()}.${word('0 1 0.a b.1')}`);
const small = () => below(5) - 1;
export const sign = () => pick(1, -1);
const number = () =>
  pick(small, small, small, 2.5, -0.25, new Double(2), Long.fromInt(3), 2147483647, new Decimal128('1.50'));
const text = () => pick('', 'a', 'ab', 'B', ' b a', 'é😀', '12');
const date = () => new Date(pick(0, 951782400000, 1615703400123, 1704067199999));
const rare = () =>
  pick(true, false, NaN, date, new ObjectId('0123456789abcdef01234567'), new Binary(Buffer.from([5])));
const scalar = () => pick(number, number, number, text, null, rare);
const object = (depth) => merged(() => ({ [name()]: value(depth - 1) }), 0, 4);
export const value = (depth = 1) =>
  depth <= 0
    ? scalar()
    : pick(
        scalar,
        scalar,
        () => list(() => value(depth - 1)),
        () => object(depth),
        () => list(() => object(depth - 1)),
      );

export const randomDocument = (_id) => ({
  _id,
  ...object(3),
  n: number(),
  s: text(),
  d: date(),
  l: list(small, 0, 4),
});

export const condition = () =>
  pick(
    () => ({ [word('$eq $ne $gt $gte $lt $lte')]: pick(scalar, value) }),
    () => ({ $gte: number(), $lt: number() }),
    // No empty `$all`: mongod folds that filter to false, and an upsert then loses the filter's `_id`.
    () => pick({ [word('$in $nin')]: list(value) }, { $all: list(value, 1) }),
    () =>
      pick(
        { $exists: pick(true, false) },
        { $size: below(3) },
        { $type: word('number array null object string long') },
      ),
    () =>
      pick(
        { $mod: [2, below(2)] },
        { [word('$bitsAllSet $bitsAnyClear')]: below(4) },
        { $regex: word('^a b$ (a|b)+'), $options: pick('', 'i') },
      ),
    () => ({ $not: pick(condition, new BSONRegExp('a')) }),
    () => ({ $elemMatch: pick(condition, fieldFilter) }),
  );
const fieldFilter = () => ({ [path()]: pick(value, condition, condition) });
const schema = () =>
  pick(
    { bsonType: word('int array object') },
    { minimum: small() },
    { required: [name()] },
    { maxItems: 1 },
    { uniqueItems: true },
    () => ({ [word('items not additionalProperties')]: schema() }),
  );
const filter = () =>
  pick(
    fieldFilter,
    fieldFilter,
    fieldFilter,
    () => ({ [word('$and $or $nor')]: list(filter, 1, 2) }),
    () => pick({ $expr: truth() }, { $jsonSchema: { properties: { [name()]: schema() } } }),
  );

const call =
  (names, ...operands) =>
  () => ({ [word(names)]: operands.map((operand) => pick(operand)) });
const field = () => `$${fieldPath()}`;
const unit = () => word('year quarter month week day hour minute');
const timezone = () => word('UTC America/New_York +05:30');
const numeric = () =>
  pick(
    '$n',
    '$n',
    number,
    call('$add $subtract $multiply $divide $mod', numeric, '$n'),
    call('$abs $ceil $floor $round $trunc $toLong $toDouble', numeric),
    call('$sum $avg $size', array),
  );
const string = () =>
  pick(
    '$s',
    text,
    call('$concat', string, string),
    call('$toUpper $toLower $toString', () => pick('$s', '$n', '$d')),
    call('$substrCP', string, 1, 2),
    { $trim: { input: '$s' } },
  );
const array = () =>
  pick(
    '$l',
    '$l',
    call('$concatArrays $setDifference', array, array),
    call('$slice', array, small),
    call('$range', small, small),
    () => ({ $map: { input: array(), in: ['$$this', field()] } }),
    { $filter: { input: '$l', cond: '$$this' } },
  );
const truth = () =>
  pick(
    call('$eq $ne $gt $lte $cmp $and $or', field, () => pick(field, scalar)),
    call('$isArray $isNumber $not', field),
    call('$in', field, '$l'),
  );
const dated = () =>
  pick(
    {
      [word('$year $week $isoWeek $isoWeekYear $dayOfYear $hour $dateToParts $dateToString')]: {
        date: '$d',
        timezone: timezone(),
      },
    },
    { $dateAdd: { startDate: '$d', unit: unit(), amount: small(), timezone: timezone() } },
    { $dateDiff: { startDate: '$d', endDate: date(), unit: unit(), timezone: timezone() } },
    { $dateTrunc: { date: '$d', unit: unit(), binSize: 1 + below(3), timezone: timezone() } },
  );
const expression = () =>
  pick(
    field,
    numeric,
    string,
    array,
    truth,
    dated,
    call('$cond', truth, field, string),
    call('$ifNull', field, field),
    call('$type $min $max $sum', field),
    call('$arrayElemAt', array, small),
    { $convert: { input: field(), to: word('int long double decimal string bool'), onError: 'error' } },
  );

const target = () => pick(path, path, 'n', 'l', 'l.$[]', () => `${name()}.$[].${name()}`);
export const modifier = () =>
  pick(
    () => ({ [word('$set $unset $min $max $setOnInsert')]: { [target()]: value() } }),
    () => ({ [word('$inc $mul')]: { [target()]: number() } }),
    () => ({ [word('$push $addToSet $pull')]: { [target()]: value() } }),
    () => ({
      $push: {
        l: {
          $each: list(value),
          ...merged(() => pick({ $slice: small() }, { $position: small() }, { $sort: sign() })),
        },
      },
    }),
    () => ({ $pull: { [target()]: pick(condition, fieldFilter) } }),
    () =>
      pick(
        { $pop: { [target()]: sign() } },
        { $rename: { [path()]: path() } },
        { $bit: { [target()]: { xor: 5 } } },
      ),
  );
const sort = () => ({ ...merged(() => ({ [fieldPath()]: sign() })), _id: 1 });
const flags = (flag = below(2)) => merged(() => ({ [fieldPath()]: flag }));
export const reshape = () =>
  pick(() => ({ [word('$set $project')]: { [fieldPath()]: expression() } }), { $project: flags() });
const accumulator = () =>
  pick(
    { [word('$sum $avg $min $max $first $last $push')]: pick(field, '$n') },
    { [word('$firstN $lastN')]: { input: field(), n: 2 } },
    { [word('$top $bottom')]: { sortBy: { n: sign(), _id: 1 }, output: '$_id' } },
  );
const lastStages = () =>
  pick(
    [],
    [],
    { $group: { _id: pick('$s', '$l', { $type: field() }), x: accumulator() } },
    { $unwind: { path: field(), preserveNullAndEmptyArrays: pick(true, false), includeArrayIndex: 'i' } },
    { $bucket: { groupBy: field(), boundaries: [0, 2, 4], default: 'other' } },
    { $bucketAuto: { groupBy: '$_id', buckets: 1 + below(5) } },
    { $facet: { x: [{ $match: filter() }, { $count: 'n' }], y: [{ $skip: 1 }, { $limit: 2 }] } },
    {
      $lookup: {
        from: 'items',
        localField: fieldPath(),
        foreignField: fieldPath(),
        pipeline: [{ $count: 'n' }],
        as: 'x',
      },
    },
    {
      $setWindowFields: {
        partitionBy: '$s',
        sortBy: { _id: sign() },
        output: {
          x: pick(
            { $rank: {} },
            { $shift: { output: '$n', by: small() } },
            {
              [word('$sum $min $push')]: '$_id',
              window: { documents: [pick('unbounded', -1), pick('current', 2)] },
            },
          ),
        },
      },
    },
  );

/** A command on the collection `items`, whose ids are below `count`. */
export function randomCommand(count) {
  const find = () => ({
    find: 'items',
    filter: filter(),
    sort: pick({ _id: 1 }, sort),
    projection: pick(
      {},
      {},
      flags,
      { [fieldPath()]: { $slice: small() } },
      { [name()]: { $elemMatch: condition() } },
    ),
  });
  const aggregate = () => ({
    aggregate: 'items',
    pipeline: [
      { $sort: { _id: 1 } },
      list(() => pick(reshape, reshape, { $match: filter() }), 0, 2),
      lastStages(),
    ].flat(),
    cursor: {},
  });
  const _id = below(count);
  const update = () => ({
    findAndModify: 'items',
    query: { _id },
    update: merged(modifier),
    new: true,
    ...pick(
      {},
      {},
      {},
      { update: [reshape()] },
      { query: { _id: count, ...fieldFilter() }, upsert: true },
      { query: { _id, l: { $gt: small() } }, update: { $inc: { 'l.$': 1 } } },
      { update: { $set: { 'l.$[x]': value() } }, arrayFilters: [{ x: condition() }] },
    ),
  });
  const compute = () => ({
    aggregate: 'items',
    pipeline: [{ $sort: { _id: 1 } }, { $project: { x: expression(), y: dated(), z: numeric() } }],
    cursor: {},
  });
  return pick(find, aggregate, update, compute);
}
