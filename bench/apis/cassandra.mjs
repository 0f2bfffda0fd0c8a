// The Cassandra API beside PostgreSQL, with the same table and prepared statements:
// `node bench/apis/cassandra.mjs [SECONDS] [ROWS] [POSTGRES_FOLDER]`. The driver comes from `npm ci --prefix conformance`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { compareOperations, reportMemory } from '../lib/api-bench.mjs';
import { installedPostgres, Postgres } from '../lib/postgres.mjs';
import { settled } from '../lib/process-figures.mjs';
import { startOrrery } from '../lib/servers.mjs';

const { Client } = createRequire(new URL('../../conformance/harness/', import.meta.url))('cassandra-driver');
const seconds = Number(process.argv[2] ?? 3);
const rows = Number(process.argv[3] ?? 100_000);
const installed = process.argv[4] ?? installedPostgres();
if (installed === undefined) throw new Error('PostgreSQL is missing: apt-get install postgresql');

const PARTITION_SIZE = 100;
const STATEMENTS = {
  read: 'SELECT pk, n, price, filler FROM ks.rows WHERE pk = ? AND n = ?',
  slice: 'SELECT pk, n, price, filler FROM ks.rows WHERE pk = ? AND n >= ? ORDER BY n',
  insert: 'INSERT INTO ks.rows (pk, n, price, filler) VALUES (?, ?, ?, ?)',
};
const tableWith = (double) =>
  `CREATE TABLE ks.rows (pk text, n int, price ${double}, filler text, PRIMARY KEY (pk, n))`;

const keyOf = (n) => `p${Math.floor(n / PARTITION_SIZE)}`;
const rowOf = (n) => [keyOf(n), n, n + 0.5, `${n}`.padEnd(900, ' filler')];
const partitionFrom = (first) => Array.from({ length: PARTITION_SIZE }, (_, at) => rowOf(first + at));
const firsts = Array.from({ length: rows / PARTITION_SIZE }, (_, index) => index * PARTITION_SIZE);
const scattered = (n) => (n * 7919) % rows;

/** Both loaders return a function that runs one of `STATEMENTS`. */
async function loadOrrery(driver) {
  await driver.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}");
  await driver.execute(tableWith('double'));
  for (const first of firsts)
    await driver.batch(partitionFrom(first).map((params) => ({ query: STATEMENTS.insert, params })));
  return async (name, values) => (await driver.execute(STATEMENTS[name], values)).rows;
}

async function loadPostgres(postgres) {
  await postgres.query('CREATE SCHEMA ks');
  await postgres.query(tableWith('double precision'));
  const insert = 'INSERT INTO ks.rows SELECT * FROM unnest($1::text[], $2::int[], $3::float8[], $4::text[])';
  for (const partition of firsts.map(partitionFrom))
    await postgres.query(
      insert,
      partition[0].map((_, column) => partition.map((row) => row[column])),
    );
  await postgres.query('VACUUM (ANALYZE) ks.rows');
  await postgres.checkpoint();
  const texts = Object.entries(STATEMENTS).map(([name, text]) => {
    let count = 0;
    return [name, text.replaceAll('?', () => `$${++count}`)];
  });
  const numbered = Object.fromEntries(texts);
  return (name, values) => postgres.query(numbered[name], values);
}

/** Reads every row once, which also warms the caches. */
async function checkRows(run) {
  const asText = (found) => found.map((row) => Object.values(row).join());
  for (const first of firsts)
    assert.deepEqual(asText(await run('slice', [keyOf(first), 0])), asText(partitionFrom(first)));
  assert.deepEqual(asText(await run('read', [keyOf(1), 1])), asText([rowOf(1)]));
}

const server = await startOrrery();
const { contactPoint, localDataCenter, ...credentials } = server.apis.cassandra;
const driver = new Client({
  contactPoints: [contactPoint],
  localDataCenter,
  credentials,
  queryOptions: { prepare: true },
});
let postgres;
try {
  postgres = await Postgres.start(installed);
  const targets = [
    { name: 'Orrery', pid: server.pid, client: await loadOrrery(driver) },
    {
      name: 'PostgreSQL',
      pid: postgres.pid,
      checkpoint: postgres.checkpoint,
      client: await loadPostgres(postgres),
    },
  ];
  for (const { client } of targets) await checkRows(client);
  await settled(server.pid);
  const operations = {
    'point read': (run, n) => run('read', [keyOf(scattered(n)), scattered(n)]),
    '100 rows': (run, n) => run('slice', [keyOf(scattered(n)), 0]),
  };
  const title = `Cassandra, ${rows} rows of 1 KB, 32 callers`;
  await compareOperations(title, targets, operations, { seconds });
  const insert = (run, n) => run('insert', rowOf(rows + n));
  await compareOperations(title, targets, { insert }, { seconds, isWrite: true });
  await reportMemory(targets);
} finally {
  await driver.shutdown();
  await server.dispose();
  await postgres?.dispose();
}
