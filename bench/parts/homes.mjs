// What a write costs when its container's home is another region, and whether distant writers get their turn.
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { variedText } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { median, percentile } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { INCREMENT, manage, patch, sendAll } from './merging.mjs';

const ITEMS = 1000;
const ROUNDS = 3;
const HOT_CALLERS = 16;
const DELAY_MS = 40;

/** For each API and region, a function that increments an item. The first region is the home. */
async function writersOf(server, mongoClients) {
  await makeDatabase(server.port);
  const link = await makeContainer(server.port, 'items');
  const clients = [1, 2, 3].map((offset) => new SqlClient(server.port + offset, link));
  const collections = mongoClients.map((client) => client.db('mongo').collection('items'));
  await sendAll(ITEMS, async (item) => {
    const text = variedText(item, 10);
    await clients[0].send(clients[0].writeRequest(item, text, false));
    await collections[0].insertOne({ _id: item, ...JSON.parse(text) });
  });
  for (const database of ['bench', 'mongo'])
    await manage({ server }, 'homes', { database, region: server.regions[0].name });
  return {
    NoSQL: clients.map((client) => (item) => patch(client, item, INCREMENT)),
    MongoDB: collections.map((collection) => (_id) => collection.updateOne({ _id }, { $inc: { n: 1 } })),
  };
}

/** The CPU of all three regions for a write, in microseconds: sent to the home, and to another region. */
async function cpuOf(server, writers, count) {
  const [samples, cpuUs] = [[[], []], cpuMeter(server.pid)];
  for (let round = 0; round <= ROUNDS; round++) {
    for (const region of round % 2 === 0 ? [0, 1] : [1, 0]) {
      cpuUs();
      await sendAll(count, (at) => writers[region](at % ITEMS));
      await manage({ server }, 'faults/quiesce', {});
      // The first round warms up.
      if (round > 0) samples[region].push(cpuUs() / count);
    }
  }
  return samples.map(median);
}

/** The latencies of each caller that writes to one item. */
function hammer(write, callers, seconds) {
  const endMs = performance.now() + seconds * 1000;
  const call = async () => {
    const latencies = [];
    for (let startMs = performance.now(); startMs < endMs; startMs = performance.now())
      latencies.push(await write(0).then(() => performance.now() - startMs));
    return latencies;
  };
  return Promise.all(Array.from({ length: callers }, call));
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureHomes({ sized, seconds }) {
  const server = await startOrrery({ regions: 3 });
  const mongoClients = server.regions.map(({ apis }) => new MongoClient(apis.mongo));
  try {
    const apis = Object.entries(await writersOf(server, mongoClients));
    const [costs, turns] = [[], []];
    for (const [api, writers] of apis) {
      const [local, forwarded] = await cpuOf(server, writers, sized(8_000));
      costs.push([api, number(local, 0), number(forwarded, 0), number(forwarded / local)]);
    }
    printTable('CPU of all regions for a write, µs', ['', 'in the home', 'forwarded', 'ratio'], costs);
    const names = server.regions.map(({ name }) => name);
    for (const from of names)
      for (const to of names)
        if (from !== to) await manage({ server }, 'faults', { kind: 'delay', from, to, ms: DELAY_MS });
    const rowOf = (name, callers) => [
      name,
      ...[0.5, 0.99].map((share) => number(percentile(callers.flat(), share), 0)),
      ...[Math.min, Math.max].map((pick) => number(pick(...callers.map(({ length }) => length)), 0)),
    ];
    for (const [api, writers] of apis) {
      turns.push(rowOf(`${api}, one caller in ${names[1]}`, await hammer(writers[1], 1, seconds)));
      const regions = await Promise.all(writers.map((write) => hammer(write, HOT_CALLERS, seconds)));
      turns.push(...regions.map((callers, at) => rowOf(`${api}, ${HOT_CALLERS} in ${names[at]}`, callers)));
    }
    const head = ['', 'p50 ms', 'p99 ms', 'fewest writes of a caller', 'most'];
    printTable(`One item, with round trips of ${2 * DELAY_MS} ms`, head, turns);
  } finally {
    await Promise.all(mongoClients.map((client) => client.close()));
    await server.dispose();
  }
}
