// CQL statements for `run.mjs`. Partition 0 has `size` rows, and `size` more lie in partitions of four.
import { Client } from 'cassandra-driver';

const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n);
const BATCH = 100;

export async function open({ apis }, size) {
  const { contactPoint, localDataCenter, username, password } = apis.cassandra;
  const client = new Client({
    contactPoints: [contactPoint],
    localDataCenter,
    credentials: { username, password },
    socketOptions: { readTimeout: 0 },
  });
  await client.execute(`CREATE KEYSPACE k${size} WITH replication = {'class': 'SimpleStrategy'}`);
  await client.execute(`USE k${size}`);
  await client.execute(`CREATE TABLE t (p int, a int, b int, u int, g int, x int, s int STATIC, tags set<int>,
    PRIMARY KEY (p, a, b))`);
  for (const column of ['u', 'g', 'tags']) await client.execute(`CREATE INDEX ON t (${column}) USING 'sai'`);
  const query = 'INSERT INTO t (p, a, b, u, g, x, tags) VALUES (?, ?, ?, ?, ?, ?, ?)';
  const keyOf = (n) => (n < size ? [0, n >> 2, n % 4] : [1 + ((n - size) >> 2), 0, n % 4]);
  for (let start = 0; start < 2 * size; start += BATCH) {
    const rows = range(BATCH, start).map((n) => ({ query, params: [...keyOf(n), n, n % 3, n % 5, [n, -1]] }));
    await client.batch(rows, { prepare: true });
  }
  const run = async (text) => {
    let [charge, pageState] = [0];
    do {
      const page = await client.execute(text, [], { pageState, fetchSize: 300 });
      charge += page.info.customPayload.RequestCharge.readDoubleBE();
      pageState = page.pageState;
    } while (pageState);
    return charge;
  };
  return { run, close: () => client.shutdown() };
}

/** One request, and how its work may grow with the data. */
export function generate({ below, pick }) {
  const n = 10 + below(80);
  const columns = pick('*', 'a, u', 'JSON *', 'u + x, writetime(x)');
  const total = pick('count(*)', 'max(u)', 'avg(x), min(u)');
  const few = pick(
    ...[
      `a = ${n}`,
      `a IN (${n}, 3) AND b > 1`,
      `a > ${n} AND a < ${n + 5}`,
      `(a, b) IN ((${n}, 1), (2, 2))`,
    ].map((slice) => `p = 0 AND ${slice}`),
    ...[
      `u = ${n}`,
      `u IN (${n}, 5)`,
      `u > ${n} AND u < ${n + 9}`,
      `tags CONTAINS ${n}`,
      `g = 1 AND u = ${n}`,
    ].flatMap((indexed) => [indexed, `p = 0 AND ${indexed}`]),
    `p IN (${n}, 2, 3)`,
    `p = ${n} AND g = 1`,
    `token(p) = token(${n})`,
  );
  const slice = `p = 0${pick('', ` AND a > ${n}`, ` AND (a, b) >= (${n}, 2)`)}`;
  const many = pick(
    slice,
    `${slice} AND x = 1`,
    `${slice} AND g = 1`,
    'g = 1',
    'x = 2',
    'tags CONTAINS -1',
    `u > ${n}`,
    `token(p) >= token(0)`,
  );
  const row = `p = 0 AND a = ${n} AND b = 1`;
  const constant = pick(
    `SELECT ${columns} FROM t WHERE ${few}`,
    `SELECT ${total} FROM t WHERE ${few}`,
    `SELECT ${columns} FROM t WHERE ${many} LIMIT 10 ALLOW FILTERING`,
    pick(
      `SELECT ${columns} FROM t WHERE ${slice} ORDER BY a DESC LIMIT 10`,
      `SELECT ${columns} FROM t WHERE p IN (0, ${n}) ${pick('PER PARTITION', 'ORDER BY a')} LIMIT 3`,
      `SELECT a, ${total} FROM t WHERE ${slice} GROUP BY a LIMIT 5`,
      `SELECT DISTINCT p, s FROM t ${pick('WHERE p = 0', 'LIMIT 10', 'WHERE token(p) >= token(0) LIMIT 40')}`,
    ),
    pick(
      `UPDATE t SET ${pick('x = 1', 'tags = tags + {-2}')} WHERE ${row} ${pick('', 'IF EXISTS', 'IF x = 9')}`,
      `UPDATE t SET s = ${n} WHERE p = 0 ${pick('', 'IF s = 1')}`,
      `DELETE FROM t WHERE p = 0 AND a = ${n} ${pick('', 'AND b > 1', 'AND b = 1')}`,
    ),
  );
  const linear = pick(
    `SELECT ${pick(columns, total)} FROM t WHERE ${many} ALLOW FILTERING`,
    pick(
      `SELECT p, ${total} FROM t GROUP BY ${pick('p', 'p, a')}`,
      'SELECT DISTINCT p FROM t',
      'SELECT * FROM t PER PARTITION LIMIT 1',
    ),
  );
  return below(4) > 0 ? { text: constant, growth: 'constant' } : { text: linear, growth: 'linear' };
}
