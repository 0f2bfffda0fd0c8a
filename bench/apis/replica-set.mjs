// Writes in three regions beside a replica set of three mongod (on PATH), with the CPU of all processes:
// `node bench/apis/replica-set.mjs [SECONDS] [DOCUMENTS]`.
import { compareOperations, reportMemory, WARM_CALLS } from '../lib/api-bench.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { orderOf, scatteredIn } from '../lib/orders.mjs';

const seconds = Number(process.argv[2] ?? 2);
const count = Number(process.argv[3] ?? 20_000);
const REGIONS = 3;
const BATCH = 1_000;
/** Above the ids that `insertOne` can reach. */
const BATCHES_FROM = count + 10_000_000;

const scattered = scatteredIn(count);
const documentOf = (n) => ({ _id: n, ...orderOf(n, count) });
const documentsFrom = (first, length) => Array.from({ length }, (_, at) => documentOf(first + at));

async function load(db) {
  const orders = db.collection('orders');
  await orders.createIndex({ tenant: 1, at: -1 });
  for (let n = 0; n < count; n += BATCH)
    await orders.insertMany(documentsFrom(n, Math.min(BATCH, count - n)));
  return orders;
}

const targets = await startMongoTargets(load, REGIONS);
const compare = (operations, settings) =>
  compareOperations('MongoDB, 3 regions', targets, operations, { seconds, isWrite: true, ...settings });
const writes = {
  '$inc by _id': (orders, n) => orders.updateOne({ _id: scattered(n) }, { $inc: { total: 1 } }),
  replaceOne: (orders, n) => orders.replaceOne({ _id: scattered(n) }, orderOf(n, count)),
  insertOne: (orders, n) => orders.insertOne(documentOf(count + n)),
};
await compare(writes, { countMin: WARM_CALLS });
const insertMany = (orders, n) => orders.insertMany(documentsFrom(BATCHES_FROM + n * BATCH, BATCH));
await compare({ 'insertMany of 1,000, per document': insertMany }, { callers: 1, units: BATCH });
await reportMemory(targets);
process.exit(0);
