import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint, crash } = await openApiDeployment('mongo');
const connect = (name) => regions.until(connectMongo(endpoint(name)));
const a = await connect('A');
const run = (command) => regions.until(a.run(command));
const rename = (from, to, more = {}) => run({ renameCollection: from, to, $db: 'admin', ...more });
const find = (collection, more = {}, client = a) => regions.until(client.find(collection, more));
const names = async () => (await run({ listCollections: 1 })).cursor.firstBatch.map(({ name }) => name);
const ridOf = (container) => endpoint('A').engine.resources.containerOf({ database: 'mongo', container }).rid;
afterEach(async () => {
  regions.heal();
  await regions.run(2000);
  await run({ dropDatabase: 1 });
  expect(regions.failures.splice(0)).toEqual([]);
});
afterAll(() => regions.close());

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
  expect([await find('new', {}, b), await find('old', {}, b)]).toEqual([[{ _id: 1, n: 1 }], [{ _id: 2 }]]);
});

test('dropTarget replaces the target in one change of the account', async () => {
  for (const name of ['x', 'y']) await run({ insert: name, documents: [{ _id: name }] });
  await expect(rename('mongo.x', 'mongo.y')).rejects.toMatchObject({ code: 48 });
  const { engine } = endpoint('A');
  const { revision, offers } = engine.account;
  await rename('mongo.x', 'mongo.y', { dropTarget: true });
  expect(engine.account.revision).toBe(revision + 1);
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
