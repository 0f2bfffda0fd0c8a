// Memory and replication lag of a default server under full load.
// All five APIs overwrite 500 items of 12 KB in two of three regions, while containers come and go.
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, createGraph, KEY } from '../../conformance/harness/gremlin.mjs';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { memory } from '../../conformance/harness/process-figures.mjs';
import { tableClient } from '../../conformance/harness/table-servers.mjs';
import { idOf, keyOf, PROSE } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { call, makeContainer, makeDatabase } from '../lib/wire.mjs';

const { Client } = createRequire(new URL('../../conformance/harness/', import.meta.url))('cassandra-driver');
const SAMPLES = 30;
const ITEMS_PER_API = 100;
const ITEM_BYTES = 12_000;
const CALLERS_PER_API_AND_REGION = 4;
const CATCH_UP_MS_MAX = 10_000;

const anyItem = () => Math.floor(Math.random() * ITEMS_PER_API);
function anyText() {
  const start = Math.floor(Math.random() * (PROSE.length - ITEM_BYTES));
  return PROSE.slice(start, start + ITEM_BYTES);
}

const closers = [];

/** By API, a function that overwrites item `n` in the region. The first region creates the containers. */
async function writersOf(port, apis, isFirst) {
  const sql = new SqlClient(port, 'dbs/bench/colls/items');
  const mongo = await MongoClient.connect(apis.mongo);
  const { contactPoint, localDataCenter, username, password } = apis.cassandra;
  const cql = new Client({
    contactPoints: [contactPoint],
    localDataCenter,
    credentials: { username, password },
  });
  const table = tableClient(/TableEndpoint=(.*);/.exec(apis.table)[1], KEY);
  const graph = connect(apis.gremlin, 'items');
  closers.push(
    () => mongo.close(),
    () => cql.shutdown(),
    () => graph.close(),
  );
  if (isFirst) {
    await makeDatabase(port);
    await makeContainer(port, 'items');
    await mongo.db('documents').createCollection('items');
    await cql.execute(
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    );
    await cql.execute('CREATE TABLE ks.items (n int PRIMARY KEY, text text)');
    await table('POST', '/Tables', { TableName: 'items' });
    await createGraph(`http://127.0.0.1:${port}`, 'items', '/pk');
    for (let n = 0; n < ITEMS_PER_API; n++)
      await graph.submit("g.addV('item').property('id', name).property('pk', name)", { name: `v${n}` });
  }
  const documents = mongo.db('documents').collection('items');
  return {
    sql: (n, text) =>
      sql.send(sql.writeRequest(n, JSON.stringify({ id: idOf(n), pk: keyOf(n), text }), true)),
    mongo: (n, text) => documents.replaceOne({ _id: n }, { text }, { upsert: true }),
    cassandra: (n, text) =>
      cql.execute('INSERT INTO ks.items (n, text) VALUES (?, ?)', [n, text], { prepare: true }),
    gremlin: (n, text) =>
      graph.submit("g.V([name, name]).property('text', text).id()", { name: `v${n}`, text }),
    async table(n, text) {
      const { status } = await table('PUT', `/items(PartitionKey='p${n}',RowKey='r')`, { text });
      if (status >= 300) throw new Error(`Table: ${status}`);
    },
  };
}

/** Creates a container each second, writes to it, and drops the one before. */
async function churn(port, goesOn) {
  let before;
  for (let n = 0; goesOn(); n++) {
    const link = await makeContainer(port, `brief${n}`);
    const body = { id: 'a', pk: 'a', text: anyText() };
    const headers = { 'x-ms-documentdb-partitionkey': '["a"]' };
    await call(port, { method: 'POST', target: `/${link}/docs`, type: 'docs', link, headers, body }).catch(
      count,
    );
    if (before) await call(port, { method: 'DELETE', target: `/${before}`, type: 'colls', link: before });
    before = link;
    await sleep(1_000);
  }
}

const errors = new Map();
function count(error) {
  const text = error.message.slice(0, 100);
  errors.set(text, (errors.get(text) ?? 0) + 1);
}

/** The writes that a region knows it lacks, the age of the oldest, and the size of the server's heap. */
async function sample(server, region) {
  const page = await (await fetch(`http://127.0.0.1:${server.managementPort}/metrics`)).text();
  const all = (name) =>
    page
      .split('\n')
      .flatMap((line) => (line.startsWith(`orrery_${name}`) ? Number(line.split(' ').at(-1)) : []));
  return {
    writes: all(`replication_lag_operations{region="${region}"`).reduce((sum, one) => sum + one),
    ms: 1000 * Math.max(...all(`replication_lag_seconds{region="${region}"`)),
    heapMib: all('process_heap_bytes')[0] / 2 ** 20,
  };
}

const printRow = (cells) => console.log(cells.map((cell) => String(cell).padStart(14)).join(''));

/** @param {import('../parts.mjs').Settings} settings */
export async function measureSoak({ minutes = 30 }) {
  const server = await startOrrery({ regions: 3 });
  try {
    const [first, second, third] = server.regions;
    const writers = [await writersOf(server.regionPort(0), first.apis, true)];
    writers.push(await writersOf(server.regionPort(1), second.apis, false));
    const startMs = performance.now();
    let [isLoading, written] = [true, 0];
    const load = async (write) => {
      while (isLoading) await write(anyItem(), anyText()).then(() => written++, count);
    };
    const loads = writers.flatMap(Object.values).flatMap((write) => {
      return Array.from({ length: CALLERS_PER_API_AND_REGION }, () => load(write));
    });
    loads.push(churn(server.regionPort(0), () => isLoading));
    printRow(['seconds', 'writes', 'resident MiB', 'anonymous MiB', 'heap MiB', 'lag, writes', 'lag, ms']);
    for (let n = 1; n <= SAMPLES; n++) {
      const atMs = (60_000 * minutes * n) / SAMPLES;
      await sleep(startMs + atMs - performance.now());
      const { writes, ms, heapMib } = await sample(server, third.name);
      const { residentMb, privateMb } = memory(server.pid);
      printRow([atMs / 1_000, written, residentMb, privateMb, heapMib, writes, ms].map(Math.round));
    }
    isLoading = false;
    await Promise.all(loads);
    const endMs = performance.now();
    let lag;
    do {
      await sleep(1_000);
      lag = await sample(server, third.name);
    } while (lag.writes > 0 && performance.now() - endMs < CATCH_UP_MS_MAX);
    const seconds = Math.round((performance.now() - endMs) / 1_000);
    console.log(`${seconds} s after the load, ${third.name} lacks ${lag.writes} of ${written} writes.`);
    console.log(`Resident memory peaked at ${Math.round(memory(server.pid).peakMb)} MiB.`);
    for (const [text, times] of errors) console.log(`${times} times: ${text}`);
  } finally {
    await Promise.all(closers.map((close) => close()));
    await server.dispose();
  }
}
