/** Scans in the order of tokens. recorded-answers.txt has Cassandra's own values. */
import { afterAll, expect, test } from 'vitest';
import { containerBody } from '../../../../src/resource/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A', 'B'] });
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const page = (text, state?) =>
  regions.until(
    endpoint('A').runStatement({
      database: 'ks',
      container: '',
      text,
      continuation: state && Buffer.from(state).toString('base64url'),
    }),
  );
const range = (length) => Array.from({ length }, (_, n) => n);
const ascending = (rows) => rows.toSorted((a, b) => Number(BigInt(a[0]) - BigInt(b[0])));
await run(CREATE_KEYSPACE);
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test('paging by token finds every key once, over several ranges', async () => {
  await run('CREATE TABLE narrow (k int PRIMARY KEY, v int) WITH cosmosdb_provisioned_throughput = 30000');
  await run(`UPDATE narrow SET v = 1 WHERE k IN (${range(100)})`);
  const rows = await run('SELECT token(k), k FROM narrow LIMIT 10');
  for (const _ of range(10))
    rows.push(...(await run(`SELECT token(k), k FROM narrow WHERE token(k) > ${rows.at(-1)[0]} LIMIT 10`)));
  expect(rows).toEqual(ascending(await run(`SELECT token(k), k FROM narrow WHERE k IN (${range(100)})`)));
  expect(rows).toContainEqual(['-4069959284402364209', 1]);
});

test('a scan gives small, large, static and partly deleted partitions in order, in every region', async () => {
  await run(
    'CREATE TABLE wide (k int, c int, s int STATIC, v int, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC)',
  );
  await run('CREATE INDEX ON wide (v)');
  const sizes = [1, 2, 31, 32, 33, 34, 150, 3, 0, 70, 1, 5];
  for (const [k, size] of sizes.entries()) {
    await run(`UPDATE wide SET v = 1 WHERE k = ${k} AND c IN (${range(size)})`);
    if (k % 2 === 0) await run(`UPDATE wide SET s = ${k} WHERE k = ${k}`);
  }
  await regions.run(1000);
  // These rows stay stored, under range tombstones that the token index does not list.
  regions.isolate('A');
  await run('UPDATE wide SET v = 1 WHERE k IN (7, 9) AND c = 500', 'B');
  await regions.run(1000);
  await run('DELETE FROM wide WHERE k IN (7, 9) AND c > 100');
  regions.heal();
  await regions.run(15_000);
  const columns = 'token(k), k, c, s, v';
  const expected = ascending(await run(`SELECT ${columns} FROM wide WHERE k IN (${range(sizes.length)})`));
  expect(expected).toHaveLength(363);
  for (const region of ['A', 'B']) expect(await run(`SELECT ${columns} FROM wide`, region)).toEqual(expected);
  expect(await run(`SELECT ${columns} FROM wide WHERE v = 1`)).toEqual(
    expected.filter((row) => row[4] === 1),
  );
  expect((await run('SELECT DISTINCT k FROM wide')).flat()).toEqual([
    ...new Set(expected.map((row) => row[1])),
  ]);
  expect(await run('SELECT count(*) FROM wide')).toEqual([[363]]);
});

test('scans keep their order after a NoSQL client has dropped the token index, and while it is built again', async () => {
  const selects = ['SELECT * FROM wide', 'SELECT k, c FROM wide WHERE token(k) > 0'];
  const expected = [await run(selects[0]), await run(selects[1])];
  const { resources } = endpoint('A').engine;
  const path = { database: 'ks', container: 'wide' };
  const indexingPolicy = { includedPaths: [], excludedPaths: [{ path: '/*' }] };
  await regions.until(
    resources.replaceContainer(path, {
      ...containerBody(resources.containerOf(path).definition),
      indexingPolicy,
    }),
  );
  expect([await run(selects[0]), await run(selects[1])]).toEqual(expected);
  await run('DROP INDEX wide_v_idx');
  expect([await run(selects[0]), await run(selects[1])]).toEqual(expected);
});

test('a range of tokens costs what it holds, not what the table does', async () => {
  await run('CREATE TABLE many (k int PRIMARY KEY, v int)');
  await run(`UPDATE many SET v = 1 WHERE k IN (${range(1000)})`);
  const [slice, all] = [
    await page('SELECT k FROM many WHERE token(k) > 0 LIMIT 5'),
    await page('SELECT count(*) FROM many'),
  ];
  expect(slice.rows).toHaveLength(5);
  expect(slice.charge).toBeLessThan(all.charge / 5);
});

test('a paging state of the other order is refused', async () => {
  await expect(page('SELECT k FROM narrow', '5 1 r 7')).rejects.toThrow('belongs to another table');
});

test('decimals of different scales in a frozen key name partitions with tokens of their own', async () => {
  await run('CREATE TABLE scaled (k frozen<list<decimal>> PRIMARY KEY)');
  for (const value of ['1.0', '1.00']) await run(`INSERT INTO scaled (k) VALUES ([${value}])`);
  const tokens = (await run('SELECT token(k) FROM scaled')).flat();
  expect(new Set(tokens).size).toBe(2);
  for (const token of tokens)
    expect(await run(`SELECT k FROM scaled WHERE token(k) = ${token}`)).toHaveLength(1);
});
