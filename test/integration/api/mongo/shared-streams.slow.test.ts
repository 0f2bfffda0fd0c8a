import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 60_000 });
const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A', 'B'] });
const { items } = endpoint('A').engine;
const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n);
const connect = (region) => regions.until(connectMongo(endpoint(region)));
const writers = [await connect('A'), await connect('B')];
const USERS = 12;
const readers = [];
while (readers.length < USERS) readers.push(await connect('A'));
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const insert = ($db, ids, writer = 0) =>
  writers[writer].run({ insert: 'c', documents: ids.map((_id) => ({ _id, user: _id % USERS })), $db });
const idsOf = (events) => events.map(({ documentKey }) => documentKey._id);

/** Returns a function that reads until the stream has given `count` events in all. */
async function watch($db, name, user, options = {}, $match = { 'fullDocument.user': user }) {
  const pipeline = [{ $changeStream: options }, { $match }];
  const { cursor } = await regions.until(readers[user].run({ aggregate: name, pipeline, cursor: {}, $db }));
  const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
  const more = { getMore, collection: name === 1 ? '$cmd.aggregate' : name, maxTimeMS: 300, $db };
  const events = [...cursor.firstBatch];
  return async (count) => {
    while (events.length < count) events.push(...(await readers[user].run(more)).cursor.nextBatch);
    return events;
  };
}

test.each([
  ['collection', 'c', { create: 'c' }],
  ['database', 1, { create: 'c' }],
  ['future', 'c', { create: 'other' }],
  [
    'sharded',
    'c',
    { customAction: 'CreateCollection', collection: 'c', shardKey: 'user', offerThroughput: 30_000 },
  ],
])('streams read each write together, also one that comes late: %s', async ($db, name, create) => {
  await regions.until(writers[0].run({ ...create, $db }));
  const streams = [];
  for (const user of range(USERS)) {
    await regions.run(50);
    streams.push(await watch($db, name, user));
  }
  const changes = vi.spyOn(items, 'changes');
  const [slow, ...others] = streams;
  const reading = Promise.all(others.map((read) => read(20)));
  for (const writer of [0, 1]) {
    await regions.run(500);
    await regions.until(insert($db, range(120, 120 * writer), writer));
  }
  const prompt = await regions.until(reading);
  const all = [await regions.until(slow(20)), ...prompt];
  expect(all.map(idsOf)).toEqual(range(USERS).map((user) => range(20).map((n) => n * USERS + user)));
  const rowCount = changes.mock.settledResults.reduce(
    (sum, { value }) => sum + (value?.rows?.length ?? 0),
    0,
  );
  expect(rowCount).toBeGreaterThanOrEqual(240);
  expect(rowCount).toBeLessThanOrEqual(2 * 240);
  const resumed = await watch($db, name, 3, { resumeAfter: all[3][4]._id });
  expect(idsOf(await regions.until(resumed(15)))).toEqual(idsOf(all[3].slice(5)));
});

test('a stream whose shard answers too late lags, and then gets every event', async () => {
  await regions.until(insert('late', [-1]));
  const streams = [await watch('late', 'c', 0), await watch('late', 1, 1)];
  const changes = vi
    .spyOn(items, 'changes')
    .mockRejectedValue(new DatabaseError('RequestTimeout', 'Too late.'));
  const reading = Promise.all(streams.map((read) => read(2)));
  await regions.until(insert('late', range(24)));
  await regions.run(2_000);
  expect(changes).toHaveBeenCalled();
  changes.mockRestore();
  expect((await regions.until(reading)).flatMap(idsOf)).toEqual([0, 12, 1, 13]);
});

test('streams that share a write keep their own options, and may filter by their tokens', async () => {
  await regions.until(insert('own', [0]));
  const plain = await watch('own', 'c', 0, {}, { '_id._data': { $exists: true } });
  const full = await watch('own', 'c', 1, { fullDocument: 'updateLookup' }, {});
  await regions.until(
    writers[0].run({ update: 'c', updates: [{ q: {}, u: { $inc: { user: 1 } } }], $db: 'own' }),
  );
  const events = await regions.until(Promise.all([plain(1), full(1)]));
  expect(events.map(([{ fullDocument }]) => fullDocument)).toEqual([undefined, { _id: 0, user: 1 }]);
});

test('a stream whose shard stays silent tells its driver to resume', async () => {
  const read = await watch('late', 'c', 0);
  const late = () => Promise.reject(new DatabaseError('RequestTimeout', 'Too late.'));
  vi.spyOn(items, 'changes').mockImplementation(() => regions.runtime.sleep(5_000, 'shard').then(late));
  const failure = read(1).catch((error) => error);
  await regions.run(80_000);
  expect(await regions.until(failure)).toMatchObject({ code: 6 });
});
