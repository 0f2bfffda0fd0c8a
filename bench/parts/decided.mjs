// What a write with a condition costs beside a local one, and how long the loss of the decider stops it.
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { variedText } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { median } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { INCREMENT, manage, patch, sendAll } from './merging.mjs';

const ITEMS = 1000;
const ROUNDS = 3;
const CALLERS = 32;
const DELAY_MS = 40;
const DISTANT_WRITES = 15;
const RETRY_MS = 50;
/** Long enough for the other regions to apply the last local writes. */
const REPLICATION_MS = 100;
const KINDS = [
  { name: 'local', region: 0, hasCondition: false },
  { name: 'in the decider', region: 0, hasCondition: true },
  { name: 'elsewhere', region: 1, hasCondition: true },
];

/** For each API, a function that increments an item in the way of one of `KINDS`. */
async function writersOf(server, mongoClients) {
  await makeDatabase(server.port);
  const link = await makeContainer(server.port, 'items');
  const clients = [0, 1].map((region) => new SqlClient(server.regionPort(region), link));
  const collections = mongoClients.map((client) => client.db('mongo').collection('items'));
  await sendAll(ITEMS, async (item) => {
    const text = variedText(item, 10).replace('{', '{"n":0,');
    await clients[0].send(clients[0].writeRequest(item, text, false));
    await collections[0].insertOne({ _id: item, ...JSON.parse(text) });
  });
  await manage({ server }, 'faults/quiesce', {});
  return {
    NoSQL: ({ region, hasCondition }, item) =>
      patch(clients[region], item, INCREMENT, hasCondition ? 'FROM c WHERE c.n >= 0' : undefined),
    MongoDB: ({ region, hasCondition }, _id) =>
      collections[region].updateOne({ _id, ...(hasCondition && { n: { $gte: 0 } }) }, { $inc: { n: 1 } }),
  };
}

async function latenciesOf(write, kind, { count, callers }) {
  const latencies = [];
  let sent = 0;
  const call = async () => {
    while (sent < count) {
      const startMs = performance.now();
      await write(kind, sent++ % ITEMS);
      latencies.push(performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  return latencies;
}

/** For each kind, the median latency and the CPU of all regions for a write, both in microseconds. */
async function costsOf(server, write, load) {
  const [samples, cpuUs] = [KINDS.map(() => ({ times: [], cpus: [] })), cpuMeter(server.pid)];
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [at, kind] of KINDS.entries()) {
      cpuUs();
      const latencies = await latenciesOf(write, kind, load);
      await sleep(REPLICATION_MS);
      // The first round warms up.
      if (round === 0) continue;
      samples[at].times.push(median(latencies) * 1000);
      samples[at].cpus.push(cpuUs() / load.count);
    }
  }
  return { time: samples.map(({ times }) => median(times)), CPU: samples.map(({ cpus }) => median(cpus)) };
}

async function printCosts(server, apis, sized) {
  const rows = [];
  const loads = [
    { callers: CALLERS, count: sized(4_000) },
    { callers: 1, count: sized(500) },
  ];
  for (const [api, write] of apis)
    for (const load of loads)
      for (const [figure, [local, ...decided]] of Object.entries(await costsOf(server, write, load))) {
        const ratios = decided.map((one) => `${number(one, 0)} (${number(one / local)})`);
        rows.push([`${api}, ${load.callers} at once, ${figure}`, number(local, 0), ...ratios]);
      }
  printTable('A write, µs, and over a local one', ['', ...KINDS.map(({ name }) => name)], rows);
}

async function printRoundTrips(server, apis) {
  const names = server.regions.map(({ name }) => name);
  for (const from of names)
    for (const to of names)
      if (from !== to) await manage({ server }, 'faults', { kind: 'delay', from, to, ms: DELAY_MS });
  const rows = [];
  for (const [api, write] of apis) {
    const row = [api];
    for (const kind of KINDS)
      row.push(number(median(await latenciesOf(write, kind, { count: DISTANT_WRITES, callers: 1 })), 0));
    rows.push(row);
  }
  const head = ['', ...KINDS.map(({ name }) => name)];
  printTable(`Median latency with round trips of ${2 * DELAY_MS} ms, in ms`, head, rows);
}

/** Seconds from the cut until a write with a condition succeeds in another region. */
async function outageOf(server, write) {
  await manage({ server }, 'faults', { kind: 'isolate', region: server.regions[0].name });
  const startMs = performance.now();
  let endMs;
  const attempts = [];
  // An attempt that was sent to the lost decider waits for its timeout, so others begin beside it.
  while (endMs === undefined) {
    const note = () => {
      endMs ??= performance.now();
    };
    attempts.push(write(KINDS[2], attempts.length % ITEMS).then(note, () => undefined));
    await sleep(RETRY_MS);
  }
  await Promise.all(attempts);
  return (endMs - startMs) / 1000;
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureDecided({ sized }) {
  const server = await startOrrery({ regions: 3 });
  const mongoClients = server.regions.slice(0, 2).map(({ apis }) => new MongoClient(apis.mongo));
  try {
    const writers = await writersOf(server, mongoClients);
    await printCosts(server, Object.entries(writers), sized);
    await printRoundTrips(server, Object.entries(writers));
    const seconds = await outageOf(server, writers.NoSQL);
    printTable('The decider is cut off', ['', 's'], [['Decisions resume after', number(seconds, 1)]]);
  } finally {
    await Promise.all(mongoClients.map((client) => client.close()));
    await server.dispose();
  }
}
