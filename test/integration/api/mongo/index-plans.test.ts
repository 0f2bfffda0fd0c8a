import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { seeds } from '../../../kit/properties.ts';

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
        $regex: random.pick(['^a', '^ab?', '^a|B', '^b']),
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
