// Queries that one sorted index answers, beside mongod (on PATH):
// `node bench/apis/mongo-indexes.mjs [SECONDS] [DOCUMENTS]`.
// The driver comes from `npm ci --prefix conformance`.
import { setTimeout as sleep } from 'node:timers/promises';
import { startMongod, startOrrery } from '../../conformance/mongo-judges/servers.mjs';
import { compareOperations } from '../lib/api-bench.mjs';
import { settled } from '../lib/process-figures.mjs';

const seconds = Number(process.argv[2] ?? 3);
const documents = Number(process.argv[3] ?? 20_000);
const LOAD_BATCH = 1000;
const collation = { locale: 'en', strength: 2 };

const scattered = (n) => (n * 7919) % documents;
const orderOf = (n) => ({
  _id: n,
  email: `Customer${n}@example.test`,
  tenant: `t${n % 20}`,
  state: n % 4 === 0 ? 'open' : 'done',
  priority: n % 3,
  at: new Date(1_700_000_000_000 + 1000 * scattered(n)),
  lines: [1, 2, 3].map((line) => ({ sku: `sku-${(n * line) % 1000}`, quantity: line, price: line + 0.5 })),
  note: `${n}`.padEnd(700, ' filler'),
});

/** On a busy machine, Orrery refuses writes with 16500 until its store has caught up. */
async function insertAll(orders, batch) {
  try {
    await orders.insertMany(batch);
  } catch (error) {
    if (error.code !== 16500) throw error;
    await sleep(1000);
    await insertAll(orders, batch.slice(error.insertedCount));
  }
}

const targets = [];
for (const [name, start] of Object.entries({ Orrery: startOrrery, mongod: startMongod })) {
  const server = await start();
  const client = server.db('bench').collection('orders', { writeConcern: { journal: true } });
  await client.createIndex({ email: 1 }, { collation });
  await client.createIndex({ state: 1, priority: -1, at: 1 });
  await client.createIndex({ tenant: 1, at: -1 });
  for (let n = 0; n < documents; n += LOAD_BATCH)
    await insertAll(
      client,
      Array.from({ length: LOAD_BATCH }, (_, at) => orderOf(n + at)),
    );
  await settled(server.pid);
  targets.push({ name, pid: server.pid, client });
}

const top = (orders, filter, sort, limit) => orders.find(filter, { sort, limit, raw: true }).toArray();
const operations = {
  'collated equality': (orders, n) =>
    orders.findOne({ email: `customer${scattered(n)}@EXAMPLE.test` }, { collation, raw: true }),
  'head of a job queue': (orders) => top(orders, { state: 'open' }, { priority: -1, at: 1 }, 1),
  'latest 20 of a tenant': (orders, n) => top(orders, { tenant: `t${n % 20}` }, { at: -1 }, 20),
  'page of 20 by _id': (orders, n) => top(orders, { _id: { $gt: scattered(n) } }, { _id: 1 }, 20),
};
await compareOperations(`MongoDB indexes, ${documents} documents`, targets, operations, {
  seconds,
  callers: 1,
  // V8 needs a few thousand calls to compile the server's path.
  countMin: 4_000,
});
process.exit(0);
