/** Tables that were created at cluster version 1, before and after the version rises. */
import { afterAll, expect, test } from 'vitest';
import { namesOfVersion, raiseClusterVersion } from '../../../../src/account/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

const { regions, endpoint, crash } = await openApiDeployment('cassandra', { regions: ['A', 'B'] });
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const page = (text, continuation?) =>
  regions.until(endpoint('A').runStatement({ database: 'ks', container: '', text, continuation }));
const range = (length) => Array.from({ length }, (_, n) => n);
const ascending = (rows) => rows.toSorted((a, b) => Number(BigInt(a[0]) - BigInt(b[0])));
const stored = async (container) =>
  (await regions.until(endpoint('A').engine.items.scan({ path: { database: 'ks', container }, order: {} })))
    .rows;
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

/** Two values of each type that a partition key can have. */
const KEYS = Object.entries({
  ascii: ["'a'", "''"],
  bigint: [-1, '9223372036854775807'],
  blob: ['0x', '0x80ff'],
  boolean: [true, false],
  date: ["'1969-12-31'", "'2024-02-29'"],
  decimal: ['1.50', '-128e3'],
  double: ['NaN', '-0.0'],
  float: [0.1, '-Infinity'],
  inet: ["'1.2.3.4'", "'2001:db8::1'"],
  int: [-7, 'blobAsInt(0x)'],
  smallint: [-300, 1],
  text: ['\'"_cql":{"keys":9 é\\\'', "'😀'"],
  time: ["'23:59:59.999999999'", 0],
  timestamp: [-1, "'2024-01-01'"],
  timeuuid: ['50554d6e-29bb-11e5-b345-feff819cdc9f', '00000000-0000-1000-8000-000000000000'],
  tinyint: [-128, 127],
  uuid: ['123e4567-e89b-42d3-a456-426614174000', '00000000-0000-0000-0000-000000000000'],
  varchar: ["'x'", "'y'"],
  varint: [128, '-99999999999999999999999'],
  'frozen<map<text, list<int>>>': ["{'b': [1, 2], 'a': []}", '{}'],
  'frozen<set<varint>>': ['{2, -1}', '{0}'],
  'tuple<int, text>': ["(1, 'a')", '(2, null)'],
  'vector<float, 2>': ['[1.5, 2]', '[0, -1]'],
  'vector<text, 2>': [`['${'x'.repeat(200)}', 'b']`, "['', 'c']"],
});
const names = KEYS.map((_, index) => `k${index}`);
const SCAN = 'SELECT token(k), k, c FROM wide';

regions.directory.state.features = namesOfVersion(1);
await run(CREATE_KEYSPACE);
await run('CREATE TYPE point (x int)');
await run('CREATE TABLE pointed (k frozen<point> PRIMARY KEY)');
await run('CREATE TABLE narrow (k int PRIMARY KEY, v int) WITH cosmosdb_provisioned_throughput = 30000');
await run(`UPDATE narrow SET v = 1 WHERE k IN (${range(1000)})`);
await run('CREATE TABLE wide (k int, c int, s int STATIC, v int, w int, PRIMARY KEY (k, c))');
await run('CREATE INDEX ON wide (v)');
await run(`UPDATE wide SET v = 1 WHERE k IN (${range(8)}) AND c IN (${range(5)})`);
await run(`UPDATE wide SET v = 1 WHERE k IN (8, 9) AND c IN (${range(70)})`);
await run('UPDATE wide USING TTL 1 SET w = 1 WHERE k IN (1, 8) AND c = 0');
await run('UPDATE wide SET s = 1 WHERE k IN (2, 9, 10)');
await run(
  `CREATE TABLE typed (${KEYS.map(([type], index) => `${names[index]} ${type}`)}, PRIMARY KEY ((${names})))`,
);
for (const at of [0, 1])
  await run(`INSERT INTO typed (${names}) VALUES (${KEYS.map(([, pair]) => pair[at])})`);
await regions.run(30_000);
const before = { rows: await run(SCAN), page: await page(SCAN), items: await stored('narrow') };
await regions.until(raiseClusterVersion(regions.directory));

async function pageByToken(region) {
  const rows = await run('SELECT token(k), k FROM narrow LIMIT 400', region);
  for (const _ of range(2))
    rows.push(
      ...(await run(`SELECT token(k), k FROM narrow WHERE token(k) > ${rows.at(-1)[0]} LIMIT 400`, region)),
    );
  expect(rows).toEqual(ascending(await run(`SELECT token(k), k FROM narrow WHERE k IN (${range(1000)})`)));
  expect(rows).toContainEqual(['-4069959284402364209', 1]);
}

test("paging by Cassandra's tokens finds every key once: at once, with the index, and after a restart", async () => {
  await pageByToken('A');
  await regions.run(30_000);
  await pageByToken('B');
  crash('B');
  await regions.until(regions.start('B'));
  await pageByToken('B');
});

test('a range of tokens costs what it holds, and no row was written again', async () => {
  const slice = await page('SELECT k FROM narrow WHERE token(k) > 0 LIMIT 5');
  expect(slice.charge).toBeLessThan((await page('SELECT count(*) FROM narrow')).charge / 5);
  expect(await stored('narrow')).toEqual(before.items);
});

test('the index has the token that token() gives, for every type of key', async () => {
  const rows = await run(`SELECT token(${names}), k3 FROM typed`);
  expect(rows).toHaveLength(2);
  for (const [token, flag] of rows)
    expect(await run(`SELECT k3 FROM typed WHERE token(${names}) = ${token}`)).toEqual([[flag]]);
});

test('scans page in token order through small, large, static and partly expired partitions', async () => {
  const listed = ascending(await run(`${SCAN} WHERE k IN (${range(11)})`));
  expect(listed).toHaveLength(181);
  expect(await run(SCAN)).toEqual(listed);
  expect(await run(`${SCAN} WHERE v = 1`)).toEqual(listed.filter(([, , c]) => c !== null));
  const [[token, k]] = listed;
  expect(await run(`${SCAN} WHERE k = ${k} AND token(k) > ${token}`)).toEqual([]);
  expect(await run(`${SCAN} WHERE k = ${k} AND token(k) >= ${token}`)).not.toEqual([]);
});

test('a scan that began before the upgrade ends in its own order', async () => {
  const rest = await page(SCAN, before.page.continuation);
  expect([...before.page.rows, ...rest.rows].map(Object.values)).toEqual(before.rows);
  expect(await run(SCAN)).not.toEqual(before.rows);
});

test('new and deleted rows reach the index', async () => {
  await run('DELETE FROM narrow WHERE k = 1');
  await run('INSERT INTO narrow (k) VALUES (5000)');
  for (const waitMs of [0, 30_000]) {
    await regions.run(waitMs);
    const keys = (await run('SELECT k FROM narrow')).flat();
    expect([keys.length, keys.includes(1), keys.includes(5000)]).toEqual([1000, false, true]);
  }
});

test('a type in the partition key of an older table can still gain a field', async () => {
  await run('INSERT INTO pointed (k) VALUES ({x: 1})');
  const tokens = await run('SELECT token(k) FROM pointed');
  await run('ALTER TYPE point ADD y int');
  expect(await run('SELECT token(k) FROM pointed')).toEqual(tokens);
});
