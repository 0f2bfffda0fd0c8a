import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { seeds } from '../../../kit/properties.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const NUMBERS = [
  ...[-1, 0, 1, 1.5, 2, { $numberDecimal: '1.00000000000000000001' }],
  ...['9007199254740992', '9007199254740993'].map(($numberLong) => ({ $numberLong })),
  ...['NaN', '-Infinity', '-0.0', '1.0'].map(($numberDouble) => ({ $numberDouble })),
];
const STRINGS = [
  '',
  'a',
  'ab',
  'B',
  'A',
  'å',
  '\uffff',
  '😀',
  `${'a'.repeat(2000)}b`,
  `${'a'.repeat(2000)}a`,
];
const DATES = ['-99999999999999', '0', '5', '999999999999999'].map(($numberLong) => ({
  $date: { $numberLong },
}));
const OTHERS = [
  ...[
    null,
    true,
    false,
    { $oid: 'a'.repeat(24) },
    'a'.repeat(24),
    { $minKey: 1 },
    { $regularExpression: { pattern: 'b$', options: '' } },
    { $timestamp: { t: 1, i: 1 } },
  ],
  ...['/w==', 'AAA='].map((base64) => ({ $binary: { base64, subType: '00' } })),
];
const SCALARS = [...NUMBERS, ...STRINGS, ...DATES, ...OTHERS];
/** The fields whose index order is BSON order, and two where it is not. */
const POOLS = {
  n: [...NUMBERS, null],
  id: STRINGS,
  d: [...DATES.slice(1, 3), 1],
  mixed: [...DATES.slice(1, 3), ...STRINGS],
  s: SCALARS,
};
const FIELDS = [...Object.keys(POOLS), 'a', 'a.b', 'a.b', 'a.c', 'a.b.b', 'a.0', '_id'];

function generator(random) {
  const some = (make) => Array.from({ length: random.integer(0, 3) }, make);
  const value = (depth) => {
    if (depth === 0 || random.chance(0.3)) return random.pick(SCALARS);
    return random.chance(0.5)
      ? some(() => value(depth - 1))
      : { [random.pick(['b', 'b', 'c'])]: value(depth - 1) };
  };
  const operator = (field, depth = 1) => {
    const operand = () =>
      random.chance(0.9) ? random.pick(POOLS[field] ?? SCALARS) : random.pick([null, value(1)]);
    const comparison = () => {
      const value = operand();
      const names = value?.$regularExpression ? ['$eq'] : ['$eq', '$ne', '$gt', '$gte', '$lt', '$lte'];
      return { [random.pick(names)]: value };
    };
    return random.pick([
      comparison,
      () => ({ ...comparison(), ...comparison() }),
      () => ({ [random.pick(['$in', '$in', '$nin', '$all'])]: some(operand) }),
      () => ({ $not: comparison() }),
      () => ({ $type: random.pick(['number', 'string', 'array', 'null', 'object']) }),
      () => ({ $exists: random.chance(0.7) }),
      () => ({
        $regex: random.pick(['^a', '^ab?', '^a|B', '^b', 'b$', '(*UTF8)^.$']),
        $options: random.chance(0.3) ? 'i' : undefined,
      }),
      () =>
        depth === 0
          ? comparison()
          : { $elemMatch: random.pick([operator(field, 0), { b: operator(field, 0) }]) },
    ])();
  };
  const filter = (field = random.pick(FIELDS)) => {
    if (random.chance(0.2)) return { [random.pick(['$and', '$or'])]: [filter(field), filter()] };
    const operands = [`$${field}`, { $literal: random.pick(POOLS[field] ?? SCALARS) }];
    if (random.chance(0.1))
      return { $expr: { [random.pick(['$eq', '$lt', '$lte', '$gt', '$gte'])]: operands } };
    return { [field]: operator(field) };
  };
  const document = (_id) => {
    const fields = Object.entries(POOLS).map(([field, pool]) => [
      field,
      random.chance(0.9) ? random.pick(pool) : undefined,
    ]);
    return { _id, a: value(4), ...Object.fromEntries(fields) };
  };
  return { filter, document };
}

const COLLATIONS = [{}, {}, { locale: 'en', strength: 2 }, { locale: 'sv', strength: 1 }];

/** Compound, descending, collated, sparse and partial indexes. */
function randomIndexes(random, collation) {
  const direction = () => random.pick([1, -1]);
  return [...new Set(FIELDS)].slice(0, -1).map((name) => {
    const others = Array.from({ length: random.integer(0, 2) }, () => [random.pick(FIELDS), direction()]);
    const partialFilterExpression = {
      [name]: random.pick([
        ...[{ $exists: true }, { $gt: 0 }, { $type: 'string' }, { $type: ['null', 'number'] }],
        ...[null, { $in: [null, 1, 'a', []] }, { $lt: 'b' }],
      ]),
    };
    return {
      key: Object.fromEntries([[name, direction()], ...others]),
      name,
      collation: random.chance(0.8) ? collation : undefined,
      ...random.pick([{}, {}, { sparse: true }, { partialFilterExpression }]),
    };
  });
}

test.each(seeds(16))('an index plan returns what a full scan returns, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('mongo', { seed, regions: ['A'] });
  const random = regions.random.split('queries');
  const draw = generator(random);
  const client = await regions.until(connectMongo(endpoint('A')));
  const run = (command) => regions.until(client.run(command));
  const isWildcard = seed % 6 === 1;
  const collation = isWildcard ? undefined : random.pick(COLLATIONS);
  const indexes = isWildcard ? [{ key: { '$**': 1 }, name: 'all' }] : randomIndexes(random, collation);
  const documents = Array.from({ length: 140 }, (_, n) => draw.document(n));
  await run({ insert: 'c', documents: documents.slice(0, 100) });
  await run({ createIndexes: 'c', indexes });
  await run({ insert: 'c', documents: documents.slice(100) });
  let indexed = 0;
  for (let round = 0; round < 120; round++) {
    const { key } = random.pick(indexes);
    const [fields, sign] = [isWildcard ? [random.pick(FIELDS)] : Object.keys(key), random.pick([1, -1])];
    const order = fields.slice(random.integer(0, 1)).map((field) => [field, sign * (key[field] ?? 1)]);
    const sort = random.chance(0.5) ? Object.fromEntries([...order, ['_id', -1]]) : undefined;
    const filter = { ...draw.filter(random.pick(fields)), ...(random.chance(0.5) && draw.filter(fields[0])) };
    const limit = sort && random.pick([0, 3, 20]);
    const query = { find: 'c', filter, sort, limit, collation, projection: { _id: 1 }, batchSize: 1000 };
    const idsOf = async (hint) => {
      const ids = (await run({ ...query, hint })).cursor.firstBatch.map(({ _id }) => _id);
      return sort ? ids : ids.sort();
    };
    const story = JSON.stringify({ query, indexes }).replaceAll(/a{100,}/g, 'a…');
    const scanned = await idsOf({ $natural: 1 });
    expect(await idsOf(undefined), story).toEqual(scanned);
    if (!limit) expect((await run({ count: 'c', query: filter, collation })).n, story).toBe(scanned.length);
    const distinct = { distinct: 'c', key: fields[0], query: round % 4 === 0 ? {} : filter, collation };
    if (round % 2 === 0)
      expect((await run(distinct)).values, story).toHaveLength(
        (await run({ ...distinct, hint: { $natural: 1 } })).values.length,
      );
    if (round < 30 && JSON.stringify(await run({ explain: query })).includes('IXSCAN')) indexed++;
  }
  await regions.close();
  expect(indexed).toBeGreaterThan(4);
  expect(regions.failures).toEqual([]);
});

function groupingCommand(random, query) {
  const field = () => `$${random.pick(['n', 'n', 'd', 'a.b', 'price', 's', '_id'])}`;
  const accumulator = () => ({ [random.pick(['$sum', '$avg', '$min', '$max', '$first', '$push'])]: field() });
  const _id = random.pick([null, field(), { x: field(), y: { $type: field() } }]);
  const aggregate = (stage) => ({
    aggregate: 'c',
    pipeline: [{ $match: query }, stage],
    cursor: { batchSize: 1000 },
  });
  return random.pick([
    aggregate({ $group: { _id, x: accumulator(), total: { $sum: '$price' } } }),
    aggregate({ $group: { _id, x: accumulator() } }),
    aggregate({ $group: { _id: null, x: { $top: { sortBy: { price: 1 }, output: field() } } } }),
    aggregate({ $sortByCount: field() }),
    { count: 'c', query },
    { distinct: 'c', key: field().slice(1), query },
  ]);
}

test.each(seeds(8))('groups, counts and distinct values from indexes equal a scan, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('mongo', { seed, regions: ['A'] });
  const random = regions.random.split('queries');
  const draw = generator(random);
  const client = await regions.until(connectMongo(endpoint('A')));
  const run = (command) => watchScans(endpoint('A'), () => regions.until(client.run(command)));
  const names = seed % 2 === 0 ? ['$**'] : [...FIELDS, 'price', 'name'];
  await run({ createIndexes: 'c', indexes: names.map((name) => ({ key: { [name]: 1 }, name })) });
  const documents = Array.from({ length: 300 }, (_, n) => ({
    ...draw.document(n),
    ...(n % 5 > 0 && { a: { b: random.pick(NUMBERS) } }),
    price: random.pick([0.1, 9e15, -9e15, n / 7]),
    name: `Name ${n}`,
  }));
  await run({ insert: 'c', documents });
  await regions.run(60_000);
  let tables = 0;
  for (let round = 0; round < 50; round++) {
    await run({ update: 'c', updates: [{ q: { _id: round }, u: draw.document(round) }] });
    // A sorted index would give the matches in another order, but it does not look through `$nor`.
    const filter = seed % 2 === 0 ? draw.filter() : { $nor: [draw.filter()] };
    const all = seed % 2 === 0 ? {} : { $nor: [{ price: null }] };
    const command = groupingCommand(random, random.chance(0.5) ? all : filter);
    const [indexed, scanned] = [await run(command), await run({ ...command, hint: { $natural: 1 } })];
    const answerOf = ({ result: { cursor, n, values } }) => cursor?.firstBatch ?? n ?? values;
    expect(answerOf(indexed), JSON.stringify(command)).toEqual(answerOf(scanned));
    expect(scanned).toMatchObject({ hasTable: false, result: { ok: 1 } });
    if (indexed.hasTable) tables++;
  }
  expect(tables).toBeGreaterThan(10);
  const query = { name: { $regex: 'E .*77', $options: 'i' } };
  expect(await run({ count: 'c', query })).toMatchObject({
    result: { n: 3 },
    loaded: seed % 2 === 0 ? 3 : 0,
  });
  await regions.close();
  expect(regions.failures).toEqual([]);
});
