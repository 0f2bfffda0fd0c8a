// Nested, typed and numeric MongoDB documents beside mongod: what a request pays for values that it does not touch.
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { BSON } from '../../conformance/harness/mongo-servers.mjs';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison } from '../lib/comparison.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { seededRandom } from '../lib/requests.mjs';

const LABELS = ['car', 'person', 'bicycle', 'dog', 'traffic light'];
const DETECTIONS = 40;
const DIMENSIONS = 1_536;
/** A write is measured this many times as long as a read, so that it pays for its flushes. */
const WRITE_SECONDS_FACTOR = 5;
/** A call loops over many values, so V8 has compiled its path after a few of them. */
const WARM_CALLS = 20;

const objectIdOf = (n) => new BSON.ObjectId(n.toString(16).padStart(24, '5'));

/** An image with its detected objects, as a tool for computer vision stores it. */
function imageOf(_id, count) {
  const random = seededRandom(_id + 1);
  const detections = Array.from({ length: count }, (_, at) => ({
    _id: objectIdOf(_id * count + at),
    label: LABELS[Math.floor(random() ** 2 * LABELS.length)],
    tags: [],
    box: [random(), random(), random(), random()],
    confidence: random(),
  }));
  return { _id, k: _id % 10, score: 0, createdAt: new Date(1_700_000_000_000 + _id), detections };
}

function embeddingOf(_id) {
  const random = seededRandom(_id + 1);
  const vector = Array.from({ length: DIMENSIONS }, () => Math.fround((random() - 0.5) / 10));
  return { _id, k: _id % 10, text: `passage ${_id}`, vector };
}

const all = (collection, filter, projection) => collection.find(filter, { projection, raw: true }).toArray();
const one = (collection, projection) => collection.findOne({ _id: 0 }, { projection, raw: true });
const piped = (collection, ...stages) => collection.aggregate(stages).toArray();

/** Each works on all documents. A projection keeps the server from sending the BSON that it has cached. */
const READS = {
  query: {
    'nested: read again': ({ nested }) => all(nested, {}),
    'nested: read all but one field': ({ nested }) => all(nested, {}, { k: 0 }),
    'vector: read again': ({ vector }) => all(vector, {}),
    'vector: read all but one field': ({ vector }) => all(vector, {}, { k: 0 }),
    'vector: projected away': ({ vector }) => all(vector, {}, { vector: 0 }),
    'vector: {k: 3}, projected away': ({ vector }) => all(vector, { k: 3 }, { vector: 0 }),
  },
  aggregate: {
    'nested: $unwind, count by label': ({ nested }) =>
      piped(nested, { $unwind: '$detections' }, { $sortByCount: '$detections.label' }),
    'nested: sum of $bsonSize': ({ nested }) =>
      piped(nested, { $group: { _id: null, bytes: { $sum: { $bsonSize: '$$ROOT' } } } }),
  },
};
const LARGE_READS = {
  point: {
    'large: read again': ({ large }) => one(large),
    'large: read all but one field': ({ large }) => one(large, { k: 0 }),
    'large: $slice of the last ten': ({ large }) => one(large, { detections: { $slice: -10 } }),
  },
};

/** @param {number} count @param {(n: number) => object} make */
const listOf = (count, make) => Array.from({ length: count }, (_, n) => make(n));
const productOf = (n) => ({ sku: `sku ${n}`, stock: n });

/** Small documents, of which a call writes `count`. @param {number} count */
const smallWritesOver = (count) => ({
  bulk: {
    'keyed: ordered upserts by a unique index': ({ keyed }) =>
      keyed.bulkWrite(
        listOf(count, (at) => ({
          updateOne: { filter: { sku: `sku ${at}` }, update: { $inc: { stock: 1 } }, upsert: true },
        })),
      ),
    'keyed: $merge on that index': ({ keyed }, n) =>
      piped(
        keyed,
        { $project: { _id: 0, sku: 1, round: { $literal: n } } },
        { $merge: { into: 'keyed', on: 'sku' } },
      ),
    'empty: insertMany, then deleteMany({})': async ({ empty }) => {
      await empty.insertMany(listOf(count, productOf));
      await empty.deleteMany({});
    },
    'series: insertMany into a time series': ({ series }, n) =>
      series.insertMany(
        listOf(count, (at) => ({
          time: new Date(1_700_000_000_000 + 100 * (n * count + at)),
          sensor: at % 20,
          value: at / 8,
        })),
      ),
  },
});

/** @param {number} count */
const writesOver = (count) => ({
  bulk: {
    'nested: bulkWrite of $set by _id': ({ nested }, n) =>
      nested.bulkWrite(
        Array.from({ length: count }, (_, _id) => ({
          updateOne: { filter: { _id }, update: { $set: { score: n + 1.5 } } },
        })),
      ),
    'nested: updateMany with $inc': ({ nested }) => nested.updateMany({}, { $inc: { k: 1 } }),
  },
});

/** @param {object[]} targets @param {string} name @param {Function} read */
async function checkEqual(targets, name, read) {
  const [ours, ...others] = await Promise.all(targets.map(({ client }) => read(client)));
  // A message with the difference of such results would take minutes to build.
  for (const theirs of others) assert(isDeepStrictEqual(ours, theirs), `${name}: the results differ`);
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureDocuments(settings) {
  const { sized, wants, seconds } = settings;
  const comparison = new Comparison('MongoDB, nested and numeric documents', 'mongod', {
    ...settings,
    longSeconds: WRITE_SECONDS_FACTOR * seconds,
  });
  const skipped = comparison.skipWithout('mongod');
  if (skipped) return skipped;
  const count = sized(500, 10);
  const writes = writesOver(count);
  const smallCount = sized(2_000, 10);
  const smallWrites = smallWritesOver(smallCount);
  const rowsOf = (kinds) => Object.values(kinds).flatMap(Object.entries);
  const names = [READS, LARGE_READS, writes, smallWrites]
    .flatMap(rowsOf)
    .flatMap(([name]) => (wants(name) ? name : []));
  const documents = {
    nested: () => Array.from({ length: count }, (_, n) => imageOf(n, DETECTIONS)),
    vector: () => Array.from({ length: count }, (_, n) => embeddingOf(n)),
    large: () => [imageOf(0, sized(40_000))],
    keyed: () => listOf(smallCount, productOf),
  };
  const targets = await startMongoTargets(async (db) => {
    const collections = {};
    for (const shape of new Set(names.map((name) => name.split(':')[0]))) {
      const options = shape === 'series' ? { timeseries: { timeField: 'time', metaField: 'sensor' } } : {};
      collections[shape] = await db.createCollection(shape, options);
      if (shape === 'keyed') await collections.keyed.createIndex({ sku: 1 }, { unique: true });
      if (shape in documents) await collections[shape].insertMany(documents[shape]());
    }
    return collections;
  });
  await Promise.all(targets.map(({ pid }) => settled(pid, Math.min(3, seconds))));
  for (const [name, read] of [READS, LARGE_READS].flatMap(rowsOf))
    if (wants(name)) await checkEqual(targets, name, read);
  // With `threads`, a query is not measured again with 32 callers.
  const options = { callers: 1, threads: 1, countMin: WARM_CALLS };
  await comparison.measure(targets, READS, { ...options, units: count });
  await comparison.measure(targets, LARGE_READS, options);
  await comparison.measure(targets, writes, { callers: 1, isWrite: true, units: count });
  await comparison.measure(targets, smallWrites, { callers: 1, isWrite: true, units: smallCount });
  if (names.some((name) => name in writes.bulk))
    await checkEqual(targets, 'after the writes', READS.query['nested: read again']);
  return comparison.finish(targets, 'A figure is for one document of the collection.');
}
