import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, vi } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { oneMachine } from '../harness/deployment.ts';
import { connect, createGraph, GRAPHSON_2, submit } from '../harness/gremlin.mjs';
import { runCommand, ServerProcess } from '../harness/server-process.ts';
import { CAN_MOUNT, mountSmallDisk } from '../harness/small-disk.ts';
import { sendTo } from '../harness/wire.ts';

const { test } = oneMachine('fills and damages the files of a data directory');
const MIB = 1 << 20;
const cassandraClient = cassandraClients();
const eventually = (check) => vi.waitFor(check, { timeout: 60_000, interval: 100 });
const readiness = async ({ management }) => (await fetch(`${management}/readyz`)).json();

function bytesOf(path: string): number {
  const status = statSync(path, { throwIfNoEntry: false });
  if (!status?.isDirectory()) return status?.size ?? 0;
  return readdirSync(path).reduce((sum, name) => sum + bytesOf(`${path}/${name}`), 0);
}

/** The same five operations through each API of the first region. */
function apisOf(server: ServerProcess) {
  const { endpoint, apis } = server.region(0);
  const sql = async (line: string, body?: object, headers = {}) => {
    const key = { 'x-ms-documentdb-partitionkey': '[1]' };
    const { status, text } = await sendTo(endpoint, line, body, { ...key, ...headers });
    if (status >= 300) throw new Error(`${status} ${text}`);
    return text && JSON.parse(text);
  };
  const mongo = new MongoClient(apis.mongo, { heartbeatFrequencyMS: 500 });
  onTestFinished(() => mongo.close());
  const documents = mongo.db('m').collection('c');
  const cassandra = cassandraClient(apis.cassandra);
  const gremlin = (script: string) => {
    const client = connect(apis.gremlin, 'g', { mimeType: GRAPHSON_2 });
    return submit(client, script).finally(() => void client.close());
  };
  const options = { allowInsecureConnection: true, retryOptions: { maxRetries: 0 } };
  const table = TableClient.fromConnectionString(apis.table, 'rows', options);
  return {
    sql: {
      create: () =>
        sql('POST /dbs', { id: 'd' }).then(() =>
          sql('POST /dbs/d/colls', { id: 'c', partitionKey: { paths: ['/pk'] } }),
        ),
      put: (id, text?) => sql('POST /dbs/d/colls/c/docs', { id, pk: 1, text }),
      list: async () => (await sql('GET /dbs/d/colls/c/docs')).Documents.map(({ id }) => id),
      remove: (id) => sql(`DELETE /dbs/d/colls/c/docs/${id}`),
      removeAll: (ids) =>
        sql(
          'POST /dbs/d/colls/c/docs',
          ids.map((id) => ({ operationType: 'Delete', id })),
          { 'x-ms-cosmos-is-batch-request': 'True', 'x-ms-cosmos-batch-atomic': 'True' },
        ),
      drop: () => sql('DELETE /dbs/d'),
    },
    mongo: {
      create: () => mongo.db('m').createCollection('c'),
      put: (_id) => documents.insertOne({ _id }),
      list: () => documents.distinct('_id'),
      remove: (_id) => documents.deleteOne({ _id }),
      drop: () => documents.drop(),
    },
    cassandra: {
      create: () =>
        cassandra
          .execute(CREATE_KEYSPACE)
          .then(() => cassandra.execute('CREATE TABLE ks.t (p int, id text, PRIMARY KEY (p, id))')),
      put: (id) => cassandra.execute('INSERT INTO ks.t (p, id) VALUES (1, ?)', [id]),
      list: async () => (await cassandra.execute('SELECT id FROM ks.t')).rows.map(({ id }) => id),
      remove: (id) => cassandra.execute('DELETE FROM ks.t WHERE p = 1 AND id <= ?', [id]),
      drop: () => cassandra.execute('DROP TABLE ks.t'),
    },
    gremlin: {
      create: () => createGraph(endpoint, 'g', '/pk'),
      put: (id) => gremlin(`g.addV().property('id', '${id}').property('pk', 1).as('v').addE('e').to('v')`),
      list: () => gremlin('g.V().id()'),
      remove: (id) => gremlin(`g.V('${id}').drop()`),
      drop: () => sql('DELETE /dbs/graphs/colls/g'),
    },
    table: {
      create: () => table.createTable(),
      put: (rowKey) => table.createEntity({ partitionKey: 'p', rowKey }),
      list: async () => (await table.listEntities().byPage().next()).value.map(({ rowKey }) => rowKey),
      remove: (id) => table.deleteEntity('p', id),
      drop: () => table.deleteTable(),
    },
  };
}

async function populate(server: ServerProcess) {
  const apis = apisOf(server);
  for (const api of Object.values(apis)) {
    await api.create();
    for (const id of 'ab') await api.put(id);
  }
  return apis;
}

(CAN_MOUNT ? test : test.skip).each(['none', 'process'])(
  'a server restarts on a full disk, serves reads and deletions, and recovers (isolation %s)',
  async (isolation) => {
    const disk = await mountSmallDisk(200);
    const start = () =>
      ServerProcess.start({ ...disk, flags: ['--regions', 'A,B', '--isolation', isolation] });
    const first = await start();
    const { sql } = await populate(first);
    for (const id of 'wxyz') await sql.put(id, randomBytes(MIB).toString('base64'));
    await eventually(() => expect(bytesOf(`${disk.dataHere}/work.reserve`)).toBeGreaterThan(12 * MIB));
    const full = { status: 'not ready', reason: 'disk full: A, B' };
    disk.fill();
    await eventually(async () => expect(await readiness(first)).toEqual(full));
    expect((await runCommand(['status', '--management', first.management])).code).toBe(1);
    await first.kill();
    disk.fill();

    const server = await start();
    expect(await readiness(server)).toEqual(full);
    const apis = apisOf(server);
    for (const id of 'wxyz') await apis.sql.remove(id);
    for (const [name, api] of Object.entries(apis)) {
      await expect(api.put('c'), name).rejects.toThrow();
      await api.remove('a');
      expect(await api.list(), name).toEqual(['b']);
      if (name !== 'sql') await api.drop();
    }
    for (const region of 'AB')
      await eventually(() => expect(bytesOf(`${disk.dataHere}/regions/${region}/store`)).toBeLessThan(MIB));
    disk.fill();
    expect((await server.stop()).code).toBe(0);
    disk.fill();

    const last = await start();
    disk.makeRoom();
    await eventually(async () => expect(await readiness(last)).toEqual({ status: 'ready' }));
    await eventually(() => apisOf(last).sql.put('c'));
    expect(await apisOf(last).sql.list()).toEqual(['b', 'c']);
    await eventually(() => expect(bytesOf(`${disk.dataHere}/work.reserve`)).toBe(4 * MIB));
    await last.stop();
  },
);

test.each([
  ['the database', 'keeps running'],
  ['the database', 'crashes'],
  ['the items', 'crashes'],
])('space returns when a client deletes %s and the server %s', async (what, fate) => {
  const flags = ['--regions', 'A', '--checkpoint-bytes', String(MIB)];
  let server = await ServerProcess.start({ flags });
  const region = `${server.data}/regions/A`;
  const { sql } = apisOf(server);
  await sql.create();
  await sql.put('kept');
  for (const id of 'opqrstuvwxyz') await sql.put(id, randomBytes(MIB).toString('base64'));
  // After a restart, less than 8 MiB of a store may be worth no compaction.
  for (const part of ['store', 'checkpoints'])
    await eventually(() => expect(bytesOf(`${region}/${part}`)).toBeGreaterThan(9 * MIB));
  if (what === 'the database') await sql.drop();
  // One batch: after a compaction between two deletions, the rest could be too little for another.
  else await sql.removeAll([...'opqrstuvwxyz']);
  if (fate === 'crashes') {
    await server.kill();
    server = await ServerProcess.start({ data: server.data, flags });
  }
  for (const [part, bytesMax] of [
    ['store', MIB],
    ['checkpoints', MIB],
    ['log', 4 * MIB],
  ])
    await eventually(() => {
      const folder = `${region}/${part}`;
      const files = readdirSync(folder).map((name) => `${part}/${name}: ${bytesOf(`${folder}/${name}`)}`);
      expect(bytesOf(folder), files.join(', ')).toBeLessThan(bytesMax);
    });
  if (what === 'the items') expect(await apisOf(server).sql.list()).toEqual(['kept']);
  await server.dispose();
});

test('damage to a running store gives no wrong answer in any API, and spares the other region', async () => {
  const flags = ['--regions', 'A,B'];
  const first = await ServerProcess.start({ flags });
  await populate(first);
  await first.stop();
  const server = await ServerProcess.start({ data: first.data, flags });
  const store = `${server.data}/regions/A/store`;
  const files = () => readdirSync(store).flatMap((name) => (name.endsWith('.run') ? `${store}/${name}` : []));
  for (const path of files()) writeFileSync(path, readFileSync(path).fill('damage'), { flag: 'r+' });
  const reads = Object.values(apisOf(server)).map((api) => eventually(api.list));
  expect((await sendTo(server.region(1).endpoint, 'GET /dbs/d/colls/c/docs')).status).toBe(200);
  for (const ids of await Promise.all(reads)) expect(ids).toEqual(['a', 'b']);
  await eventually(() =>
    expect(
      files().filter((path) => readFileSync(path).includes('damage')),
      'the store is rebuilt',
    ).toEqual([]),
  );
  expect((await server.stop()).code).toBe(0);
});
