// Commands that an index should answer with little work, in relaxed Extended JSON.
// `conformance/external/mongod/index-work.mjs` records what mongod answers and examines for each.
import { createHash } from 'node:crypto';

const COUNT = 2_000;
const at = (n) => ({ $date: new Date(1_700_000_000_000 + n * 1_000).toISOString() });
const caseless = { locale: 'en', strength: 2 };

export const DOCUMENTS = Array.from({ length: COUNT }, (_, n) => ({
  _id: n,
  g: n % 200,
  tenant: `t${n % 20}`,
  state: n % 200 === 199 ? 'new' : 'done',
  priority: 1,
  at: at((n * 7) % COUNT),
  e: `U${n}@x`,
  name: `${['é', 'E', 'a', 'Z', 'ß'][n % 5]}${(n * 13) % COUNT}`,
  k: { a: n % 500, b: n % 3 },
  tags: [`a${n % 100}`, `b${n % 7}`],
  lines: [0, 1].map((line) => ({ sku: (n + line) % 50, qty: (n * 3 + line) % 41 })),
  mixed: [n, `s${n}`, at(n), { $numberDecimal: `${n}.1` }, { n }][n % 5],
  big: { $numberLong: `${2n ** 62n + BigInt((n * 11) % COUNT)}` },
  ...(n % 100 === 0 ? { rare: n, closed: at(n) } : { closed: null }),
}));

export const INDEXES = [
  { key: { g: 1 } },
  { key: { priority: -1, at: 1 } },
  { key: { state: 1, at: -1 } },
  { key: { tenant: 1, at: -1 } },
  { key: { e: 1 }, collation: caseless },
  { key: { name: 1 }, collation: { locale: 'de@collation=phonebook' } },
  { key: { k: 1 } },
  { key: { tags: 1, at: 1 } },
  { key: { 'lines.sku': 1, 'lines.qty': 1 } },
  { key: { mixed: 1 } },
  { key: { big: -1 } },
  { key: { closed: 1 } },
  { key: { rare: 1 }, sparse: true },
  { key: { 'k.b': 1 }, partialFilterExpression: { g: { $lt: 3 } } },
].map((index) => ({ ...index, name: Object.keys(index.key).join('_') }));

const find = (filter, options = {}) => ({ find: 'c', filter, ...options });
const top = (filter, sort, limit, options = {}) => find(filter, { sort, limit, ...options });
const aggregate = (...pipeline) => ({ aggregate: 'c', pipeline, cursor: { batchSize: 10_000 } });
const lookup = (options) =>
  aggregate(
    { $match: { _id: { $lt: 20 } } },
    { $lookup: { from: 'c', as: 'found', ...options } },
    { $project: { _id: { $add: [{ $multiply: ['$_id', 1e6] }, { $sum: '$found._id' }] } } },
  );
const byOuterId = { $match: { $expr: { $eq: ['$g', '$$i'] } } };

/** The writes come last. */
export const COMMANDS = {
  '$expr as Prisma writes it': find({
    $expr: { $and: [{ $eq: ['$_id', { $literal: 777 }] }, { $ne: ['$_id', '$$REMOVE'] }] },
  }),
  '$expr equality': find({ $expr: { $eq: [5, '$g'] } }),
  '$expr range': find({ $expr: { $gt: ['$g', 197] } }),
  '$lookup with let': lookup({ let: { i: '$_id' }, pipeline: [byOuterId] }),
  '$lookup by fields': lookup({ localField: '_id', foreignField: 'g' }),
  '$lookup of the latest': lookup({
    localField: 'tenant',
    foreignField: 'tenant',
    pipeline: [{ $sort: { at: -1 } }, { $limit: 2 }],
  }),
  'job queue': top({}, { priority: -1, at: 1 }, 1),
  'job queue backwards': top({}, { priority: 1, at: -1 }, 3),
  'collated equality': find({ e: 'u777@X' }, { collation: caseless }),
  'collated $in': find({ e: { $in: ['u7@X', 'U8@X'] } }, { collation: caseless }),
  'collated range and sort': top({ name: { $gt: 'e5' } }, { name: 1 }, 30, {
    collation: { locale: 'de@collation=phonebook' },
  }),
  $ne: find({ state: { $ne: 'done' } }),
  '$ne null': find({ closed: { $ne: null } }),
  $nin: find({ state: { $nin: ['done', 'x'] } }),
  $not: find({ g: { $not: { $gt: 1 } } }),
  'equal document': find({ k: { a: 5, b: 1 } }),
  'equal array': find({ tags: ['a5', 'b5'] }),
  '$natural backwards': top({}, { $natural: -1 }, 1),
  'equality and sort': top({ tenant: 't3' }, { at: -1 }, 20),
  'equality and sort backwards': top({ tenant: 't3' }, { at: 1 }, 20, { skip: 5 }),
  'page by _id': top({ _id: { $gt: 1500 } }, { _id: 1 }, 20),
  '$in and sort': top({ tenant: { $in: ['t1', 't2', 't3', 't9'] } }, { at: -1 }, 10),
  'range before equality': find({ tenant: { $gte: 't1' }, at: at(707) }),
  $or: find({ $or: [{ g: 7 }, { state: 'new' }, { rare: 100 }] }),
  '$or and sort': top({ $or: [{ tenant: 't1' }, { state: 'new' }] }, { at: -1 }, 10),
  'the narrower of two indexes': find({ state: 'done', g: 5 }),
  'a narrow filter beside a sort': top({ g: 199 }, { _id: 1 }, 5),
  'a wide filter beside a sort': top({ state: 'done' }, { _id: -1 }, 5),
  'multikey equality and sort': top({ tags: 'b3' }, { at: 1 }, 10),
  'multikey range': find({ tags: { $gte: 'b6' } }),
  'multikey $all': find({ tags: { $all: ['a3', 'b3'] } }),
  'multikey $all, the common value first': find({ tags: { $all: ['b3', 'a3'] } }),
  'multikey $and of a value and a narrow range': find({
    $and: [{ tags: 'b3' }, { tags: { $regex: '^a99' } }],
  }),
  '$all of $elemMatch': find({
    lines: { $all: [{ $elemMatch: { sku: { $lt: 40 } } }, { $elemMatch: { sku: 7, qty: { $gt: 35 } } }] },
  }),
  '$or whose branches have several plans': find({
    $or: [{ tags: { $all: ['b3', 'a3'] } }, { tenant: 't5', g: 5 }],
  }),
  $elemMatch: find({ lines: { $elemMatch: { sku: 7, qty: { $gt: 35 } } } }),
  'mixed types': top({}, { mixed: -1 }, 5),
  'numbers of mixed types': top({ mixed: { $gt: 1000 } }, { mixed: 1 }, 5),
  'long integers': top({ big: { $gt: { $numberLong: `${2n ** 62n + 500n}` } } }, { big: 1 }, 5),
  prefix: find({ tenant: { $regex: '^t19' } }),
  'pattern on keys': find({ tenant: { $regex: '19$' } }),
  sparse: find({ rare: { $exists: true } }),
  partial: find({ 'k.b': 1, g: { $lt: 2 } }, { hint: 'k.b' }),
  'hinted order': find({}, { hint: { big: -1 }, limit: 3 }),
  'min and max': find(
    {},
    { hint: 'tenant_at', min: { tenant: 't3', at: at(300) }, max: { tenant: 't3', at: at(9) } },
  ),
  covered: find({ tenant: 't3' }, { projection: { _id: 0, at: 1 } }),
  count: { count: 'c', query: { state: 'done' } },
  'count of a multikey range': { count: 'c', query: { tags: { $gt: 'a9' } } },
  'count with a sparse hint': { count: 'c', query: {}, hint: 'rare' },
  countDocuments: aggregate({ $match: { tenant: 't3' } }, { $group: { _id: 1, n: { $sum: 1 } } }),
  distinct: { distinct: 'c', key: 'g' },
  'distinct after an equality': { distinct: 'c', key: 'at', query: { state: 'new' } },
  'aggregate with sort': aggregate({ $sort: { at: -1 } }, { $match: { tenant: 't4' } }, { $limit: 5 }),
  'covered group': aggregate({ $match: { tenant: 't4' } }, { $group: { _id: { $year: '$at' } } }),
  '$match after $addFields': aggregate({ $addFields: { x: 1 } }, { $match: { g: 7, x: 1 } }),
  '$match after $lookup': aggregate(
    { $lookup: { from: 'none', as: 'found', localField: 'e', foreignField: 'e' } },
    { $match: { $or: [{ g: 7 }, { rare: 100 }] } },
  ),
  '$match after $unwind': aggregate({ $unwind: '$lines' }, { $match: { g: 7, 'lines.qty': { $gt: 9 } } }),
  '$match of a renamed field': aggregate({ $project: { x: '$g' } }, { $match: { x: 7 } }),
  '$expr after $set': aggregate({ $set: { x: '$g' } }, { $match: { $expr: { $eq: ['$x', 7] } } }),
  '$match after $set in $lookup': lookup({ let: { i: '$_id' }, pipeline: [{ $set: { x: 1 } }, byOuterId] }),
  'first of each group': aggregate(
    { $sort: { tenant: 1, at: -1 } },
    { $group: { _id: '$tenant', latest: { $first: '$_id' } } },
    { $project: { _id: '$latest' } },
    { $sort: { _id: 1 } },
  ),
  'page by a key and _id': top(
    { tenant: 't1', $or: [{ at: { $lt: at(707) } }, { at: at(707), _id: { $lt: 5 } }] },
    { at: -1 },
    5,
  ),
  'page by a key, sorted by _id too': top(
    { tenant: 't1', $or: [{ at: { $lt: at(707) } }, { at: at(707), _id: { $lt: 5 } }] },
    { at: -1, _id: -1 },
    5,
  ),
  'long skip': top({}, { big: 1 }, 3, { skip: 1500 }),
  'long $skip': aggregate({ $sort: { big: 1 } }, { $skip: 1500 }, { $limit: 3 }),
  findAndModify: {
    findAndModify: 'c',
    query: { state: 'done' },
    sort: { at: 1 },
    update: { $set: { state: 'taken' } },
  },
  'update that moves its documents ahead': {
    update: 'c',
    updates: [{ q: { g: { $gte: 170 } }, u: { $inc: { g: 1000 } }, multi: true }],
  },
  'collated update': {
    update: 'c',
    updates: [{ q: { e: 'u5@X' }, u: { $set: { seen: true } }, collation: caseless }],
  },
  delete: { delete: 'c', deletes: [{ q: { state: { $ne: 'done' } }, limit: 0 }] },
};

/** What a reply says, in a form that both servers share: a hash of the documents' ids or of the values. */
export function answerOf(command, { cursor, n, nModified, values, value }) {
  const rows = (cursor?.firstBatch ?? values ?? (value ? [value] : [])).map((row) =>
    JSON.stringify(row._id ?? row).replace('.000Z', 'Z'),
  );
  const isOrdered = command.sort || command.limit || command.min || command.pipeline?.[0].$sort;
  const hash = createHash('sha256').update(`${isOrdered ? rows : rows.sort()}`);
  return {
    count: n ?? cursor?.firstBatch[0]?.n ?? rows.length,
    nModified,
    hash: hash.digest('hex').slice(0, 8),
  };
}
