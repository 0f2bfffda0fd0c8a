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
const ROUNDS = Number(process.argv[2] ?? 20);
const WARM_ROUNDS = 9;
/** More keys than the ledger holds, so that it also pays for forgetting them. */
const ITEMS = 5_000;
const TURN_REQUESTS = 600;
const CALLERS = 32;

async function open(flags) {
  const server = await startOrrery({ flags });
  const port = server.regionPort(0);
  await makeDatabase(port);
  const sql = new SqlClient(port, await makeContainer(port, 'points'));
  const mongo = new MongoClient(server.apis.mongo);
  const documents = mongo.db('documents').collection('points');
  await documents.insertMany(Array.from({ length: ITEMS }, (_, _id) => ({ _id, name: `name ${_id}` })));
  // The upserts create the items that the reads find.
  const operations = {
    'NoSQL upsert': (n) => sql.send(sql.writeRequest(n, itemText(n, 1), true)),
    'MongoDB findOne': (_id) => documents.findOne({ _id }),
    'NoSQL read': (n) => sql.send(sql.readRequest(n)),
  };
  return { server, mongo, operations, meter: cpuMeter(server.pid), next: 0 };
}

/** Microseconds for each request. */
async function turn(side, name) {
  const end = side.next + TURN_REQUESTS;
  const call = async () => {
    while (side.next < end) await side.operations[name](side.next++ % ITEMS);
  };
  side.meter();
  await Promise.all(Array.from({ length: CALLERS }, call));
  return side.meter() / TURN_REQUESTS;
}

const sides = [await open(['--no-report']), await open(['--report'])];
try {
  for (const name of Object.keys(sides[0].operations)) {
    const pairs = [];
    for (let round = -WARM_ROUNDS; round < ROUNDS; round++) {
      const pair = [];
      for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) pair[at] = await turn(sides[at], name);
      if (round >= 0) pairs.push(pair);
    }
    const [without, withReport] = [0, 1].map((at) => median(pairs.map((pair) => pair[at])).toFixed(1));
    const percents = pairs.map(([off, on]) => (100 * (on - off)) / off).sort((a, b) => a - b);
    const [low, middle, high] = [1, 2, 3].map((quarter) => percents[(quarter * ROUNDS) >> 2].toFixed(1));
    console.log(
      `${name}: ${without} µs with --no-report, ${withReport} µs with --report; ${middle}% more (quartiles ${low}, ${high})`,
    );
  }
} finally {
  for (const { mongo, server } of sides) await mongo.close().then(() => server.dispose());
}
