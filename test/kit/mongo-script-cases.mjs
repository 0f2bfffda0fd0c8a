// Commands with `$function`, `$accumulator` and `$where`, as Extended JSON. They run in this order, on mongod
// for the record and on Orrery for the test.

const VALUES = {
  int: 1,
  double: { $numberDouble: '2.0' },
  zero: { $numberDouble: '-0.0' },
  nan: { $numberDouble: 'NaN' },
  long: { $numberLong: '5' },
  big: { $numberLong: '-9007199254740993' },
  decimal: { $numberDecimal: '1.50' },
  objectId: { $oid: '0123456789abcdef01234567' },
  date: { $date: { $numberLong: '1700000000123' } },
  binary: { $binary: { base64: 'AQID', subType: '00' } },
  uuid: { $binary: { base64: 'ASNFZ4mrze8BI0VniavN7w==', subType: '04' } },
  regex: { $regularExpression: { pattern: 'a/b+', options: 'im' } },
  extended: { $regularExpression: { pattern: 'a b', options: 'x' } },
  null: null,
  timestamp: { $timestamp: { t: 1, i: 2 } },
  min: { $minKey: 1 },
  max: { $maxKey: 1 },
  code: { $code: 'function(){return 1}' },
  text: 'é\0😀',
  document: { b: 1, list: [1], _id: 2, a: { c: 2 } },
  array: [1, { a: 2 }, [3]],
};

export const DOCUMENTS = [
  { _id: 1, g: 'a', n: 1, ...VALUES },
  { _id: 2, g: 'a', n: 2 },
  { _id: 3, g: 'b', n: 3 },
  { _id: 4, g: 'b' },
];

export const call = (body, ...args) => ({ $function: { body, args, lang: 'js' } });
const aggregate = (...pipeline) => ({ aggregate: 'c', pipeline, cursor: {} });
const computed = (r) => aggregate({ $match: { _id: 1 } }, { $project: { _id: 0, r } });
const find = (filter) => ({ find: 'c', filter, projection: { _id: 1 }, sort: { _id: 1 } });
const update = (statement) => ({ update: 'c', updates: [statement] });
export const accumulator = (changes) => ({
  $accumulator: {
    init: 'function () { return 0 }',
    accumulate: 'function (sum, n) { return sum + n }',
    accumulateArgs: ['$n'],
    merge: 'function (a, b) { return a + b }',
    lang: 'js',
    ...changes,
  },
});
const grouped = (v, _id = '$g') => aggregate({ $group: { _id, v } }, { $sort: { _id: 1 } });
const lines = (text) => text.trim().split(/\n\s*| \| /);

const RESULTS = lines(String.raw`
  undefined | [null, , 1] | 2 ** 31 | 1.5 | -1 / 0 | 10n | Symbol() | new Set([1])
  NumberInt(3.7) | NumberInt('3') + 1 | String(NumberInt(3)) | NumberLong() | NumberLong(3.7) | NumberLong('x')
  NumberLong(2 ** 63) | String(NumberLong(2 ** 31)) | NumberLong(3) == 3 | NumberLong(3).compare(NumberLong(4))
  (n => [n.top, n.bottom, n.floatApprox, n.exactValueString])(new NumberLong('9007199254740993'))
  NumberDecimal('1.10') | NumberDecimal(1.1) | NumberDecimal(1e21) | NumberDecimal() | NumberDecimal('x')
  new Date(NaN) | ISODate('2020-01-02') | ISODate('2020-01-02T03:04:05.678+01:00') | ISODate('20200102 0304')
  ISODate('x') | ObjectId('0123456789ABCDEF01234567').getTimestamp() | ObjectId('x') | ObjectId().str.length
  ObjectId('0123456789abcdef0123456z') | ObjectId.fromDate(new Date(5000)) | BinData(0, '!') | BinData(300, '')
  (b => [b, b.hex(), b.base64(), b.len, b.type, b.length(), b.subtype()])(BinData(5, 'AQID')) | HexData(0, '0102')
  UUID('01234567-89ab-cdef-0123-456789abcdef') | UUID().hex().length | MD5('0123456789abcdef0123456789abcdef')
  (t => [t, t.t, t.getInc()])(Timestamp(1, 2)) | Timestamp(-1, 2) | [MinKey, MaxKey(), /a\/b/im] | { f() {} }
  { 'a.b': 1, $x: 2, '': 3 } | { 'a\0b': 1 } | '\ud800' | { b: 1, _id: 2, c: { b: 1, _id: 2 } } | new Error('x')
  { toJSON() { return 1 } } | Object.create({ a: 1 }) | { get a() { return 1 } } | (a => (a.a = a))({})
  (n => { let a = 1; while (n--) a = { a }; return a })(90) | ['', 'é', 'x'.repeat(56), 'x'.repeat(200)].map(s => hex_md5(s))
  [Array.sum([1, 2]), Array.avg([1, 2]), Array.stdDev([1, 2]), Array.contains([1], 1), Array.unique([1, 1])]
  [tojson({ a: undefined, b: [1, 'x'], c: {} }), tojson(new Date(0))] | print('x') | typeof db | Object.keys(this)
  'x'.repeat(17 << 20) | ['x'.repeat(17 << 20)] | Array(17).fill('x'.repeat(1 << 20))
  nope | (() => { throw 1 })() | (() => { throw { code: 11000 } })() | (function f() { f() })()`);

const DOCUMENT_USES = lines(`
  x.b = 7 | x.b = 7.5 | x.z = 7 | x.a.c | x.a.z = 1 | x.list.length | delete x.b | Object.keys(x) | x = { ...x }
  x = [x.hasOwnProperty('b'), 'a' in x, 'z' in x, x instanceof Object] | Object.freeze(x).a`);

const BODIES = [
  ...lines(`
    a => a + 1 | return 1 | 1 + 1; | function f(a) { return a }; | /* c */ function (a) { return a } | function (
    var a = 1; a + 1 | if (true) { return 3 } | arguments[0] | "return" | function () { return 1 }() | $g`),
  ...['', 1, null, { $code: 'function (a) { return a }' }, { $literal: 'return 1' }, { $concat: ['1'] }],
];

const CONDITIONS = [
  ...lines(`
    this.n > 1 | obj.n > 1; | return this.n > 1 | function () { return this.n > 1 }; | function (d) { return d.n }
    () => false | var a = this.n; a > 1 | this.n | "" | [] | NumberLong(0) | this.x.y | function ( | "a;b" == "a;b"
    if (this.n > 1) { true } else { false } | if (this.n == 1) return true; this.n == 3 | fullObject
    for (var i = 0; i < 2; i++) {} this.n > i | [1, 2].some(function (n) { return n == obj.n })`),
  ...['this.n > 1\n&& this.n < 3', 'var a = 1\nthis.n > a', '', 1, { $code: 'this.n > 1' }],
  { $code: 'this.n > x', $scope: { x: 1 } },
];

const ONE = 'function () { return 1 }';
const SPECS = [
  ...[1, {}, { body: ONE }, { body: ONE, args: [] }, { body: ONE, args: [], lang: 'py' }],
  ...['$array', '$n'].map((args) => ({ body: ONE, args, lang: 'js', other: 1 })),
];

const ACCUMULATORS = [
  ...['init', 'accumulate', 'accumulateArgs', 'merge', 'lang'].map((name) => ({ [name]: undefined })),
  ...[{ lang: 'py' }, { lang: 1 }, { other: 1 }, { init: 1 }, { init: '$g' }, { finalize: null }],
  ...[{ accumulateArgs: '$n' }, { initArgs: 1 }, { merge: 'function (' }, { accumulate: 'throw 1' }],
  { init: 'function (n) { return n }', initArgs: [10] },
  { finalize: 'function (sum) { return { sum } }' },
  { init: 'function () {}', accumulate: 'function (state, n) { return [state, n] }' },
  { init: 'return { a: NumberInt(1) }', accumulate: 'function (state) { state.a++; return state }' },
  { accumulateArgs: [call('function (n) { return 2 * n }', '$n')], initArgs: [call(ONE)] },
];

const QUANTILES = `function (values, shares) {
  values.sort((a, b) => a - b);
  return shares.map((share) => values[Math.max(0, Math.ceil(share * values.length) - 1)]);
}`;
const SORTED = 'function (list) { list.sort((a, b) => b.score - a.score); return list }';
const LOOK = `function (x) {
  return x === null || [typeof x, String(x), x + 1, JSON.stringify(x), tojson(x)].join(' ');
}`;
const DOUBLED = (operand) => call('function (n) { return 2 * n }', operand);

/** The places that take a filter. */
const placesOf = (filter, name) => [
  find(filter),
  find({ $nor: [filter, { n: 1 }] }),
  find({ array: { $elemMatch: filter } }),
  aggregate({ $match: filter }, { $count: 'n' }),
  aggregate({ $limit: 5 }, { $match: { $or: [filter] } }, { $count: 'n' }),
  aggregate(
    { $lookup: { from: 'c', pipeline: [{ $match: filter }], as: 'x' } },
    { $unwind: '$x' },
    { $count: 'n' },
  ),
  { count: 'c', query: filter },
  { distinct: 'c', key: 'g', query: filter },
  { count: 'v', query: filter },
  update({ q: filter, u: { $set: { [name]: 1 } }, multi: true }),
  update({ q: { _id: 2, ...filter }, u: { $inc: { [name]: 1 } } }),
  { findAndModify: 'c', query: filter, sort: { _id: -1 }, update: { $inc: { [name]: 1 } }, new: true },
  { delete: 'c', deletes: [{ q: { _id: 1, ...filter }, limit: 1 }] },
  { create: `checked${name}`, validator: filter },
  { collMod: 'c', validator: filter },
  { createIndexes: 'c', indexes: [{ key: { n: 1 }, name, partialFilterExpression: filter }] },
  { create: name, viewOn: 'c', pipeline: [{ $match: filter }] },
  { count: name },
  { listCollections: 1, filter },
];
const WHERE = { $where: 'this.n > 1' };

export const COMMANDS = [
  { insert: 'c', documents: DOCUMENTS },
  { create: 'v', viewOn: 'c' },
  ...[...Object.keys(VALUES), 'missing'].map((name) => computed(call('return [arguments[0]]', `$${name}`))),
  ...Object.keys(VALUES)
    .filter((name) => !['date', 'document', 'array', 'min', 'max'].includes(name))
    .map((name) => computed(call(LOOK, `$${name}`))),
  ...RESULTS.map((result) => computed(call(`function () { return (${result}) }`))),
  ...DOCUMENT_USES.map((use) => computed(call(`function (x) { ${use}; return x }`, '$document'))),
  computed(
    call('return Object.keys(arguments[0])', {
      $arrayToObject: [
        [
          { k: 'b', v: 1 },
          { k: '2', v: 1 },
        ],
      ],
    }),
  ),
  ...BODIES.map((body) => computed(call(body, 4))),
  ...SPECS.map(($function) => computed({ $function })),
  ...CONDITIONS.map(($where) => find({ $where })),
  find({ $where: 'this.document.b == 1', _id: { $lt: 2 } }),
  find({ $and: [{ $where: 'this.document.b == 1' }, { n: { $lt: 2 } }] }),
  find({ $or: [{ $where: 'this.n = 9; false' }, { $where: 'this.n == 9 || this.n == 3' }, { n: 1 }] }),
  find({ n: WHERE }),
  ...ACCUMULATORS.map((changes) => grouped(accumulator(changes))),
  grouped({ $accumulator: 1 }),
  grouped(accumulator({ init: 'return arguments[0]', initArgs: ['$g'] }), { g: '$g' }),
  aggregate({ $setWindowFields: { output: { v: accumulator() } } }),
  aggregate({ $bucket: { groupBy: '$_id', boundaries: [0, 3, 9], output: { v: accumulator() } } }),
  aggregate({ $bucketAuto: { groupBy: '$_id', buckets: 2, output: { v: accumulator() } } }),
  aggregate(
    { $group: { _id: null, all: { $push: '$n' } } },
    { $set: { all: call(QUANTILES, '$all', [0, 0.5, 1]) } },
  ),
  computed(
    call(
      SORTED,
      [0.5, 2, 1].map((score) => ({ _id: VALUES.objectId, score, box: [0, 0.5] })),
    ),
  ),
  computed(
    call("return arguments[0].sort((a, b) => ('' + a).localeCompare(b))", ['b', 'a', 'B', 'é', 'A', '_']),
  ),
  computed(
    call(
      'return arguments[0].sort((a, b) => a.n % 2 - b.n % 2)',
      Array.from({ length: 12 }, (_, n) => ({ n })),
    ),
  ),
  computed({
    $map: { input: [1, 2], as: 'a', in: [DOUBLED(DOUBLED('$$a')), { $add: ['$$a', DOUBLED('$$a')] }] },
  }),
  computed({ $reduce: { input: [1, 2, 3], initialValue: 1, in: DOUBLED({ $add: ['$$value', '$$this'] }) } }),
  grouped({ $sum: DOUBLED('$n') }, call('return arguments[0] % 2', '$_id')),
  aggregate({ $setWindowFields: { output: { v: { $sum: DOUBLED('$n') } } } }, { $project: { v: 1 } }),
  { ...computed('$$two'), let: { two: DOUBLED(1) } },
  { ...find({ _id: 2 }), projection: { r: DOUBLED('$n') } },
  find({ $expr: { $eq: ['$n', DOUBLED(1)] } }),
  computed({ $map: { input: call('return [undefined, null]'), in: { $type: '$$this' } } }),
  computed(call('function (x) { return typeof x.a }', call('return { a: undefined }'))),
  { aggregate: 1, pipeline: [{ $documents: call('return [{ a: 1 }]') }], cursor: {} },
  update({ q: { _id: { $gt: 1 } }, u: [{ $set: { r: DOUBLED(DOUBLED('$n')) } }], multi: true }),
  update({ q: { _id: 5 }, u: [{ $set: { r: DOUBLED(4) } }], upsert: true }),
  update({ q: { _id: 5 }, u: [{ $set: { r: call('throw Error()') } }] }),
  update({ q: { _id: 6, $where: 'true' }, u: { $set: { n: 0 } }, upsert: true }),
  update({ q: { 'array.a': 2, $where: 'this.n == 1' }, u: { $set: { 'array.$.a': 3 } } }),
  update({ q: {}, u: { $pull: { array: WHERE } } }),
  update({ q: {}, u: { $set: { 'array.$[e]': 1 } }, arrayFilters: [{ e: 1, ...WHERE }] }),
  aggregate({ $match: { _id: 2 } }, { $merge: { into: 'c', whenMatched: [{ $set: { m: DOUBLED('$n') } }] } }),
  ...placesOf(WHERE, 'where'),
  ...placesOf({ $expr: call('function (n) { return n > 1 }', '$n') }, 'expr'),
  { delete: 'c', deletes: [{ q: { $where: 'this.n == 3' }, limit: 0 }] },
  { ...find({}), projection: { r: 1, m: 1, where: 1, expr: 1, 'array.a': 1 } },
];

/** The parts of a reply that both servers must agree on. */
export function answerOf(command, { code, writeErrors, cursor, n, nModified, value, values }) {
  const failure = code ?? writeErrors?.[0].code;
  if (failure !== undefined) return { code: failure };
  return { rows: command.listCollections ? undefined : cursor?.firstBatch, n, nModified, value, values };
}
