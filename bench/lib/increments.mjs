// With `--workers 2`: each API changes one field of an item in the first process's shard, and of one in the other's.
// The drivers come from `npm ci --prefix conformance`.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { MongoClient } from '../../conformance/harness/mongo-servers.mjs';
import { cpuMeter } from '../../conformance/harness/process-figures.mjs';
import { tableClient } from '../../conformance/harness/table-servers.mjs';
import { number, printTable } from './report.mjs';
import { disposeAll, startBuilds } from './servers.mjs';
import { call, makeContainer, makeDatabase } from './wire.mjs';

const { Client } = createRequire(new URL('../../conformance/harness/', import.meta.url))('cassandra-driver');

const SHARDS = [0, 1];
const KILOBYTES = [1, 100];
const WRITERS = [1, 32];
/** Until then, the compiler's threads cost more than the writes. */
const WARM_UP = { writers: 16, writes: 1_500 };

/** Four fields, because one of a Table entity has at most 64 KB. */
const fillerOf = (kilobytes) =>
  Object.fromEntries([...'abcd'].map((name) => [name, name.repeat(250 * kilobytes)]));

/**
 * Each creates a container for the shard, and gives its name, the two writes, and what ends its client. They use the
 * region's own ports: the global ones add a hop to both sides.
 */
const APIS = {
  async 'NoSQL patch'(server, shard) {
    const port = server.regionPort(0);
    const link = await makeContainer(port, `c${shard}`);
    const send = (method, id, path, body) => {
      const headers = { prefer: 'return=minimal', 'x-ms-documentdb-partitionkey': `["${id}"]` };
      const target = `/${link}/docs${path}`;
      return call(port, { method, target, type: 'docs', link: path ? target.slice(1) : link, headers, body });
    };
    return {
      container: `bench/c${shard}`,
      create: (id, filler) => send('POST', id, '', { id, pk: id, n: 0, ...filler }),
      change: (id) => send('PATCH', id, `/${id}`, { operations: [{ op: 'incr', path: '/n', value: 1 }] }),
    };
  },
  async 'MongoDB $inc'({ regions: [{ apis }] }, shard) {
    const client = await MongoClient.connect(apis.mongo);
    // The unsharded collections of one database stay in one shard.
    const collection = await client.db(`mongo${shard}`).createCollection('c');
    return {
      container: `mongo${shard}/c`,
      create: (_id, filler) => collection.insertOne({ _id, n: 0, ...filler }),
      change: (_id) => collection.updateOne({ _id }, { $inc: { n: 1 } }),
      close: () => client.close(),
    };
  },
  async 'CQL UPDATE'({ regions: [{ apis }] }, shard) {
    const { contactPoint, localDataCenter, username, password } = apis.cassandra;
    const options = { localDataCenter, credentials: { username, password }, queryOptions: { prepare: true } };
    const client = new Client({ contactPoints: [contactPoint], ...options });
    const table = `cql${shard}.t`;
    await client.execute(`CREATE KEYSPACE cql${shard} WITH replication = {'class': 'SimpleStrategy'}`);
    await client.execute(`CREATE TABLE ${table} (k text PRIMARY KEY, n int, a text, b text, c text, d text)`);
    return {
      container: `cql${shard}/t`,
      create: (k, filler) =>
        client.execute(`INSERT INTO ${table} JSON ?`, [JSON.stringify({ k, ...filler })]),
      change: (k, n) => client.execute(`UPDATE ${table} SET n = ? WHERE k = ?`, [n, k]),
      close: () => client.shutdown(),
    };
  },
  async 'Table merge'({ regions: [{ apis }] }, shard) {
    const [, key, endpoint] = /AccountKey=(.*);TableEndpoint=(.*);/.exec(apis.table);
    const client = tableClient(endpoint, key);
    const send = async (...request) => {
      const { status, text } = await client(...request);
      if (status >= 300) throw new Error(`${status} ${text}`);
    };
    const table = `table${shard}`;
    await send('POST', '/Tables', { TableName: table });
    return {
      container: `TablesDB/${table}`,
      create: (id, filler) => send('POST', `/${table}`, { PartitionKey: id, RowKey: id, ...filler }),
      change: (id, n) => send('PATCH', `/${table}(PartitionKey='${id}',RowKey='${id}')`, { n }),
    };
  },
};

async function manage(server, method, path, body) {
  const options = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`http://127.0.0.1:${server.managementPort}${path}`, options);
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return response.json();
}

async function open(server, api, shard) {
  const client = await APIS[api](server, shard);
  const { container } = client;
  const shards = await manage(server, 'GET', '/shards');
  if (!shards[shard].containers.includes(container))
    await manage(server, 'POST', '/move', { container, shard });
  for (const kilobytes of KILOBYTES) await client.create(`k${kilobytes}`, fillerOf(kilobytes));
  const warmUp = async (_, writer) => {
    await client.create(`w${writer}`, fillerOf(1));
    for (let n = 0; n < WARM_UP.writes; n++) await client.change(`w${writer}`, n);
  };
  await Promise.all(Array.from({ length: WARM_UP.writers }, warmUp));
  return { server, ...client };
}

/** Of the whole machine, in both directions. */
function loopbackBytes() {
  return Number(/^\s*lo:\s*(\d+)/m.exec(readFileSync('/proc/net/dev', 'latin1'))[1]);
}

/** Returns the microseconds of CPU for each write, and adds its bytes to `traffic`. */
async function turn({ server, change }, { id, writers, seconds }, traffic) {
  const [cpuUs, bytes, endMs] = [cpuMeter(server.pid), loopbackBytes(), performance.now() + seconds * 1_000];
  let count = 0;
  const write = async () => {
    while (performance.now() < endMs) await change(id, ++count);
  };
  cpuUs();
  await Promise.all(Array.from({ length: writers }, write));
  traffic.bytes += loopbackBytes() - bytes;
  traffic.count += count;
  return cpuUs() / count;
}

async function rowsOf(clients, name, load, inTurns) {
  const traffic = clients.map(() => ({ bytes: 0, count: 0 }));
  const cpuUs = await inTurns(clients.map((client, at) => () => turn(client, load, traffic[at])));
  const kilobytes = traffic.map(({ bytes, count }) => number(bytes / count / 1_000, 1));
  return clients.flatMap(({ server }, at) => {
    if (at % SHARDS.length > 0) return [];
    const [local, remote] = cpuUs.slice(at);
    const cpu = [number(local, 0), number(remote, 0), number(remote / local)];
    return [[name, server.name, ...cpu, kilobytes[at], kilobytes[at + 1]]];
  });
}

export async function measureIncrements({ wants, inTurns, seconds }) {
  const loads = Object.keys(APIS)
    .flatMap((api) => KILOBYTES.flatMap((size) => WRITERS.map((writers) => ({ api, size, writers }))))
    .map((load) => ({ ...load, name: `${load.api}, ${load.size} KB, writers: ${load.writers}` }))
    .filter(({ name }) => wants(`increments: ${name}`));
  if (loads.length === 0) return;
  const servers = await startBuilds({ flags: ['--workers=2'] });
  const rows = [];
  try {
    for (const server of servers) {
      await makeDatabase(server.port);
      await manage(server, 'PATCH', '/account', { balancing: false });
    }
    for (const [api, own] of Map.groupBy(loads, (load) => load.api)) {
      const clients = [];
      for (const server of servers) for (const shard of SHARDS) clients.push(await open(server, api, shard));
      for (const { name, size, writers } of own)
        rows.push(...(await rowsOf(clients, name, { id: `k${size}`, writers, seconds }, inTurns)));
      await Promise.all(clients.map((client) => client.close?.()));
    }
  } finally {
    await disposeAll(servers);
    const head = [
      '',
      '',
      'local CPU µs',
      'remote CPU µs',
      'ratio (aim: at most 1.5)',
      'local KB',
      'remote KB',
    ];
    printTable("A write to the first process's shard, and to the other's", head, rows);
  }
}
