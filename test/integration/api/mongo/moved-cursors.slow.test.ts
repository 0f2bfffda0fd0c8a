/**
 * Once its node has begun to leave, a cursor moves through the depot after every batch. It must return what a
 * cursor that stays returns.
 */
import { afterAll, expect, test, vi } from 'vitest';
import { ByteReader, ByteWriter, readValue, writeValue } from '../../../../src/base/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 60_000 });
const COUNT = 4_000;
/** A page of a scan. */
const PACKED_MAX = 1_024;

const parcels = new Map();
let mostPacked = 0;
const depot = {
  put: (key, parcel) => parcels.set(key, parcel),
  async take(key) {
    const parcel = await parcels.get(key);
    parcels.delete(key);
    mostPacked = Math.max(mostPacked, parcel?.content.documents?.length ?? 0);
    const writer = new ByteWriter();
    writeValue(writer, parcel);
    return readValue(new ByteReader(writer.finish()));
  },
};
const all = ['node'];
const nodes = { self: 'node', all: () => all, call: async () => 'unreached', depot };
const { regions, endpoint } = await openApiDeployment('mongo', { context: { nodes } });
afterAll(() => regions.close());
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
const insert = (collection, documents) => run({ insert: collection, documents });

const documents = Array.from({ length: COUNT }, (_, n) => ({
  _id: (n * 7) % COUNT,
  rank: n % 97,
  other: n % 13,
  tags: [n % 5, 5 + (n % 3)],
}));
await run({
  customAction: 'CreateCollection',
  collection: 'sharded',
  shardKey: 'other',
  offerThroughput: 24_000,
});
for (const name of ['c', 'sharded', 'changing']) {
  await insert(name, documents);
  await run({
    createIndexes: name,
    indexes: ['rank', 'tags'].map((key) => ({ key: { [key]: 1 }, name: key })),
  });
}
await run({ create: 'view', viewOn: 'c', pipeline: [{ $match: { other: { $ne: 1 } } }, { $unset: 'tags' }] });

async function open(command, batchSize = 300) {
  const collection = command.find ?? command.aggregate;
  const { cursor } = await run({ ...command, ...(command.find ? { batchSize } : { cursor: { batchSize } }) });
  const opened = {
    id: cursor.id,
    rows: cursor.firstBatch,
    async more() {
      const next = (await run({ getMore: opened.id, collection, batchSize: 300 })).cursor;
      opened.id = next.id;
      opened.rows.push(...next.nextBatch);
    },
    async toEnd(between = () => undefined) {
      while (opened.id !== 0) await opened.more().then(between);
      return opened.rows;
    },
  };
  return opened;
}

const aggregate = (...pipeline) => ({ aggregate: 'c', pipeline });
const lookup = { $lookup: { from: 'c', localField: 'rank', foreignField: '_id', as: 'found' } };
const SCANS = [
  { find: 'c' },
  { find: 'c', filter: { other: { $ne: 3 } }, projection: { rank: 1 }, skip: 700, limit: 2_500 },
  { find: 'c', projection: { twice: { $multiply: ['$rank', 2] } }, sort: { $natural: -1 } },
  { find: 'c', sort: { _id: -1 }, skip: 20, limit: 3_000 },
  { find: 'c', filter: { rank: { $gt: 5 } }, sort: { rank: 1 }, projection: { _id: 0, rank: 1 } },
  { find: 'c', filter: { tags: { $gte: 2 } }, hint: 'tags' },
  { find: 'sharded' },
  { find: 'sharded', sort: { rank: -1 } },
  { find: 'view', skip: 10, limit: 3_000 },
  aggregate({ $match: { rank: { $gt: 5 } } }, { $sort: { rank: 1 } }, { $limit: 3_000 }, { $skip: 900 }),
  aggregate({ $set: { one: 1 } }, { $match: { $expr: { $gt: ['$other', '$one'] } } }, { $skip: 5 }, lookup),
];
const OTHERS = [
  { find: 'c', sort: { other: 1, _id: 1 } },
  { find: 'c', sort: { rank: 1, other: -1, _id: 1 } },
  aggregate({ $unwind: '$tags' }, { $skip: 3 }, { $limit: 5_001 }),
  aggregate({ $limit: 3_000 }, { $unwind: '$tags' }),
  aggregate({ $group: { _id: { $mod: ['$_id', 2_000] }, n: { $sum: 1 } } }, { $sort: { _id: 1 } }),
  aggregate({ $unionWith: 'view' }),
];
const cases = [];
for (const command of [...SCANS, ...OTHERS])
  cases.push({ command, expected: await (await open(command)).toEnd(), early: await open(command, 0) });
await regions.until(endpoint('A').handOver());

test.each(cases.map((one) => [JSON.stringify(one.command), one]))(
  '%s',
  async (_, { command, expected, early }) => {
    mostPacked = 0;
    expect(await early.toEnd()).toEqual(expected);
    expect(await (await open(command)).toEnd()).toEqual(expected);
    expect(mostPacked).toBeGreaterThan(0);
    if (SCANS.includes(command)) expect(mostPacked).toBeLessThanOrEqual(PACKED_MAX);
  },
);

test('a document that an update moves along the index is returned once', async () => {
  const cursor = await open({ find: 'changing', sort: { rank: 1 } });
  const moveOn = () =>
    run({
      update: 'changing',
      updates: [{ q: { _id: cursor.rows.at(-1)._id }, u: { $inc: { rank: 100 } } }],
    });
  const ids = (await cursor.toEnd(moveOn)).map(({ _id }) => _id);
  expect([ids.length, new Set(ids).size]).toEqual([COUNT, COUNT]);
});

test('a tailable cursor returns each insert once', async () => {
  await run({ create: 'log', capped: true, size: 1 << 20 });
  await insert('log', [{ _id: 0 }, { _id: 1 }, { _id: 2 }]);
  const cursor = await open({ find: 'log', tailable: true, awaitData: true, skip: 1, limit: 5 }, 1);
  for (let _id = 3; _id < 8; _id++) await insert('log', [{ _id }]).then(() => cursor.id && cursor.more());
  expect((await cursor.toEnd()).map(({ _id }) => _id)).toEqual([1, 2, 3, 4, 5]);
});

test('an error that the node meets ahead reaches the client', async () => {
  const failing = { $set: { ratio: { $divide: [1, { $subtract: ['$_id', 3_900] }] } } };
  const cursor = await open(aggregate({ $group: { _id: '$_id' } }, { $sort: { _id: 1 } }, failing));
  await expect(cursor.toEnd()).rejects.toThrow(/divide by zero/i);
});

test('a cursor does not go on in a new collection of its name', async () => {
  const cursor = await open({ find: 'changing' });
  await run({ drop: 'changing' });
  await insert('changing', [{ _id: 1 }]);
  await expect(cursor.toEnd()).rejects.toMatchObject({ codeName: 'QueryPlanKilled' });
});

test('killCursors reaches a cursor in the depot', async () => {
  const cursor = await open({ find: 'c' });
  expect((await run({ killCursors: 'c', cursors: [cursor.id] })).cursorsKilled).toEqual([cursor.id]);
  await expect(cursor.more()).rejects.toMatchObject({ codeName: 'CursorNotFound' });
  expect(parcels.size).toBe(0);
});
