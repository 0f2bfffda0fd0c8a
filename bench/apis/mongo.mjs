// The MongoDB API beside mongod (on PATH), both durable: `node bench/apis/mongo.mjs [SECONDS] [DOCUMENTS]`.
import assert from 'node:assert/strict';
import { compareOperations, reportMemory, WARM_CALLS } from '../lib/api-bench.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { orderOf, scatteredIn, TENANTS } from '../lib/orders.mjs';
import { settled } from '../lib/process-figures.mjs';

const seconds = Number(process.argv[2] ?? 2);
const count = Number(process.argv[3] ?? 20_000);
const BATCH = 1_000;
const collation = { locale: 'en', strength: 2 };
const raw = true;

const scattered = scatteredIn(count);
const documentOf = (n) => ({ _id: n, ...orderOf(n, count) });
const documentsFrom = (first, length) => Array.from({ length }, (_, at) => documentOf(first + at));

async function load(db) {
  const client = db.collection('orders');
  await client.createIndex({ email: 1 }, { collation });
  for (const key of [{ state: 1, priority: -1, at: 1 }, { tenant: 1, at: -1 }, { group: 1 }])
    await client.createIndex(key);
  for (let n = 0; n < count; n += BATCH)
    await client.insertMany(documentsFrom(n, Math.min(BATCH, count - n)));
  return client;
}

const top = (orders, filter, sort, limit) => orders.find(filter, { sort, limit, raw }).toArray();
const sums = (orders, _id, $sum) =>
  orders.aggregate([{ $group: { _id, sum: { $sum } } }, { $sort: { _id: 1 } }]).toArray();
const INDEXED = {
  'findOne by a collated index': (orders, n) =>
    orders.findOne({ email: `customer${scattered(n)}@EXAMPLE.test` }, { collation, raw }),
  'head of a job queue': (orders) => top(orders, { state: 'open' }, { priority: -1, at: 1 }, 1),
  'latest 20 of a tenant': (orders, n) => top(orders, { tenant: `t${n % TENANTS}` }, { at: -1 }, 20),
  'page of 20 by _id': (orders, n) => top(orders, { _id: { $gt: scattered(n) } }, { _id: 1 }, 20),
  '50 documents by an index': (orders, n) =>
    orders.find({ group: Math.floor(scattered(n) / 50) }, { raw }).toArray(),
};
const SCANS = {
  'two equalities, no index': (orders) => orders.find({ channel: 'c3', coupon: 'k7' }, { raw }).toArray(),
  '$group with $sum, no index': (orders) => sums(orders, '$channel', '$total'),
  '$group of indexed fields': (orders) => sums(orders, '$state', '$priority'),
};
const POINT_READS = { 'find by _id': (orders, n) => orders.findOne({ _id: scattered(n) }, { raw }) };
const increment = (orders, n) => orders.updateOne({ _id: scattered(n) }, { $inc: { total: 1 } });
const POINT_WRITES = {
  '$inc by _id': increment,
  insertOne: (orders, n) => orders.insertOne(documentOf(count + n)),
};
/** Above the ids that `insertOne` can reach. */
const BATCHES_FROM = count + 10_000_000;
const BATCH_WRITES = {
  'insertMany of 1,000, per document': (orders, n) =>
    orders.insertMany(documentsFrom(BATCHES_FROM + n * BATCH, BATCH)),
  'unordered insertMany, per document': (orders, n) =>
    orders.insertMany(documentsFrom(2 * BATCHES_FROM + n * BATCH, BATCH), { ordered: false }),
  'bulkWrite of 1,000 $set by _id, per document': (orders, n) =>
    orders.bulkWrite(
      Array.from({ length: BATCH }, (_, at) => ({
        updateOne: { filter: { _id: scattered(n * BATCH + at) }, update: { $set: { total: n } } },
      })),
    ),
};

const targets = await startMongoTargets(load);
await Promise.all(targets.map(({ pid }) => settled(pid)));
for (const [name, read] of Object.entries({ ...INDEXED, ...SCANS, ...POINT_READS })) {
  const [ours, theirs] = await Promise.all(targets.map(({ client }) => read(client, 1)));
  assert.deepEqual(ours, theirs, `${name}: the results differ`);
}
const compare = (operations, settings) =>
  compareOperations(`MongoDB, ${count} documents`, targets, operations, { seconds, callers: 1, ...settings });
await compare(INDEXED, { countMin: WARM_CALLS });
await compare(SCANS);
await compare(POINT_READS, { callers: 32, countMin: WARM_CALLS });
// Writes come last, since the two servers complete different numbers of them.
await compare(POINT_WRITES, { callers: 32, isWrite: true, countMin: WARM_CALLS });
await compare({ '$inc by _id, one caller': increment }, { isWrite: true });
await compare(BATCH_WRITES, { units: BATCH, isWrite: true });
await reportMemory(targets);
process.exit(0);
