import { beforeEach, expect, test, vi } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, connect, run } = await openMongoRegions();
const { items } = endpoint('A').engine;
const documents = Array.from({ length: 300 }, (_, n) => ({
  _id: n,
  n: 300 - n,
  tags: [n % 2, 2 + (n % 3)],
  ...(n < 10 && { rare: n % 2 ? 'x'.repeat(2000) + n : { nested: [n] } }),
}));
const indexes = [
  { key: { n: -1 }, name: 'n', unique: true },
  { key: { tags: 1 }, name: 'tags' },
  { key: { rare: 1 }, name: 'rare', sparse: true },
  { key: { tags: 1, n: 1 }, name: 'some', partialFilterExpression: { n: { $lte: 5 } } },
];
beforeEach(async () => {
  await run({ createIndexes: 'c', indexes });
  await run({ insert: 'c', documents });
});

/** Passes each page of a scan over an index through `change`. */
function onIndexPages(change) {
  const scan = items.scan.bind(items);
  vi.spyOn(items, 'scan').mockImplementation(async (request) => {
    const page = await scan(request);
    return request.sorted?.branches.length > 0 ? change(page) : page;
  });
}

test('validate counts documents and keys, and warns of what it could not check or does not comply', async () => {
  await run({ createIndexes: 'c', indexes: [{ key: { title: 'text' }, name: 'text' }] });
  await run({ collMod: 'c', validator: { n: { $gt: 7 } } });
  expect(await run({ validate: 'c', full: true })).toMatchObject({
    ...{ valid: true, errors: [], nrecords: 300, nIndexes: 6, nNonCompliantDocuments: 7 },
    keysPerIndex: { _id_: 300, n: 300, tags: 600, rare: 10, some: 10 },
    warnings: [expect.stringContaining('validator'), expect.stringContaining('text was not checked')],
  });
});

test('validate reads all ranges of a sharded collection', async () => {
  await run({ customAction: 'CreateCollection', collection: 's', shardKey: 'n', offerThroughput: 30_000 });
  await run({ createIndexes: 's', indexes });
  await run({ insert: 's', documents, ordered: false });
  expect(await run({ validate: 's' })).toMatchObject({ errors: [], keysPerIndex: { tags: 600 } });
});

test('writes during validate are no faults', async () => {
  const other = await connect('A');
  let _id = 0;
  onIndexPages(async (page) => {
    await other.start({ update: 'c', updates: [{ q: { _id: _id++ }, u: { n: -_id, tags: [9] } }] });
    await other.start({ delete: 'c', deletes: [{ q: { _id: 300 - _id }, limit: 1 }] });
    return page;
  });
  expect(await run({ validate: 'c' })).toMatchObject({ valid: true, errors: [], nrecords: 300 });
  expect(_id).toBeGreaterThan(5);
});

test.each([
  ['a missing entry', (page) => ({ ...page, rows: page.rows.slice(1) })],
  ['an entry without a document', (page) => ({ ...page, count: page.count + 1 })],
  ['an entry under a wrong key', (page) => ({ ...page, rows: page.rows.toReversed() })],
])('validate finds %s', async (_, change) => {
  onIndexPages(change);
  expect(await run({ validate: 'c' })).toMatchObject({ valid: false, indexDetails: { n: { valid: false } } });
});

test('validate finds an item whose _id the NoSQL API has changed', async () => {
  const target = { path: { database: 'mongo', container: 'c' }, partitionKey: [undefined], id: 'item' };
  const body = Buffer.from(JSON.stringify({ id: 'item', _id: 'other' }));
  await regions.until(items.modify(target, () => ({ kind: 'put', body })));
  expect(await run({ validate: 'c' })).toMatchObject({ valid: false, nInvalidDocuments: 1 });
});

test('validate refuses a missing collection, a view and repair', async () => {
  await run({ create: 'v', viewOn: 'c' });
  for (const [code, command] of [
    [26, { validate: 'absent' }],
    [166, { validate: 'v' }],
    [115, { validate: 'c', repair: true }],
  ])
    await expect(run(command)).rejects.toMatchObject({ code });
});
