// The MongoDB API beside mongod, and three regions beside a replica set of three. All are durable.
import assert from 'node:assert/strict';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, WARM_CALLS } from '../lib/comparison.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { orderOf, scatteredIn, TENANTS } from '../lib/orders.mjs';
import { number } from '../lib/report.mjs';

const BATCH = 1_000;
/** Above the ids that `insertOne` can reach. */
const BATCHES_FROM = 100_000_000;
const collation = { locale: 'en', strength: 2 };
const raw = true;
const BY_TENANT = { key: { tenant: 1, at: -1 } };
const INDEXES = [
  { key: { email: 1 }, collation },
  { key: { state: 1, priority: -1, at: 1 } },
  BY_TENANT,
  { key: { group: 1 } },
];
const POINT_WRITES = { isWrite: true, countMin: WARM_CALLS };
const BULK_WRITES = { isWrite: true, callers: 1, units: BATCH };

const documentOf = (n, count) => ({ _id: n, ...orderOf(n, count) });
const batchFrom = (first, count) => Array.from({ length: BATCH }, (_, at) => documentOf(first + at, count));

/** @param {number} count A multiple of BATCH. @param {object[]} indexes @param {number} regions */
async function startLoaded(count, indexes, regions) {
  const load = async (db) => {
    const orders = db.collection('orders');
    await orders.createIndexes(indexes);
    for (let n = 0; n < count; n += BATCH) await orders.insertMany(batchFrom(n, count));
    return orders;
  };
  const targets = await startMongoTargets(load, regions);
  await Promise.all(targets.map(({ pid }) => settled(pid)));
  return targets;
}

const top = (orders, filter, sort, limit) => orders.find(filter, { sort, limit, raw }).toArray();
const sums = (orders, _id, $sum) =>
  orders.aggregate([{ $group: { _id, sum: { $sum } } }, { $sort: { _id: 1 } }]).toArray();

/** By kind. @param {number} count */
function readsOver(count) {
  const scattered = scatteredIn(count);
  return {
    query: {
      'findOne by a collated index': (orders, n) =>
        orders.findOne({ email: `customer${scattered(n)}@EXAMPLE.test` }, { collation, raw }),
      'head of a job queue': (orders) => top(orders, { state: 'open' }, { priority: -1, at: 1 }, 1),
      'latest 20 of a tenant': (orders, n) => top(orders, { tenant: `t${n % TENANTS}` }, { at: -1 }, 20),
      'page of 20 by _id': (orders, n) => top(orders, { _id: { $gt: scattered(n) } }, { _id: 1 }, 20),
      '50 documents by an index': (orders, n) =>
        orders.find({ group: Math.floor(scattered(n) / 50) }, { raw }).toArray(),
      'two equalities, no index': (orders) => orders.find({ channel: 'c3', coupon: 'k7' }, { raw }).toArray(),
    },
    aggregate: {
      '$group with $sum, no index': (orders) => sums(orders, '$channel', '$total'),
      '$group of indexed fields': (orders) => sums(orders, '$state', '$priority'),
    },
    point: { 'find by _id': (orders, n) => orders.findOne({ _id: scattered(n) }, { raw }) },
  };
}

/** @param {number} count */
function writesOver(count) {
  const scattered = scatteredIn(count);
  return {
    increment: (orders, n) => orders.updateOne({ _id: scattered(n) }, { $inc: { total: 1 } }),
    replaceOne: (orders, n) => orders.replaceOne({ _id: scattered(n) }, orderOf(n, count)),
    insertOne: (orders, n) => orders.insertOne(documentOf(count + n, count)),
    insertMany: (orders, n) => orders.insertMany(batchFrom(BATCHES_FROM + n * BATCH, count)),
    insertUnordered: (orders, n) =>
      orders.insertMany(batchFrom(2 * BATCHES_FROM + n * BATCH, count), { ordered: false }),
    bulkWrite: (orders, n) =>
      orders.bulkWrite(
        Array.from({ length: BATCH }, (_, at) => ({
          updateOne: { filter: { _id: scattered(n * BATCH + at) }, update: { $set: { total: n } } },
        })),
      ),
  };
}

/** @param {number} count @param {import('../parts.mjs').Settings} settings */
export async function measureMongo(count, settings) {
  const comparison = new Comparison(`MongoDB, ${number(count, 0)} documents`, 'mongod', settings);
  const skipped = comparison.skipWithout('mongod');
  if (skipped) return skipped;
  const targets = await startLoaded(count, INDEXES, 1);
  const { query, aggregate, point } = readsOver(count);
  for (const [name, read] of Object.entries({ ...query, ...aggregate, ...point })) {
    const [ours, theirs] = await Promise.all(targets.map(({ client }) => read(client, 1)));
    assert.deepEqual(ours, theirs, `${name}: the results differ`);
  }
  await comparison.measure(targets, { query, aggregate }, { callers: 1, countMin: WARM_CALLS });
  await comparison.measure(targets, { point }, { countMin: WARM_CALLS });
  // Inserts come last, so that the other rows meet `count` documents.
  const { increment, bulkWrite, insertOne, insertMany, insertUnordered } = writesOver(count);
  await comparison.measure(
    targets,
    { bulk: { 'bulkWrite of 1,000 $set by _id, per document': bulkWrite } },
    BULK_WRITES,
  );
  await comparison.measure(targets, { point: { '$inc by _id': increment } }, POINT_WRITES);
  await comparison.measure(
    targets,
    { point: { '$inc by _id, one caller': increment } },
    { isWrite: true, callers: 1 },
  );
  await comparison.measure(targets, { point: { insertOne } }, POINT_WRITES);
  const bulk = {
    'insertMany of 1,000, per document': insertMany,
    'unordered insertMany, per document': insertUnordered,
  };
  await comparison.measure(targets, { bulk }, BULK_WRITES);
  return comparison.finish(targets);
}

/** @param {number} count @param {import('../parts.mjs').Settings} settings */
export async function measureReplicaSet(count, settings) {
  const comparison = new Comparison(
    `MongoDB, ${number(count, 0)} documents`,
    'a replica set of 3',
    settings,
    3,
  );
  const skipped = comparison.skipWithout('mongod');
  if (skipped) return skipped;
  const targets = await startLoaded(count, [BY_TENANT], 3);
  const { increment, replaceOne, insertOne, insertMany } = writesOver(count);
  await comparison.measure(
    targets,
    { point: { '$inc by _id': increment, replaceOne, insertOne } },
    POINT_WRITES,
  );
  await comparison.measure(
    targets,
    { bulk: { 'insertMany of 1,000, per document': insertMany } },
    BULK_WRITES,
  );
  return comparison.finish(targets);
}
