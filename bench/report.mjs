// The server's CPU for small requests with and without the ledger of `orrery report`, on two servers in turns.
// Usage: node bench/report.mjs [ROUNDS]
import { createRequire } from 'node:module';
import { cpuMeter } from './lib/process-figures.mjs';
import { itemText } from './lib/requests.mjs';
import { startOrrery } from './lib/servers.mjs';
import { SqlClient } from './lib/sql-client.mjs';
import { median } from './lib/statistics.mjs';
import { makeContainer, makeDatabase } from './lib/wire.mjs';

const { MongoClient } = createRequire(new URL('../conformance/', import.meta.url))('mongodb');
const ROUNDS = Number(process.argv[2] ?? 7);
const WARM_ROUNDS = 3;
/** More keys than the ledger holds, so that it also pays for forgetting them. */
const ITEMS = 5_000;
const CALLERS = 32;

async function open(flags) {
  const server = await startOrrery({ flags });
  const port = server.regionPort(0);
  await makeDatabase(port);
  const sql = new SqlClient(port, await makeContainer(port, 'points'));
  const mongo = new MongoClient(server.apis.mongo);
  const documents = mongo.db('documents').collection('points');
  await documents.insertMany(Array.from({ length: ITEMS }, (_, _id) => ({ _id, name: `name ${_id}` })));
  const operations = {
    'NoSQL upsert': (n) => sql.send(sql.writeRequest(n, itemText(n, 1), true)),
    'NoSQL read': (n) => sql.send(sql.readRequest(n)),
    'MongoDB findOne': (_id) => documents.findOne({ _id }),
  };
  return { server, mongo, operations, meter: cpuMeter(server.pid) };
}

/** Microseconds for each request. */
async function turn({ operations, meter }, name) {
  let next = 0;
  meter();
  await Promise.all(
    Array.from({ length: CALLERS }, async () => {
      while (next < ITEMS) await operations[name](next++);
    }),
  );
  return meter() / ITEMS;
}

const sides = [await open(['--no-report']), await open([])];
try {
  for (const name of Object.keys(sides[0].operations)) {
    const pairs = [];
    for (let round = -WARM_ROUNDS; round < ROUNDS; round++) {
      const pair = [await turn(sides[0], name), await turn(sides[1], name)];
      if (round >= 0) pairs.push(pair);
    }
    const [without, withReport] = [0, 1].map((side) => median(pairs.map((pair) => pair[side])).toFixed(1));
    console.log(`${name}: ${without} µs with --no-report, ${withReport} µs by default`);
  }
} finally {
  for (const { mongo, server } of sides) await mongo.close().then(() => server.dispose());
}
