// The MongoDB API beside mongod (on PATH), both durable: `node bench/apis/mongo.mjs [SECONDS] [DOCUMENTS]`.
// The driver comes from `npm ci --prefix conformance`.
import { startMongod, startOrrery } from '../../conformance/mongo-judges/servers.mjs';
import { compareOperations } from '../lib/api-bench.mjs';
import { memory, settled } from '../lib/process-figures.mjs';

const seconds = Number(process.argv[2] ?? 3);
const documents = Number(process.argv[3] ?? 100_000);
const LOAD_BATCH = 1000;

const documentOf = (n) => ({
  _id: n,
  group: Math.floor(n / 50),
  kind: n % 10,
  price: n + 0.5,
  at: new Date(n),
  text: `${n}`.padEnd(930, ' filler'),
});
const scattered = (n) => (n * 7919) % documents;

const targets = [];
for (const [name, start] of Object.entries({ Orrery: startOrrery, mongod: startMongod })) {
  const server = await start();
  const client = server.db('bench').collection('items', { writeConcern: { journal: true } });
  await client.createIndex({ group: 1 });
  for (let n = 0; n < documents; n += LOAD_BATCH)
    await client.insertMany(Array.from({ length: LOAD_BATCH }, (_, at) => documentOf(n + at)));
  await settled(server.pid);
  targets.push({ name, pid: server.pid, client });
}

const $group = { _id: '$kind', total: { $sum: '$price' } };
const aggregation = { $group: (items) => items.aggregate([{ $group }]).toArray() };
await compareOperations(`MongoDB, ${documents} documents`, targets, aggregation, { seconds, callers: 1 });
const operations = {
  'find by _id': (items, n) => items.findOne({ _id: scattered(n) }, { raw: true }),
  'indexed find of 50': (items, n) =>
    items.find({ group: Math.floor(scattered(n) / 50) }, { raw: true }).toArray(),
  $inc: (items, n) => items.updateOne({ _id: scattered(n) }, { $inc: { price: 1 } }),
  insert: (items, n) => items.insertOne(documentOf(documents + n)),
};
await compareOperations('MongoDB, 1 KB, 32 connections', targets, operations, { seconds });
// Last, so that the writes above maintain only one index.
for (const { pid, client } of targets) {
  await client.deleteMany({ _id: { $gte: documents } });
  await client.createIndex({ kind: 1, price: 1 });
  await settled(pid);
}
const indexed = { '$group of indexed fields': aggregation.$group };
await compareOperations(`MongoDB, ${documents} documents`, targets, indexed, { seconds, callers: 1 });
for (const { name, pid } of targets) console.log(name, memory(pid));
process.exit(0);
