// The Cassandra API beside the SQL API of the same server: `node bench/apis/cassandra.mjs [SECONDS] [ROWS]`.
// The driver comes from `npm ci --prefix conformance`.
import { createRequire } from 'node:module';
import { compareOperations, startOrreryWithApis } from '../lib/api-bench.mjs';
import { memory, settled } from '../lib/process-figures.mjs';
import { call, makeContainer, makeDatabase } from '../lib/wire.mjs';

const { Client } = createRequire(new URL('../../conformance/', import.meta.url))('cassandra-driver');
const seconds = Number(process.argv[2] ?? 3);
/** The table's size. The SQL container always has `ITEMS` items, and both sides read that many. */
const rows = Number(process.argv[3] ?? 100_000);
const ITEMS = 5000;
const PARTITION_SIZE = 100;
const INSERT = 'INSERT INTO ks.rows (pk, n, price, filler) VALUES (?, ?, ?, ?)';

const keyOf = (n) => `p${Math.floor(n / PARTITION_SIZE)}`;
const rowOf = (n) => ({ pk: keyOf(n), n, price: n + 0.5, filler: `${n}`.padEnd(900, ' filler') });
const partitionFrom = (first) => Array.from({ length: PARTITION_SIZE }, (_, at) => first + at);
const scattered = (n) => (n * 7919) % ITEMS;

async function cqlTarget(client) {
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}");
  await client.execute(
    'CREATE TABLE ks.rows (pk text, n int, price double, filler text, PRIMARY KEY (pk, n))',
  );
  for (let first = 0; first < rows; first += PARTITION_SIZE)
    await client.batch(partitionFrom(first).map((n) => ({ query: INSERT, params: rowOf(n) })));
  return {
    read: (n) => client.execute('SELECT * FROM ks.rows WHERE pk = ? AND n = ?', [keyOf(n), n]),
    slice: (n) => client.execute('SELECT * FROM ks.rows WHERE pk = ? AND n >= 0', [keyOf(n)]),
    write: (n) => client.execute(INSERT, rowOf(n)),
  };
}

async function sqlTarget(port) {
  await makeDatabase(port);
  await makeContainer(port, 'items');
  const link = 'dbs/bench/colls/items';
  const keyed = (n) => ({ 'x-ms-documentdb-partitionkey': `["${keyOf(n)}"]` });
  const post = (headers, body) =>
    call(port, { method: 'POST', target: `/${link}/docs`, type: 'docs', link, headers, body });
  const write = (n) =>
    post({ ...keyed(n), 'x-ms-documentdb-is-upsert': 'true' }, { id: `${n}`, ...rowOf(n) });
  for (let first = 0; first < ITEMS; first += PARTITION_SIZE)
    await Promise.all(partitionFrom(first).map(write));
  const asQuery = { 'content-type': 'application/query+json', 'x-ms-documentdb-isquery': 'true' };
  return {
    read: (n) =>
      call(port, {
        method: 'GET',
        target: `/${link}/docs/${n}`,
        type: 'docs',
        link: `${link}/docs/${n}`,
        headers: keyed(n),
      }),
    slice: (n) =>
      post(
        { ...keyed(n), ...asQuery },
        { query: 'SELECT * FROM c WHERE c.pk = @pk', parameters: [{ name: '@pk', value: keyOf(n) }] },
      ),
    write,
  };
}

const server = await startOrreryWithApis();
const { contactPoint, localDataCenter, ...credentials } = server.apis.cassandra;
const driver = new Client({
  contactPoints: [contactPoint],
  localDataCenter,
  credentials,
  queryOptions: { prepare: true },
});
try {
  const { pid, port } = server;
  const targets = [
    { name: 'CQL', pid, client: await cqlTarget(driver) },
    { name: 'SQL', pid, client: await sqlTarget(port) },
  ];
  await settled(pid);
  const operations = {
    'point read': ({ read }, n) => read(scattered(n)),
    '100 rows': ({ slice }, n) => slice(scattered(n)),
    insert: ({ write }, n) => write(rows + n),
  };
  await compareOperations(`Cassandra, ${rows} rows of 1 KB, 32 callers`, targets, operations, { seconds });
  console.log(memory(pid));
} finally {
  await driver.shutdown();
  await server.dispose();
}
