import { expect, test } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';

const TABLES = {
  rows: '(k int, c int, a int, l list<int>, s int STATIC, PRIMARY KEY (k, c))',
  sets: '(k int PRIMARY KEY, s set<int>)',
  counters: '(k int PRIMARY KEY, n counter)',
  claims: '(k int PRIMARY KEY, owner int)',
};
const NOISE = [
  (c, n) => `INSERT INTO ks.rows (k, c, a, l, s) VALUES (1, ${c}, ${n}, [${n}], ${n})`,
  (c, n) => `UPDATE ks.rows SET l = l + [${n}] WHERE k = 1 AND c = ${c}`,
  (c, n) => `UPDATE ks.rows USING TTL 2 SET a = ${n} WHERE k IN (1, 2) AND c = ${c}`,
  (c) => `DELETE FROM ks.rows WHERE k = 1 AND c = ${c}`,
  (c) => `DELETE FROM ks.rows WHERE k = 1 AND c > ${c}`,
];

async function write(connection, text) {
  const response = await connection.request(queryFrame(text));
  if (errorCodeOf(response) !== undefined) throw new Error(response.toString());
}

test.each([1, 2, 3])('regions converge and keep every acknowledged cell, seed %i', async (seed) => {
  const [added, claimed] = [[], []];
  const increments = { sent: 0, acknowledged: 0 };
  let steps = 0;
  const [, sets, counters, claims] = await runApiWorkload(seed, {
    api: 'cassandra',
    connect: async (endpoint) => ({ endpoint, connection: await signIn(endpoint) }),
    async setUp({ connection }) {
      await write(connection, CREATE_KEYSPACE);
      for (const [name, columns] of Object.entries(TABLES))
        await write(connection, `CREATE TABLE ks.${name} ${columns}`);
    },
    async step({ endpoint, connection }, random) {
      const n = steps++;
      await write(connection, random.pick(NOISE)(random.pick([1, 2, 3]), n));
      await write(connection, `UPDATE ks.sets SET s = s + {${n}} WHERE k = 1`);
      added.push(n);
      increments.sent++;
      await write(connection, 'UPDATE ks.counters SET n = n + 1 WHERE k = 1');
      increments.acknowledged++;
      const claim = [Math.floor(n / 8), n];
      const outcome = await cqlRows(
        endpoint,
        `INSERT INTO claims (k, owner) VALUES (${claim}) IF NOT EXISTS`,
      ).catch(() => []);
      if (outcome[0]?.[0]) claimed.push(claim);
    },
    read: ({ endpoint }) =>
      Promise.all(Object.keys(TABLES).map((name) => cqlRows(endpoint, `SELECT * FROM ${name}`))),
  });
  expect(sets[0][1]).toEqual(expect.arrayContaining(added));
  expect(counters[0][1]).toBeGreaterThanOrEqual(increments.acknowledged);
  expect(counters[0][1]).toBeLessThanOrEqual(increments.sent);
  expect(claimed).not.toEqual([]);
  expect(claims).toEqual(expect.arrayContaining(claimed));
});
