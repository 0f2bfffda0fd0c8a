// The CPU of a start and of the first requests, which a test suite pays in each run.
import { MongoClient, startMongod } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { orderOf } from '../lib/orders.mjs';
import { number, printTable } from '../lib/report.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { builds, startOrrery, startPeer } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { median } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ROUNDS = 5;
/** These rounds are not counted: they fill the code cache. */
const FIRST_ROUNDS = 2;
const REQUESTS = [100, 1_000];
const ORDERS = 1_000;

/** Each gives the three requests that a client repeats for one order after another. */
async function nosqlRequests({ port }) {
  await makeDatabase(port);
  const client = new SqlClient(port, await makeContainer(port, 'orders'));
  const textOf = (n) => JSON.stringify({ id: idOf(n), pk: keyOf(n), ...orderOf(n, ORDERS) });
  const byEmail = (n) => client.queryRequest('SELECT * FROM c WHERE c.email = @p', orderOf(n, ORDERS).email);
  return {
    steps: [
      (n) => client.send(client.writeRequest(n, textOf(n), false)),
      (n) => client.send(client.readRequest(n)),
      (n) => client.send(byEmail(n)),
    ],
  };
}

async function mongoRequests({ apis }) {
  const client = await MongoClient.connect(apis.mongo);
  const orders = client.db('bench', { writeConcern: { w: 1, journal: true } }).collection('orders');
  await orders.createIndex({ email: 1 });
  return {
    steps: [
      (n) => orders.insertOne({ _id: n, ...orderOf(n, ORDERS) }),
      (n) => orders.findOne({ _id: n }),
      (n) => orders.findOne({ email: orderOf(n, ORDERS).email }),
    ],
    close: () => client.close(),
  };
}

async function startMongoPeer() {
  const client = await startMongod();
  return { pid: client.pid, apis: { mongo: client.uri }, dispose: () => client.close() };
}

/** The server's milliseconds of CPU by the time that it is ready, and has answered each count of requests. */
async function run({ start, requestsOf }) {
  const server = await start();
  const meter = cpuMeter(server.pid);
  const totals = [meter() / 1_000];
  const { steps, close } = await requestsOf(server);
  for (let sent = 0; sent < REQUESTS.at(-1); sent++) {
    await steps[sent % steps.length](Math.floor(sent / steps.length));
    if (REQUESTS.includes(sent + 1)) totals.push(totals.at(-1) + meter() / 1_000);
  }
  await close?.();
  await server.dispose();
  return totals;
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureFirstRequests({ wants }) {
  const rows = [];
  const add = (name, start, requestsOf) => wants(name) && rows.push({ name, start, requestsOf, runs: [] });
  for (const { name, checkout } of builds()) {
    const start = (regions, flags) => () => startOrrery({ checkout, regions, flags });
    add(`NoSQL: ${name}`, start(1), nosqlRequests);
    add(`MongoDB: ${name}`, start(1), mongoRequests);
    add(
      `NoSQL, a process for each of 3 regions: ${name}`,
      start(3, ['--isolation', 'process']),
      nosqlRequests,
    );
  }
  add('NoSQL: the peer', startPeer, nosqlRequests);
  if (folderOnPath('mongod') !== undefined) add('MongoDB: mongod', startMongoPeer, mongoRequests);
  rows.sort((a, b) => a.name.localeCompare(b.name));
  for (let round = 0; round < FIRST_ROUNDS + ROUNDS; round++)
    for (const row of rows) row.runs.push(await run(row));
  const medians = (runs) => runs[0].map((_, at) => number(median(runs.map((one) => one[at])), 0));
  printTable(
    'Server CPU since the start of the process, ms',
    ['', 'Ready', ...REQUESTS.map((count) => `${number(count, 0)} requests`)],
    rows.map(({ name, runs }) => [name, ...medians(runs.slice(FIRST_ROUNDS))]),
  );
}
