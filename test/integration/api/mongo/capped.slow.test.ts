import { expect, test, vi } from 'vitest';
import { idsOf, openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, crash, connect, run, start, find } = await openMongoRegions();
const capped = (more) => run({ create: 'c', capped: true, size: 1 << 20, ...more });
const insert = (...ids) => ({ insert: 'c', documents: withIds(...ids) });
const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n);
const tail = async (more) => (await run({ find: 'c', tailable: true, ...more })).cursor;
const getMore = ({ id }, more) => ({ getMore: id, collection: 'c', ...more });
const next = async (cursor, more) => idsOf((await run(getMore(cursor, more))).cursor.nextBatch);

test('an insert or upsert is acknowledged after the oldest documents are gone', async () => {
  await capped({ max: 2 });
  await run(insert(3, 2, 1));
  expect(idsOf(await find('c'))).toEqual([2, 1]);
  await run({ update: 'c', updates: [{ q: { _id: 0 }, u: {}, upsert: true }] });
  expect(idsOf(await find('c'))).toEqual([1, 0]);
  await run(insert(...range(1000, 10)));
  expect(idsOf(await find('c'))).toEqual([1008, 1009]);
  await run({ aggregate: 1, pipeline: [{ $documents: withIds(1) }, { $merge: 'c' }], cursor: {} });
  expect(idsOf(await find('c'))).toEqual([1009, 1]);
  await run({ collMod: 'c', cappedMax: 1 });
  expect(await run({ collStats: 'c' })).toMatchObject({ capped: true, max: 1, count: 1 });
});

test('the size counts bytes of BSON, and the newest document always stays', async () => {
  await capped({ size: 3 * 14 });
  await run(insert(1, 2, 3, 4));
  expect(idsOf(await find('c'))).toEqual([2, 3, 4]);
  await run({ delete: 'c', deletes: [{ q: { _id: 3 }, limit: 1 }] });
  await run(insert(5));
  expect(idsOf(await find('c'))).toEqual([2, 4, 5]);
  await run({ insert: 'c', documents: [{ _id: 6, text: 'x'.repeat(100) }] });
  expect(idsOf(await find('c'))).toEqual([6]);
});

test('an insert into a full collection reads a few documents', async () => {
  await capped({ max: 500 });
  await run(insert(...range(500)));
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  await run(insert(500));
  const pages = await Promise.all(scan.mock.results.map(({ value }) => value));
  expect(pages.flatMap((page) => page.rows).length).toBeOneOf([1, 2, 3]);
});

test('a collection too large for exact sizes is trimmed by an estimate', async () => {
  await capped({ size: 14 * 150_000 });
  const { resources } = endpoint('A').engine;
  const usage = resources.usage.bind(resources);
  vi.spyOn(resources, 'usage').mockImplementation((path) => {
    const real = usage(path);
    const itemCount = real.itemCount + 149_997;
    return { ...real, itemCount, itemBytes: (real.itemBytes / real.itemCount) * (itemCount - 0.5) };
  });
  await run(insert(1, 2, 3, 4, 5));
  expect(idsOf(await find('c'))).toEqual([3, 4, 5]);
});

test('three regions that insert at once, or while apart, keep the same full collection', async () => {
  await capped({ max: 5 });
  await regions.run(2000);
  const clients = [await connect('A'), await connect('B'), await connect('C')];
  for (const isolated of [undefined, 'C', 'A']) {
    if (isolated) regions.isolate(isolated);
    const write = async (client, at) => {
      for (const n of range(12)) await client.start(insert(`${isolated} ${at} ${n}`));
    };
    await regions.until(Promise.all(clients.map(write)));
    regions.heal();
    await regions.run(15_000);
    const kept = await find('c');
    expect(kept).toHaveLength(5);
    for (const client of clients) expect(await client.find('c')).toEqual(kept);
  }
});

test('a restarted region keeps the cap', async () => {
  await capped({ size: 28 });
  await run(insert(1, 2));
  await regions.run(2000);
  crash('B');
  await regions.start('B');
  const b = await connect('B');
  await b.run(insert(3));
  expect(idsOf(await b.find('c'))).toEqual([2, 3]);
});

test("a tailable cursor gets each insert once, also another region's late one", async () => {
  await capped();
  await run(insert(...range(300)));
  await regions.run(2000);
  const c = await connect('C');
  regions.isolate('C');
  await c.run(insert('late'));
  const cursor = await tail({ batchSize: 2, filter: { _id: { $ne: 301 } } });
  await run(insert(300, 301, 302));
  await run({ update: 'c', updates: [{ q: { _id: 0 }, u: { n: 1 } }] });
  const seen = idsOf(cursor.firstBatch);
  for (let ids = await next(cursor); ids.length > 0; ids = await next(cursor)) seen.push(...ids);
  expect(seen).toEqual([...range(301), 302]);
  regions.heal();
  await regions.run(10_000);
  expect([await next(cursor), await next(cursor)]).toEqual([['late'], []]);
});

test('a tailable cursor in a session from another region gets an insert once', async () => {
  await capped();
  await run(insert(1));
  await regions.run(2000);
  const { operationTime } = await (await connect('B')).run(insert(2));
  const cursor = await tail({ readConcern: { afterClusterTime: operationTime } });
  await regions.run(2000);
  expect([...idsOf(cursor.firstBatch), ...(await next(cursor))]).toEqual([1, 2]);
});

test('awaitData waits for an insert, until maxTimeMS or a drop', async () => {
  await capped();
  await run(insert(1));
  const cursor = await tail({ awaitData: true });
  const b = await connect('B');
  const waiting = start(getMore(cursor, { maxTimeMS: 20_000 }));
  await regions.run(3000);
  await b.run(insert(2));
  expect((await regions.until(waiting)).cursor.nextBatch).toEqual(withIds(2));
  expect(await next(cursor, { maxTimeMS: 100 })).toEqual([]);
  await run({ drop: 'c' });
  await expect(next(cursor)).rejects.toMatchObject({ code: 175 });
});

test('a tailable cursor ends on an empty collection, and fails once its position is overwritten', async () => {
  await capped({ max: 200 });
  expect((await tail()).id).toBe(0);
  await run(insert(...range(200)));
  const cursor = await tail({ batchSize: 128 });
  await run(insert(...range(150, 200)));
  await expect(next(cursor)).rejects.toMatchObject({ code: 136 });
});

test.each([
  [72, { create: 'd', capped: true }],
  [72, { create: 'd', size: 100 }],
  [2, { find: 'plain', tailable: true }],
  [2, { find: 'c', tailable: true, sort: { $natural: -1 } }],
  [72, { find: 'c', tailable: true, readConcern: { level: 'snapshot' } }],
  [9, { find: 'c', awaitData: true }],
  [67, { createIndexes: 'c', indexes: [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 1 }] }],
  [17152, { aggregate: 'plain', pipeline: [{ $out: 'c' }], cursor: {} }],
  [263, { ...insert(1), lsid: { id: 1 }, txnNumber: 1, autocommit: false, startTransaction: true }],
])('code %i refuses %j', async (code, command) => {
  await capped();
  await run({ create: 'plain' });
  await expect(run(command)).rejects.toMatchObject({ code });
});

test.each(['this release', 'an earlier release'])(
  'the newest documents stay, however many a region inserted before, in a collection of %s',
  async (creator) => {
    await capped({ max: 5 });
    if (creator !== 'this release') {
      const [{ resources }, path] = [endpoint('A').engine, { database: 'mongo', container: 'c' }];
      const { numberedFromMs: _, ...model } = resources.containerOf(path).definition.model;
      await regions.until(resources.replaceContainer(path, resources.readContainer(path), undefined, model));
    }
    await regions.run(5_000);
    const other = await connect('B');
    regions.isolate('A');
    await run(insert(...range(2_000)));
    await regions.run(100);
    await other.run(insert(-1, -2, -3));
    await run({ update: 'c', updates: [{ q: { _id: 1_995 }, u: { $set: { isChanged: true } } }] });
    await regions.run(3_000);
    regions.heal();
    await regions.run(10_000);
    for (const read of [find, other.find]) expect(idsOf(await read('c'))).toEqual([1_998, 1_999, -1, -2, -3]);
  },
);
