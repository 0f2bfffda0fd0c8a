import { expect, test, vi } from 'vitest';
import { idsOf, openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, crash, connect, run, start, rows, find } = await openMongoRegions();
const rename = (from, to, more = {}) => run({ renameCollection: from, to, $db: 'admin', ...more });
const names = async ($db = 'mongo') => (await rows({ listCollections: 1, $db })).map(({ name }) => name);
const ridOf = (container) => endpoint('A').engine.resources.containerOf({ database: 'mongo', container }).rid;

test('a rename keeps the container, with its indexes, in every region and after a restart', async () => {
  await run({ createIndexes: 'old', indexes: [{ key: { n: 1 }, name: 'n', unique: true }] });
  await run({ insert: 'old', documents: [{ _id: 1, n: 1 }] });
  const rid = ridOf('old');
  await rename('mongo.old', 'mongo.new');
  expect([await names(), ridOf('new'), await find('old')]).toEqual([['new'], rid, []]);
  await expect(run({ insert: 'new', documents: [{ n: 1 }] })).rejects.toThrow(/mongo\.new index: n/);
  await run({ insert: 'old', documents: [{ _id: 2 }] });
  await regions.run(2000);
  crash('B');
  await regions.start('B');
  const b = await connect('B');
  expect([await b.find('new'), await b.find('old')]).toEqual([[{ _id: 1, n: 1 }], [{ _id: 2 }]]);
});

test('dropTarget replaces the target in one change of the account', async () => {
  for (const name of ['x', 'y']) await run({ insert: name, documents: [{ _id: name }] });
  await expect(rename('mongo.x', 'mongo.y')).rejects.toMatchObject({ code: 48 });
  const { engine } = endpoint('A');
  const { revision, offers } = engine.account;
  await rename('mongo.x', 'mongo.y', { dropTarget: true });
  // The first change only notes the rename for change streams.
  expect(engine.account.revision).toBe(revision + 2);
  expect(Object.keys(engine.account.offers)).toHaveLength(Object.keys(offers).length - 1);
  expect([await names(), await find('y')]).toEqual([['y'], [{ _id: 'x' }]]);
});

test.each([
  [26, 'mongo.absent', 'mongo.y', {}],
  [20, 'mongo.x', 'mongo.x', {}],
  [73, 'mongo.x', 'mongo.a$b', {}],
  [73, 'mongo.x', 'y', {}],
  [13, 'mongo.x', 'mongo.y', { $db: 'mongo' }],
])('code %i refuses to rename %s to %s with %j', async (code, from, to, more) => {
  await run({ create: 'x' });
  await expect(rename(from, to, more)).rejects.toMatchObject({ code });
  expect(await names()).toEqual(['x']);
});

test.each(['a/b', 'a#b', 'a?b\\c', 'a '])('a collection can have the name %j', async (name) => {
  await run({ createIndexes: name, indexes: [{ key: { n: 1 }, name: 'n' }] });
  await run({ insert: name, documents: [{ _id: 1 }, { _id: 2 }] });
  const { id, ns } = (await run({ find: name, batchSize: 1 })).cursor;
  expect([ns, await names()]).toEqual([`mongo.${name}`, [name]]);
  expect((await run({ getMore: id, collection: name })).cursor.nextBatch).toEqual([{ _id: 2 }]);
  const joined = await run({ aggregate: 'none', pipeline: [{ $unionWith: name }], cursor: {} });
  expect(joined.cursor.firstBatch).toHaveLength(2);
  await rename(`mongo.${name}`, `mongo.#${name}`);
  expect(await names()).toEqual([`#${name}`]);
  await expect(run({ create: 'a$2Fb' })).rejects.toMatchObject({ code: 73 });
});

test('a rename across databases keeps order, options and indexes, and replaces the target', async () => {
  await run({ create: 'x' });
  await run({ createIndexes: 'x', indexes: [{ key: { n: 1 }, name: 'n', unique: true }] });
  const documents = Array.from({ length: 300 }, (_, n) => ({ _id: 300 - n, n }));
  await run({ insert: 'x', documents });
  await run({ collMod: 'x', validator: { n: { $lt: 0 } } });
  await run({ insert: 'y', documents: withIds('old'), $db: 'other' });
  await expect(rename('mongo.x', 'other.y')).rejects.toMatchObject({ code: 48 });
  await rename('mongo.x', 'other.y', { dropTarget: true });
  expect([await names(), await names('other')]).toEqual([[], ['y']]);
  expect(await find('y', { $db: 'other' })).toEqual(documents);
  expect(await rows({ listIndexes: 'y', $db: 'other' })).toMatchObject([{}, { name: 'n', unique: true }]);
  await expect(run({ insert: 'y', documents: [{ n: 999 }], $db: 'other' })).rejects.toMatchObject({
    code: 121,
  });
});

test('a rename across databases loses no write that another region has acknowledged', async () => {
  await run({ insert: 'x', documents: withIds(1, 2, 3) });
  await regions.run(2000);
  const b = await connect('B');
  const { resources } = endpoint('A').engine;
  const renameContainer = resources.renameContainer.bind(resources);
  vi.spyOn(resources, 'renameContainer').mockImplementationOnce(async (...all) => {
    await b.start({ delete: 'x', deletes: [{ q: { _id: 1 }, limit: 1 }] });
    await b.start({ update: 'x', updates: [{ q: { _id: 2 }, u: { $set: { n: 1 } } }] });
    await b.start({ insert: 'x', documents: withIds(4) });
    return renameContainer(...all);
  });
  await rename('mongo.x', 'other.y');
  expect(await find('y', { $db: 'other', sort: { _id: 1 } })).toEqual([{ _id: 2, n: 1 }, ...withIds(3, 4)]);
});

test('a rename across databases is undone if a region with writes does not answer', async () => {
  await run({ insert: 'x', documents: withIds(1) });
  await regions.run(2000);
  const c = await connect('C');
  regions.isolate('C');
  await c.run({ insert: 'x', documents: withIds(2) });
  const renaming = start({ renameCollection: 'mongo.x', to: 'other.y', $db: 'admin' });
  await expect(regions.until(renaming)).rejects.toMatchObject({ code: 262 });
  regions.heal();
  await regions.run(10_000);
  expect([await names(), await names('other'), idsOf(await find('x'))]).toEqual([['x'], [], [1, 2]]);
});

const shard = (name, key) =>
  run({ shardCollection: `mongo.${name}`, key: { [key]: 'hashed' }, $db: 'admin' });
const shardKeyOf = async (collection) =>
  (await run({ customAction: 'GetCollection', collection })).shardKeyDefinition;

test('an existing collection is sharded with its indexes, and with the writes made meanwhile', async () => {
  await run({ createIndexes: 'x', indexes: [{ key: { k: 1, n: 1 }, name: 'n', unique: true }] });
  await run({ insert: 'x', documents: [1, 2, 3].map((_id) => ({ _id, k: _id })) });
  await regions.run(2000);
  const [a, b] = [await connect('A'), await connect('B')];
  const { resources } = endpoint('A').engine;
  const renameContainer = resources.renameContainer.bind(resources);
  let waiting: Promise<unknown> | undefined;
  vi.spyOn(resources, 'renameContainer').mockImplementationOnce(async (...all) => {
    await b.start({ delete: 'x', deletes: [{ q: { _id: 1 }, limit: 1 }] });
    await b.start({ update: 'x', updates: [{ q: { _id: 2 }, u: { $set: { k: 9 } } }] });
    const renamed = await renameContainer(...all);
    waiting = a.start({ update: 'x', updates: [{ q: { _id: 3 }, u: { $set: { n: 1 } } }] });
    return renamed;
  });
  await shard('x', 'k');
  expect(await regions.until(waiting)).toMatchObject({ nModified: 1 });
  expect([await names(), await shardKeyOf('x')]).toEqual([['x'], { k: 'Hash' }]);
  expect(await find('x', { sort: { _id: 1 } })).toEqual([
    { _id: 2, k: 9 },
    { _id: 3, k: 3, n: 1 },
  ]);
  await expect(run({ insert: 'x', documents: [{ k: 3, n: 1 }] })).rejects.toMatchObject({ code: 11000 });
  await expect(shard('x', 'n')).rejects.toMatchObject({ code: 20 });
});

test('no other collection takes the name of one that is being sharded', async () => {
  await run({ insert: 'x', documents: [{ _id: 1, k: 1 }] });
  await run({ insert: 'y', documents: withIds(2) });
  const a = await connect('A');
  const { resources } = endpoint('A').engine;
  const renameContainer = resources.renameContainer.bind(resources);
  let outcome: unknown;
  vi.spyOn(resources, 'renameContainer').mockImplementationOnce(async (...all) => {
    const renamed = await renameContainer(...all);
    outcome = await a.start({ renameCollection: 'mongo.y', to: 'mongo.x', $db: 'admin' }).catch((e) => e);
    return renamed;
  });
  await shard('x', 'k');
  expect(outcome).toMatchObject({ code: 117 });
  expect([idsOf(await find('x')), idsOf(await find('y'))]).toEqual([[1], [2]]);
});

test('a document without the shard key leaves the collection unsharded', async () => {
  await run({ insert: 'x', documents: [{ _id: 1, k: 1 }, { _id: 2 }] });
  await expect(shard('x', 'k')).rejects.toMatchObject({ code: 61 });
  expect([await names(), await shardKeyOf('x'), idsOf(await find('x'))]).toEqual([['x'], undefined, [1, 2]]);
});

test('after a crash during a rename across databases, the source gets its name back', async () => {
  await run({ insert: 'x', documents: withIds(1) });
  await regions.run(2000);
  const b = await connect('B');
  const { resources } = endpoint('B').engine;
  const renameContainer = resources.renameContainer.bind(resources);
  const parked = new Promise<void>((resolve) => {
    vi.spyOn(resources, 'renameContainer').mockImplementationOnce(async (...all) => {
      await renameContainer(...all);
      resolve();
      return new Promise(() => undefined);
    });
  });
  b.start({ renameCollection: 'mongo.x', to: 'other.y', $db: 'admin' }).catch(() => 'the connection ends');
  await regions.until(parked);
  crash('B');
  await regions.start('B');
  expect(await names()).toEqual([expect.stringMatching(/renameCollection$/)]);
  // The insert waits, and so does not create a second collection of that name.
  await expect(run({ insert: 'x', documents: withIds(2), maxTimeMS: 500 })).rejects.toMatchObject({
    code: 50,
  });
  await regions.run(130_000);
  expect([await names(), await names('other'), await find('x')]).toEqual([['x'], [], withIds(1)]);
});
