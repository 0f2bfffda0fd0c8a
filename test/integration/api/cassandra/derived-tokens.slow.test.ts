/** Tables that were created at cluster version 1, whose rows store no tokens. */
import { afterAll, expect, test, vi } from 'vitest';
import * as resource from '../../../../src/resource/index.ts';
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
const inserts = (key, cs) =>
  `BEGIN BATCH ${cs.map((c) => `INSERT INTO priced (k, c) VALUES ([${key}], ${c});`).join(' ')} APPLY BATCH`;
/** Before version 2, keys that differ only in their scale name one partition. */
const SPELLINGS = [
  inserts(
    '1.0',
    range(150).map((n) => 2 * n),
  ),
  inserts(
    '1.00',
    range(150).map((n) => 2 * n + 1),
  ),
  inserts('2.0', [1, 2]),
  'UPDATE priced SET s = 1 WHERE k = [2.000]',
  'UPDATE priced SET s = 1 WHERE k = [3.50]',
];

/** Makes the regions create tables as cluster version 1 did, and derive no tokens. Returns the upgrade. */
function imitateVersion1() {
  const derivation = vi.spyOn(resource, 'derivedTokenColumns').mockReturnValue(undefined);
  const execute = regions.directory.execute.bind(regions.directory);
  const creation = vi.spyOn(regions.directory, 'execute').mockImplementation((command) => {
    if (command.kind !== 'createContainer') return execute(command);
    const definition = structuredClone(command.definition);
    const { model, indexingPolicy } = definition;
    delete model.schema.hasTokenIndex;
    indexingPolicy.includedPaths = indexingPolicy.includedPaths.filter(({ path }) => path !== '/_token/?');
    return execute({ ...command, definition });
  });
  return async () => {
    for (const region of ['A', 'B']) crash(region);
    for (const spy of [derivation, creation]) spy.mockRestore();
    for (const region of ['B', 'A']) await regions.until(regions.start(region));
  };
}

const upgrade = imitateVersion1();
await run(CREATE_KEYSPACE);
await run('CREATE TYPE point (x int, prices frozen<list<decimal>>)');
await run('CREATE TABLE pointed (k frozen<point> PRIMARY KEY, v int)');
for (const n of range(40)) await run(`INSERT INTO pointed (k, v) VALUES ({x: ${n}, prices: [1.50]}, ${n})`);
await run('CREATE TABLE pointed_wide (k frozen<point>, c int, v int, PRIMARY KEY (k, c))');
await run(
  `UPDATE pointed_wide SET v = 1 WHERE k IN (${range(100).map((n) => `{x: ${n}}`)}) AND c IN (${range(5)})`,
);
await run('CREATE TABLE priced (k frozen<list<decimal>>, c int, s int STATIC, PRIMARY KEY (k, c))');
for (const statement of SPELLINGS) await run(statement);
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
const before = { page: await page(SCAN), items: await stored('narrow') };
await upgrade();
const spelledAtOnce = await run('SELECT token(k), k, c FROM priced');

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

test('a scan refuses a paging state without a token, and a read by key continues from one', async () => {
  await expect(page(SCAN, before.page.continuation)).rejects.toThrow('Invalid value for the paging state');
  for (const text of [SCAN, `${SCAN} WHERE k IN (8, 9)`]) {
    const first = await page(text);
    const rest = await page(text, first.continuation);
    expect(first.continuation).toBeDefined();
    expect([...first.rows, ...rest.rows].map(Object.values)).toEqual(await run(text));
  }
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

/** The rows of `SELECT token(k), …`, in pages that each begin after the last token of the page before. */
async function rowsByToken(select, limit) {
  const rows = await run(`${select} LIMIT ${limit}`);
  for (let more = rows; more.length > 0; rows.push(...more))
    more = await run(`${select} WHERE token(k) > ${rows.at(-1)[0]} LIMIT ${limit}`);
  return rows;
}

/** A tuple has the bytes of a user-defined value with the same fields, and a new table stores its tokens. */
async function rowsOfTupleTable(name, types, values) {
  await run(`CREATE TABLE ${name} (k tuple<${types}> PRIMARY KEY, v int)`);
  for (const n of range(40)) await run(`INSERT INTO ${name} (k, v) VALUES ((${values(n)}), ${n})`);
  return run(`SELECT token(k), v FROM ${name}`);
}

test("a key with a user-defined type has Cassandra's tokens, also after the type has gained a field", async () => {
  const SELECT = 'SELECT token(k), v FROM pointed';
  const narrower = await rowsOfTupleTable('pair', 'int, list<decimal>', (n) => `${n}, [1.50]`);
  expect(await rowsByToken(SELECT, 15)).toEqual(narrower);
  const wider = await rowsOfTupleTable('triple', 'int, list<decimal>, int', (n) => `${n}, [1.50], null`);
  const { continuation } = await page('SELECT k FROM pointed_wide');
  await run('ALTER TYPE point ADD y int');
  for (const waitMs of [0, 30_000]) {
    await regions.run(waitMs);
    expect(await rowsByToken(SELECT, 15)).toEqual(wider);
  }
  expect(await run(SELECT, 'B')).toEqual(wider);
  const slice = await page('SELECT v FROM pointed_wide WHERE token(k) > 0 LIMIT 1');
  expect(slice.charge, 'the index serves').toBeLessThan(
    (await page('SELECT count(*) FROM pointed_wide')).charge / 2,
  );
  await expect(page('SELECT k FROM pointed_wide', continuation)).rejects.toThrow('start the query again');
});

test('each row of a key with nested decimals has the token of its own spelling, and a scan gives it once', async () => {
  await run('CREATE TABLE spelled (k frozen<list<decimal>>, c int, s int STATIC, PRIMARY KEY (k, c))');
  for (const statement of SPELLINGS) await run(statement.replaceAll('priced', 'spelled'));
  // In the new table each spelling is a partition, so the static value of 2.000 is a row of its own there.
  const [[apart]] = await run('SELECT token(k) FROM spelled WHERE k = [2.000]');
  const expected = (await run('SELECT token(k), k, c FROM spelled')).filter(([token]) => token !== apart);
  expect(expected).toHaveLength(303);
  for (const rows of [spelledAtOnce, await run('SELECT token(k), k, c FROM priced')])
    expect(rows).toEqual(expected);
  expect(await rowsByToken('SELECT token(k), k, c FROM priced', 400)).toEqual(expected);
  for (const [token] of [expected[0], expected.at(-1)])
    expect(await run(`SELECT token(k), k, c FROM priced WHERE token(k) = ${token}`)).toEqual(
      expected.filter(([other]) => other === token),
    );
  expect(await run('SELECT c FROM priced WHERE k = [1.0]')).toHaveLength(300);
});
