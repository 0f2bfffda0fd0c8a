import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import { effectivePartitionKey } from '../../resource/index.ts';
import { compareForOrder, filterPredicate, isWithin } from '../../scan/index.ts';

const path = { database: 'd', container: 'c' };
const LONG = 'x'.repeat(210);
const scalar = fc.constantFrom(
  null,
  true,
  false,
  -1,
  0,
  1,
  2.5,
  '',
  'a',
  'ab',
  '～',
  '😀',
  `${LONG}a`,
  `${LONG}b`,
);
const value = fc.oneof(scalar, scalar, fc.array(scalar, { maxLength: 3 }), fc.record({ x: scalar }));
const fields = fc.record({ a: value, b: value, c: value, u: value }, { requiredKeys: [] });
const boundOf = (values) =>
  fc.option(fc.record({ value: values, isInclusive: fc.boolean() }), { nil: undefined, freq: 3 });
const paths = fc.constantFrom(['a'], ['a'], ['b'], ['c'], ['u'], ['c', null], ['c', 'x']);
const leaf = (kind, more = {}) => fc.record({ kind: fc.constant(kind), path: paths, ...more });
const leaves = fc.oneof(
  leaf('equals', { value: scalar }),
  leaf('in', { values: fc.array(scalar, { maxLength: 20, size: 'max' }) }),
  leaf('range', { from: boundOf(scalar), to: boundOf(scalar) }),
  leaf('prefix', { prefix: fc.constantFrom('', 'a', 'x', `${LONG}a`) }),
  leaf('type', { type: fc.constantFrom('array', 'object', 'number', 'null') }),
  leaf('defined'),
  leaf('missing'),
);
const combined = (terms) =>
  fc.oneof(
    leaves,
    fc.record({ kind: fc.constantFrom('and', 'or'), terms: fc.array(terms, { maxLength: 3 }) }),
  );
const requests = fc.record({
  filter: combined(combined(leaves)),
  itemCountMax: fc.constantFrom(37, 150, undefined),
  partitionKey: fc.constantFrom(undefined, undefined, ['p1']),
});

let deployment: EngineDeployment;
let region: EngineRegion;
const stored = new Map();

function write(n, content) {
  const item = { id: `${['i', '～', '😀'][n % 3]}${n}`, pk: `p${n % 7}`, ...content };
  if (content === undefined) stored.delete(n);
  else stored.set(n, item);
  const change = content ? { kind: 'put', body: Buffer.from(JSON.stringify(item)) } : { kind: 'delete' };
  return region.items.modify({ path, partitionKey: [item.pk], id: item.id }, () => change);
}

beforeAll(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  region = deployment.region(0);
  const composite = (order) => [
    { path: '/a', order: 'ascending' },
    { path: '/b', order },
  ];
  const indexingPolicy = {
    includedPaths: [{ path: '/*' }, { path: '/a/?' }],
    excludedPaths: [{ path: '/u/*' }],
    compositeIndexes: [composite('ascending'), composite('descending')],
  };
  await deployment.makeContainer({ indexingPolicy }, 12_000);
  await Promise.all(
    (await fc.sample(fields, { seed: 1, numRuns: 900 })).map((content, n) => write(n, content)),
  );
  await region.host.drain();
});
afterAll(() => deployment.close());

async function scanAll(request) {
  const all = { items: [], count: 0 };
  let continuation: string | undefined;
  do {
    const page = await region.items.scan({ path, ...request, continuation });
    all.items.push(...page.rows.map((row) => JSON.parse(row)));
    all.count += page.count;
    continuation = page.continuation;
  } while (continuation !== undefined);
  return all;
}

const idsOf = (items) => items.map(({ id }) => id);

/** Each run first changes some items, so that scans meet both stored and dirty ones. */
function forRandomScans(orders, check) {
  const changes = fc.array(fc.tuple(fc.nat(950), fc.option(fields, { nil: undefined })), { maxLength: 4 });
  const property = fc.property(requests, orders, changes, async (request, order, writes) => {
    for (const [n, content] of writes) await write(n, content);
    const inScope = [...stored.values()].filter(({ pk }) => (request.partitionKey?.[0] ?? pk) === pk);
    await check({ ...request, order }, inScope.filter(filterPredicate(request.filter)));
  });
  return fc.assert(property, { seed: 45, numRuns: 80, endOnFailure: true });
}

test(
  'an index plan finds and counts the same items as a full scan',
  () =>
    forRandomScans(fc.constant(undefined), async (request, expected) => {
      expect(idsOf((await scanAll(request)).items).sort()).toEqual(idsOf(expected).sort());
      expect(await scanAll({ ...request, countOnly: true })).toEqual({ items: [], count: expected.length });
    }),
  120_000,
);

test('an ordered scan equals a sorted full scan', () => {
  const by = (name) => fc.record({ path: fc.constant([name]), isDescending: fc.boolean() });
  return forRandomScans(
    fc.oneof(fc.tuple(by('a')), fc.tuple(by('a'), by('b'))),
    async (request, expected) => {
      const { items } = await scanAll(request);
      const compare = (x, y) =>
        request.order.reduce(
          (order, { path: [name], isDescending }) =>
            order || (isDescending ? -1 : 1) * compareForOrder(x[name], y[name]),
          0,
        );
      expect(idsOf(items).sort()).toEqual(idsOf(expected).sort());
      expect(idsOf(items)).toEqual(idsOf(items.toSorted(compare)));
    },
  );
});

test('a scan in key order equals a full scan sorted by key', () => {
  const bound = boundOf(fc.constantFrom('i15', 'i57', '～1', '～43', '😀8'));
  const { partitionKey } = region.engine.resources.containerOf(path).definition;
  const keyOf = ({ pk, id }) => `${effectivePartitionKey(partitionKey, [pk])}/${id}`;
  return forRandomScans(
    fc.record({ from: bound, to: bound, isDescending: fc.boolean() }),
    async (request, expected) => {
      const { from, to, isDescending } = request.order;
      const keys = expected
        .filter(({ id }) => isWithin(id, from, 1) && isWithin(id, to, -1))
        .map(keyOf)
        .sort(compareForOrder);
      expect((await scanAll(request)).items.map(keyOf)).toEqual(isDescending ? keys.reverse() : keys);
    },
  );
});

test('a scan reports the indexes that it uses and loads only their matches', async () => {
  const scan = (name) => region.items.scan({ path, filter: { kind: 'equals', path: [name], value: 1 } });
  const indexed = await scan('a');
  expect(indexed).toMatchObject({ indexPaths: [['a']], examinedCount: indexed.count, isExact: true });
  expect(await scan('u')).toMatchObject({ indexPaths: [], examinedCount: stored.size, isExact: true });
});

test('an order that would omit the items without a value is declined', async () => {
  const order = [{ path: ['c'] }];
  expect(await region.items.scan({ path, order })).toMatchObject({ isOrdered: false, rows: [] });
  const filter = { kind: 'defined', path: ['c'] };
  expect(await region.items.scan({ path, order, filter })).toMatchObject({ isOrdered: true, count: 100 });
});

test('a continuation is refused in another order', async () => {
  const { continuation } = await region.items.scan({ path });
  await expect(region.items.scan({ path, continuation, order: {} })).rejects.toMatchObject({
    code: 'BadRequest',
  });
});
