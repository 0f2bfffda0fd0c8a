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
const STRINGS = ['', 'a', 'ab', 'B', '\uffff', '😀', `${'a'.repeat(2000)}b`, `${'a'.repeat(2000)}a`];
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
const FIELDS = [...Object.keys(POOLS), 'a', 'a.b', 'a.b', 'a.b.b', 'a.0', '_id'];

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
    const comparison = () => ({ [random.pick(['$eq', '$ne', '$gt', '$gte', '$lt', '$lte'])]: operand() });
    return random.pick([
      comparison,
      () => ({ ...comparison(), ...comparison() }),
      () => ({ [random.pick(['$in', '$all'])]: some(operand) }),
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
  const filter = () => {
    if (random.chance(0.2)) return { [random.pick(['$and', '$or'])]: [filter(), filter()] };
    const field = random.pick(FIELDS);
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

test.each(seeds(8))('an index plan returns what a full scan returns, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('mongo', { seed, regions: ['A'] });
  const random = regions.random.split('queries');
  const draw = generator(random);
  const { run, find } = await regions.until(connectMongo(endpoint('A')));
  const indexes = (seed % 2 === 0 ? FIELDS : ['$**']).map((name) => ({ key: { [name]: 1 }, name }));
  const documents = Array.from({ length: 140 }, (_, n) => draw.document(n));
  await regions.until(run({ insert: 'c', documents: documents.slice(0, 100) }));
  await regions.until(run({ createIndexes: 'c', indexes }));
  await regions.until(run({ insert: 'c', documents: documents.slice(100) }));
  let indexed = 0;
  for (let round = 0; round < 150; round++) {
    const sort = random.chance(0.5) ? { [random.pick(FIELDS)]: random.pick([1, -1]), _id: -1 } : undefined;
    const query = {
      filter: draw.filter(),
      sort,
      limit: random.pick([0, 0, 3, 20]),
      projection: { _id: 1 },
    };
    const scanned = await regions.until(find('c', { ...query, hint: { $natural: 1 } }));
    expect(await regions.until(find('c', query)), JSON.stringify(query)).toEqual(scanned);
    if (
      round < 30 &&
      JSON.stringify(await regions.until(run({ explain: { find: 'c', ...query } }))).includes('IXSCAN')
    )
      indexed++;
  }
  await regions.close();
  expect(indexed).toBeGreaterThan(8);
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
    const command = groupingCommand(random, random.chance(0.5) ? {} : draw.filter());
    const [indexed, scanned] = [await run(command), await run({ ...command, hint: { $natural: 1 } })];
    const answerOf = ({ result: { cursor, n, values } }) => cursor?.firstBatch ?? n ?? values;
    expect(answerOf(indexed), JSON.stringify(command)).toEqual(answerOf(scanned));
    expect(scanned).toMatchObject({ hasTable: false, result: { ok: 1 } });
    if (indexed.hasTable) tables++;
  }
  expect(tables).toBeGreaterThan(10);
  const query = { name: { $regex: 'E .*77', $options: 'i' } };
  expect(await run({ count: 'c', query })).toMatchObject({ result: { n: 3 }, loaded: 3 });
  await regions.close();
  expect(regions.failures).toEqual([]);
});
