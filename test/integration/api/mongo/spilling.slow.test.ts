import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const disk = { open: new Set(), created: 0, isFull: false };
const spillFolder = {
  async create() {
    const blocks = [];
    const file = {
      async append(bytes) {
        if (disk.isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' });
        return { position: blocks.push(bytes) - 1, length: bytes.length };
      },
      read: async ({ position }) => blocks[position],
      remove: async () => void disk.open.delete(file),
    };
    disk.created++;
    disk.open.add(file);
    return file;
  },
};
const small = await openApiDeployment('mongo', { context: { spillFolder, stageBytesMax: 6000 } });
const large = await openApiDeployment('mongo');
async function connect({ regions, endpoint }, region = 'A') {
  const client = await regions.until(connectMongo(endpoint(region)));
  return (command) => regions.until(client.run(command));
}
const [run, runInMemory] = [await connect(small), await connect(large)];
const documents = Array.from({ length: 300 }, (_, _id) => ({
  _id,
  k: (_id * 37) % 101,
  few: _id % 3,
  text: `${'word '.repeat(1 + (_id % 7))}other`,
  ...(_id % 5 > 0 && { v: _id % 11 }),
  ...(_id % 50 === 0 && { pad: 'x'.repeat(4000) }),
}));
for (const one of [run, runInMemory]) {
  await one({ insert: 'c', documents });
  await one({ createIndexes: 'c', indexes: [{ key: { text: 'text' }, name: 'text' }] });
}
const aggregate = (pipeline, more = {}) => ({
  aggregate: 'c',
  pipeline,
  cursor: { batchSize: 10_000 },
  ...more,
});
const batchOf = async (reply) => (await reply).cursor.firstBatch;
const names = async () => (await batchOf(run({ listCollections: 1 }))).map(({ name }) => name).sort();
afterEach(async () => {
  disk.isFull = false;
  await small.regions.run(10);
  expect(disk.open.size).toBe(0);
  expect(small.regions.failures).toEqual([]);
});
afterAll(() => Promise.all([small.regions.close(), large.regions.close()]));

const output = {
  total: { $sum: '$v' },
  near: { $push: '$_id', window: { range: [-3, 3] } },
  slope: { $covariancePop: ['$k', '$_id'], window: { documents: [-40, 2] } },
  ahead: { $shift: { output: '$_id', by: 150 } },
  rank: { $rank: {} },
  last: { $locf: '$v' },
};
const byId = { $sort: { _id: 1 } };
const PIPELINES = [
  [{ $sort: { few: -1 } }],
  [{ $sort: { k: 1 } }, { $skip: 90 }, { $limit: 20 }],
  [
    { $match: { $text: { $search: 'word' } } },
    { $sort: { k: 1 } },
    { $project: { s: { $meta: 'textScore' } } },
  ],
  [{ $group: { _id: '$k', all: { $push: '$v' }, first: { $first: '$v' }, n: { $sum: 1 } } }, byId],
  [
    {
      $group: { _id: '$few', all: { $push: '$$ROOT' }, top: { $top: { sortBy: { k: 1 }, output: '$_id' } } },
    },
    byId,
  ],
  [{ $sortByCount: '$k' }, byId],
  [{ $bucket: { groupBy: '$k', boundaries: [0, 50, 200], output: { all: { $push: '$text' } } } }],
  [{ $bucketAuto: { groupBy: '$k', buckets: 7 } }],
  [{ $setWindowFields: { sortBy: { k: 1 }, output } }],
  [{ $setWindowFields: { partitionBy: '$few', sortBy: { k: 1 }, output } }],
  [{ $densify: { field: 'k', partitionByFields: ['few'], range: { step: 0.5, bounds: 'full' } } }],
];

test.each([
  ...PIPELINES.map((pipeline) => aggregate(pipeline)),
  { find: 'c', sort: { k: 1 }, batchSize: 1000 },
])('gives the same on disk as in memory, unless allowDiskUse is false: %j', async (command) => {
  const { created } = disk;
  const results = await batchOf(run(command));
  expect(results.length).toBeGreaterThan(1);
  expect(results).toEqual(await batchOf(runInMemory(command)));
  expect(disk.created).toBeGreaterThan(created);
  await expect(run({ ...command, allowDiskUse: false })).rejects.toMatchObject({ code: 292 });
});

test('the files go with a cursor that is killed, idle or asked for one batch', async () => {
  const find = { find: 'c', sort: { k: 1 }, batchSize: 2 };
  const { cursor } = await run(find);
  await run(find);
  await run({ ...find, singleBatch: true });
  expect(disk.open.size).toBe(2);
  await run({ killCursors: 'c', cursors: [{ $numberLong: `${cursor.id.$numberLong ?? cursor.id}` }] });
  expect(disk.open.size).toBe(1);
  await small.regions.run(610_000);
});

test('$shift gives its default also for a missing field', async () => {
  const output = { before: { $shift: { output: '$v', by: -1, default: 'none' } } };
  const pipeline = [{ $match: { _id: { $lt: 3 } } }, { $setWindowFields: { sortBy: { _id: 1 }, output } }];
  expect((await batchOf(run(aggregate(pipeline)))).map(({ before }) => before)).toEqual(['none', 'none', 1]);
});

test('a full disk fails the query', async () => {
  disk.isFull = true;
  await expect(run(aggregate([{ $sort: { k: 1 } }]))).rejects.toMatchObject({ code: 14031 });
});

test('$merge reads all of its input first, also from disk', async () => {
  await run(aggregate([{ $merge: 'merged' }], { allowDiskUse: false }));
  const whenMatched = [{ $set: { n: { $add: [{ $ifNull: ['$n', 0] }, 1] } } }];
  await run(aggregate([{ $set: { _id: '$few' } }, { $merge: { into: 'merged', whenMatched } }]));
  const merged = await batchOf(run({ find: 'merged', batchSize: 1000 }));
  expect(merged.map(({ n }) => n)).toEqual([100, 100, 100, ...Array(297).fill(undefined)]);
  await run({ drop: 'merged' });
});

test('$out keeps the indexes and the validator, and a failure leaves the target as it was', async () => {
  await run({ create: 'out', validator: { k: { $gte: 0 } } });
  await run({ createIndexes: 'out', indexes: [{ key: { k: 1 }, name: 'k', unique: true }] });
  await run({ insert: 'out', documents: [{ _id: 'old', k: 1 }] });
  await expect(run(aggregate([{ $out: 'out' }]))).rejects.toMatchObject({ code: 11000 });
  await expect(run(aggregate([{ $set: { k: -1 } }, { $out: 'out' }]))).rejects.toMatchObject({ code: 121 });
  expect(await batchOf(run({ find: 'out' }))).toEqual([{ _id: 'old', k: 1 }]);
  const reply = await run(aggregate([{ $limit: 101 }, { $out: 'out' }], { writeConcern: { w: 3 } }));
  expect(reply).not.toHaveProperty('writeConcernError');
  expect((await batchOf(run({ listIndexes: 'out' }))).map(({ name }) => name)).toEqual(['_id_', 'k']);
  expect(await names()).toEqual(['c', 'out']);
  await run({ drop: 'out' });
});

test('readers in every region see all old or all new documents of $out', async () => {
  const { regions, endpoint } = small;
  await run(aggregate([{ $limit: 5 }, { $out: 'out' }]));
  await regions.run(2000);
  const counts = new Set();
  const read = async (region) => {
    const client = await connectMongo(endpoint(region));
    for (let n = 5; n !== 300; await regions.runtime.sleep(3, 'poll')) {
      ({ n } = await client.run({ count: 'out' }));
      counts.add(n);
    }
  };
  const readers = Promise.all(regions.names.map(read));
  await run(aggregate([{ $set: { pad: 'x'.repeat(8000) } }, { $out: 'out' }]));
  await regions.until(readers);
  expect([...counts]).toEqual([5, 300]);
  await run({ drop: 'out' });
});

test('the temporary collection of a crashed $out is dropped', async () => {
  const { regions, endpoint, crash } = small;
  const client = await regions.until(connectMongo(endpoint('B')));
  // The switch waits for C.
  regions.isolate('C');
  client.run(aggregate([{ $limit: 5 }, { $out: 'out' }])).catch(() => undefined);
  await regions.run(5000);
  crash('B');
  regions.heal();
  await regions.start('B');
  expect(await names()).toEqual(['c', expect.stringMatching(/^tmp\.agg_out\./)]);
  await regions.run(130_000);
  expect(await names()).toEqual(['c']);
});
