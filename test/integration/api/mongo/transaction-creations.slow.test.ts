/** Collections that transactions create. As in MongoDB 7.0, they exist from the commit on. */
import { afterEach, expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const CONFLICT = { code: 112, errorLabels: ['TransientTransactionError'] };
const indexes = [{ key: { e: 1 }, name: 'e', unique: true }];
const CREATIONS = [
  { insert: 'a', documents: [{ _id: 1 }] },
  { update: 'a', updates: [{ q: { _id: 1 }, u: { $set: { n: 1 } }, upsert: true }] },
  { create: 'a', validator: { n: 1 } },
  { createIndexes: 'a', indexes },
];
let deployment: Awaited<ReturnType<typeof openApiDeployment>>;
let sessions = 0;

afterEach(async () => {
  vi.restoreAllMocks();
  await deployment.regions.close();
  expect(deployment.regions.failures).toEqual([]);
});

async function connect(region: string) {
  const { regions, endpoint } = deployment;
  const client = await regions.until(connectMongo(endpoint(region)));
  const run = (command) => regions.until(client.run(command));
  const begin = (session = { lsid: { id: ++sessions }, txnNumber: 1, autocommit: false }) => {
    let start: object = { startTransaction: true };
    const statement = (command) => {
      const whole = { ...command, ...session, ...start };
      start = {};
      return run(whole);
    };
    const commit = () => statement({ commitTransaction: 1 });
    return Object.assign(statement, { session, commit, abort: () => statement({ abortTransaction: 1 }) });
  };
  const names = async () => (await run({ listCollections: 1 })).cursor.firstBatch.map(({ name }) => name);
  const databases = async () => (await run({ listDatabases: 1 })).databases.map(({ name }) => name);
  const ids = async (name) => (await regions.until(client.find(name))).map(({ _id }) => _id);
  return { run, begin, names, databases, ids };
}

async function open() {
  deployment = await openApiDeployment('mongo');
  return { regions: deployment.regions, ...(await connect('A')) };
}

/** What the account stores besides the database and container that every deployment has. */
function stored() {
  const { databases, containers } = deployment.regions.directory.state;
  const ids = [...Object.values(databases), ...Object.values(containers).map(({ definition }) => definition)];
  return ids.map(({ id }) => id).filter((id) => id !== 'c' && id !== 'd');
}

test.each(CREATIONS)('nobody else sees the collection of %j, and an abort leaves none', async (command) => {
  const { run, begin, names, databases } = await open();
  const transaction = begin();
  await transaction(command);
  for (const other of [{ run, names, databases }, await connect('B')]) {
    expect([await other.names(), await other.databases()]).toEqual([[], []]);
    await expect(other.run({ listIndexes: 'a' })).rejects.toMatchObject({ code: 26 });
    expect((await other.run({ find: 'a', hint: 'x' })).cursor.firstBatch).toEqual([]);
    await other.run({ drop: 'a' });
  }
  await transaction.abort();
  expect(stored()).toEqual([]);
  await run({ create: 'a', capped: true, size: 4096 });
  expect([await names(), await databases()]).toEqual([['a'], ['mongo']]);
});

test.each(CREATIONS)('a commit shows the collection of %j in every region', async (command) => {
  const { begin } = await open();
  const transaction = begin();
  await transaction(command);
  await transaction.commit();
  for (const other of [await connect('A'), await connect('B')])
    expect([await other.names(), await other.databases()]).toEqual([['a'], ['mongo']]);
});

test('a timeout, a failed statement, a failed commit and a crash leave no collection', async () => {
  const { run, begin, names, regions } = await open();
  await run({ insert: 'kept', documents: [{ _id: 0 }] });
  const [idle, failing, conflicting] = [begin(), begin(), begin()];
  await idle({ create: 'idle' });
  await expect(failing({ insert: 'failing', documents: [{ _id: 1 }, { _id: 1 }] })).rejects.toBeDefined();
  await conflicting({ insert: 'conflicting', documents: [{ _id: 1 }] });
  const deletion = { delete: 'kept', deletes: [{ q: {}, limit: 0 }] };
  await conflicting(deletion);
  await regions.run(1_000);
  await (await connect('B')).run(deletion);
  await regions.run(1_000);
  await expect(conflicting.commit()).rejects.toMatchObject(CONFLICT);
  await (await connect('B')).begin()({ insert: 'crashed', documents: [{ _id: 1 }] });
  deployment.crash('B');
  expect(await names()).toEqual(['kept']);
  await regions.run(90_000);
  expect(stored()).toEqual(['mongo', 'kept']);
});

test.each([
  ['A', { insert: 'a', documents: [{ _id: 2 }] }, [2]],
  ['B', { insert: 'a', documents: [{ _id: 2 }] }, [2]],
  ['A', { create: 'a', capped: true, size: 4096 }, []],
  ['A', { renameCollection: 'mongo.b', to: 'mongo.a', $db: 'admin' }, [3]],
])('another client in %s takes the name with %j, and the commit fails', async (region, command, expected) => {
  const { run, begin, names, ids, regions } = await open();
  await run({ insert: 'b', documents: [{ _id: 3 }] });
  const transaction = begin();
  for (const insert of ['a', 'other']) await transaction({ insert, documents: [{ _id: 1 }] });
  await (await connect(region)).run(command);
  await expect(transaction.commit()).rejects.toMatchObject(CONFLICT);
  await regions.run(90_000);
  expect((await names()).filter((name) => name !== 'b')).toEqual(['a']);
  expect(await ids('a')).toEqual(expected);
});

test('of two transactions that create a collection, one gets a transient error', async () => {
  const { begin, ids } = await open();
  const [first, second, third] = [begin(), begin(), begin()];
  await first({ insert: 'a', documents: [{ _id: 1 }] });
  expect((await second({ find: 'a' })).cursor.firstBatch).toEqual([]);
  await expect(second({ insert: 'a', documents: [{ _id: 2 }] })).rejects.toMatchObject(CONFLICT);
  await first.commit();
  await third({ insert: 'a', documents: [{ _id: 2 }] });
  await third.commit();
  expect(await ids('a')).toEqual([1, 2]);
});

test('after a restart, the retry of a transaction need not wait for its first attempt to expire', async () => {
  const { begin, regions } = await open();
  const first = begin();
  await first({ create: 'a' });
  deployment.crash('A');
  await regions.start('A');
  const again = await connect('A');
  const second = again.begin({ ...first.session, txnNumber: 2 });
  await second({ create: 'a' });
  await second.commit();
  expect(await again.names()).toEqual(['a']);
});

test.each([true, false])('after a crash in the commit, the writes decide: logged %s', async (isLogged) => {
  const { run, begin, regions } = await open();
  await run({ create: 'old' });
  const transaction = begin();
  await transaction({ create: 'empty' });
  for (const insert of ['old', 'new']) await transaction({ insert, documents: [{ _id: 1 }] });
  const { items } = regions.region('A').engine;
  const commit = items.commitTransaction;
  let isDue = false;
  vi.spyOn(items, 'commitTransaction').mockImplementation(async (request) => {
    if (isLogged) await commit(request);
    isDue = true;
    return new Promise(() => undefined);
  });
  const client = await regions.until(connectMongo(deployment.endpoint('A')));
  client.run({ commitTransaction: 1, ...transaction.session }).catch(() => undefined);
  while (!isDue) await regions.run(10);
  deployment.crash('A');
  await regions.start('A');
  const { ids, names } = await connect('A');
  expect([await ids('old'), await ids('new')]).toEqual(isLogged ? [[1], [1]] : [[], []]);
  await regions.run(30_000);
  expect(await names()).toEqual(isLogged ? ['old', 'empty', 'new'] : ['old']);
  expect(stored()).toHaveLength(isLogged ? 4 : 2);
});

test('a repeated commit shows the collections of a first attempt whose outcome was unknown', async () => {
  const { begin, names, regions } = await open();
  const transaction = begin();
  await transaction({ create: 'empty' });
  await transaction({ insert: 'a', documents: [{ _id: 1 }] });
  const { items } = regions.region('A').engine;
  const commit = items.commitTransaction;
  vi.spyOn(items, 'commitTransaction').mockImplementation(async (request) => {
    await commit(request);
    throw new DatabaseError('RequestTimeout', 'The reply was lost.');
  });
  await expect(transaction.commit()).rejects.toMatchObject({ errorLabels: ['RetryableWriteError'] });
  await transaction.commit();
  expect(await names()).toEqual(['empty', 'a']);
});

test('a transaction creates only what is missing, and indexes only on its own empty collections', async () => {
  const { run, begin } = await open();
  await run({ create: 'empty' });
  await expect(begin()({ create: 'empty' })).rejects.toMatchObject({ code: 48 });
  await expect(begin()({ createIndexes: 'empty', indexes })).rejects.toMatchObject({ code: 263 });
  const transaction = begin();
  await transaction({ insert: 'a', documents: [{ _id: 1 }] });
  await expect(transaction({ createIndexes: 'a', indexes })).rejects.toMatchObject({ code: 263 });
});

test('a change stream has no event of an aborted transaction', async () => {
  const { run, begin } = await open();
  const pipeline = [{ $changeStream: { showExpandedEvents: true } }];
  const { id } = (await run({ aggregate: 1, pipeline, cursor: {} })).cursor;
  const getMore = { getMore: { $numberLong: `${id.$numberLong ?? id}` }, collection: '$cmd.aggregate' };
  const read = async () =>
    (await run({ ...getMore, maxTimeMS: 500 })).cursor.nextBatch.map((event) => event.operationType);
  for (const end of ['abort', 'commit']) {
    const transaction = begin();
    await transaction({ insert: 'a', documents: [{ _id: 1 }] });
    expect(await read()).toEqual([]);
    await transaction[end]();
  }
  expect([...(await read()), ...(await read())]).toEqual(['create', 'insert']);
});
