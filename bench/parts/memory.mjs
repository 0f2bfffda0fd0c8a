// Fails unless three regions stay within --memory: while they take 1 GB, and then under a mixed load.
import { randomBytes, randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { number, printTable } from '../lib/report.mjs';
import { variedText } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { sendAll } from './merging.mjs';

const BUDGET_MB = 512;
const ITEM_BYTES = 10_000;
const BATCH = 1_000;
const OVERLOAD = [408, 429];
/** The same two, by their MongoDB codes. */
const MONGO_OVERLOAD = { 50: 408, 16500: 429 };
const textOf = (bytes) => randomBytes(0.75 * bytes).toString('base64');
const anonymousMb = ({ pid }) =>
  Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1024;

/** The requests of one region's clients. */
function loadsOf(sql, collection, count) {
  const upsert = (item, bytes) =>
    sql.send(
      sql.writeRequest(
        item,
        JSON.stringify({ ...JSON.parse(variedText(item, 2)), n: item, text: textOf(bytes) }),
        true,
      ),
      OVERLOAD,
    );
  const some = (length, from = randomInt(count)) => ({ _id: { $gte: from, $lt: from + length } });
  return [
    ...Array(4).fill(() => upsert(randomInt(count), 1_000)),
    ...Array(8).fill(() => upsert(count + randomInt(100), 1_000_000)),
    () => sql.send(sql.readRequest(randomInt(count)), [404, ...OVERLOAD]),
    // A busy server ends a page early.
    () =>
      sql.send(sql.queryRequest('SELECT TOP 2 * FROM c WHERE c.n >= @p', randomInt(count)), OVERLOAD, true),
    () => collection.updateMany(some(50), { $inc: { n: 1 } }),
    () => collection.find(some(1_000)).toArray(),
    () => collection.aggregate([{ $match: some(5_000) }, { $sort: { text: 1 } }, { $skip: 4_990 }]).toArray(),
  ];
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureMemory({ sized, minutes = 10 }) {
  const server = await startOrrery({ regions: 3, flags: ['--memory', `${BUDGET_MB}MB`] });
  const clients = server.regions.map(({ apis }) => new MongoClient(apis.mongo));
  const collections = clients.map((client) => client.db('mongo').collection('items'));
  const [count, peaks] = [sized(100_000), [0]];
  const sampling = setInterval(() => peaks.push(Math.max(peaks.pop(), anonymousMb(server))), 20);
  try {
    await makeDatabase(server.port);
    const link = await makeContainer(server.port, 'items');
    const batchOf = (at) =>
      Array.from({ length: BATCH }, (_, n) => ({ _id: at * BATCH + n, n, text: textOf(ITEM_BYTES) }));
    await sendAll(Math.ceil(count / BATCH), (at) => collections[at % 3].insertMany(batchOf(at)));
    peaks.push(0);
    const endMs = performance.now() + minutes * 60_000;
    const loads = collections.flatMap((collection, at) =>
      loadsOf(new SqlClient(server.port + 1 + at, link), collection, count),
    );
    let [requests, refused] = [0, 0];
    const statusOf = (error) => MONGO_OVERLOAD[error.code] ?? Promise.reject(error);
    await Promise.all(
      loads.map(async (send) => {
        for (; performance.now() < endMs; requests++)
          if (OVERLOAD.includes(await send().catch(statusOf))) refused++;
      }),
    );
    const phases = [
      `Loading ${(count * ITEM_BYTES) / 1e6} MB`,
      `${requests} mixed requests in ${minutes} minutes, ${refused} refused or timed out`,
    ];
    printTable(
      `Three regions with --memory ${BUDGET_MB}MB`,
      ['', 'most anonymous MiB'],
      phases.map((name, at) => [name, number(peaks[at], 0)]),
    );
    const peak = Math.max(...peaks);
    if (peak > BUDGET_MB)
      throw new Error(`the server took ${Math.ceil(peak)} MiB of anonymous memory, above its ${BUDGET_MB}`);
  } finally {
    clearInterval(sampling);
    await Promise.all(clients.map((client) => client.close()));
    await server.dispose();
  }
}
