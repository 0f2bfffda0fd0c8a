/** Exit code 0 of export and import means that every item has arrived, with its types. */
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { orrery } from './kit/copy-accounts.ts';
import { ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const folder = await mkdtemp(join(tmpdir(), 'orrery-complete-'));
const server = new ServerProcess(['--ephemeral', '--port', '0', '--regions', 'One', '--json']);
const { endpoint } = JSON.parse(await server.firstLine());
const client = new SqlClient(endpoint);
const run = (command, ...words) => orrery(command, [...words, '--endpoint', endpoint]);

afterAll(async () => {
  client.close();
  await server.stop();
  await rm(folder, { recursive: true });
});

const databaseOf = (api) => (api === 'table' ? 'TablesDB' : api);

async function ask(api, container, body) {
  const place = { database: databaseOf(api), container };
  const { status, json } = await client.ask('POST', `/_statements/${api}`, { body: { ...place, ...body } });
  expect(status, json.message).toBe(200);
  return json;
}

async function load(api, container, lines, ...flags) {
  const file = join(folder, `${api}-${container}`);
  await writeFile(file, lines.join('\n'));
  return run('import', `${databaseOf(api)}/${container}`, file, '--api', api, ...flags);
}

/** The texts of the stored items, which show each type. */
async function stored(api, container) {
  if (api !== 'nosql') {
    const rows = [];
    for (let page: { rows: string[]; continuation?: string } | undefined; !page || page.continuation;) {
      page = await ask(api, container, { items: 'read', continuation: page?.continuation });
      rows.push(...page.rows);
    }
    return rows.sort();
  }
  const { stdout } = await run('export', `nosql/${container}`);
  return stdout.split('\n').filter(Boolean).sort();
}

const TRICKY = [
  '=1',
  "'=1",
  '007',
  '1,5',
  '1.250',
  'true',
  'null',
  '[1]',
  '[1,2]',
  "'{}",
  '',
  ' ',
  '\\\\a\\b',
];
const text = fc
  .oneof(
    fc.constantFrom(...TRICKY, 'ObjectId(65a1b2c3d4e5f60718293a4b)', '2024-03-05T06:07:08Z', 'NaN'),
    fc.string({ unit: fc.constantFrom(...'a1 ,;|\t\r\n"\'=[]\\é😀'), maxLength: 5 }),
  )
  .map((one) => JSON.stringify(one));
const number = fc.oneof(
  fc.constantFrom('1.125', '1e+21', '0.1', '-7', '1234567890123456'),
  fc.double({ noNaN: true, noDefaultInfinity: true, min: 1e-9 }).map(String),
);
const long = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String);
const scalar = fc.oneof(text, number, fc.constantFrom('true', 'false'));
const nested = fc
  .tuple(scalar, text)
  .chain(([a, b]) => fc.constantFrom(`[${a},${b}]`, `{"x":${a}}`, '[]', '{}'));
const json = fc.oneof(scalar, scalar, nested, fc.constant('null'));
const bson = fc.oneof(
  json,
  json,
  long.map((digits) => `{"$numberLong":"${digits}"}`),
  long.map((digits) => `{"$numberDecimal":"${digits}.50"}`),
  fc.constantFrom(
    '5.0',
    '-0.0',
    '{"$numberDouble":"NaN"}',
    '{"$oid":"65a1b2c3d4e5f60718293a4b"}',
    '{"$date":"2024-03-05T06:07:08Z"}',
    '{"$binary":{"base64":"YQ==","subType":"80"}}',
    '{"$minKey":1}',
  ),
);
const typed = (type, values) => values.map((value) => `${value},"v@odata.type":"Edm.${type}"`);
const edm = fc.oneof(
  text,
  fc.constantFrom('7', 'true', '1.125'),
  typed('Double', fc.oneof(number, fc.constant('"NaN"'))),
  typed(
    'Int64',
    long.map((digits) => `"${digits}"`),
  ),
  typed('DateTime', fc.constant('"2024-03-05T06:07:08.1234567Z"')),
  typed('Binary', fc.constantFrom('"1234"', '"+w=="', '""')),
);
const graphValue = fc.oneof(
  scalar,
  fc.constantFrom(
    '{"value":5,"type":"Int64"}',
    '{"value":2,"type":"Double","properties":{"by":"a"}}',
    '[1,"1"]',
  ),
);

/** By API: the flags of a new container, and the rows by their number. Ids repeat in other partitions. */
const APIS = {
  nosql: [
    ['--partition-key', '/pk'],
    fc.tuple(json, json).map(
      ([a, b]) =>
        (at) =>
          `{"id":"${at >> 1}","pk":${at % 2},"a":${a},"b":${b}}`,
    ),
  ],
  mongo: [
    [],
    fc.tuple(bson, bson).map(
      ([a, b]) =>
        (at) =>
          `{"_id":${at % 2 ? at : `"${at}"`},"a":${a},"b":${b}}`,
    ),
  ],
  table: [
    [],
    edm.map((v) => (at) => `{"PartitionKey":"${at % 2}","RowKey":"${' '.repeat(at >> 1)}","v":${v}}`),
  ],
  cassandra: [
    ['--schema', 'k int, c text, t text, d double, n decimal, l list<text>, PRIMARY KEY (k, c)'],
    fc.tuple(text, fc.option(text, { nil: 'null' }), number, text).map(
      ([c, t, n, l]) =>
        (at) =>
          `{"k":${at},"c":${c},"t":${t},"d":${n},"n":${n},"l":[${l}]}`,
    ),
  ],
  gremlin: [
    ['--partition-key', '/pk'],
    graphValue.map(
      (v) => (at) =>
        at < 50
          ? `{"id":"${at}","label":"a","properties":{"pk":"${at % 2}","v":${v}}}`
          : `{"id":"${at}","label":"b","outV":"${at - 50}","inV":"1","properties":{"w":1.125}}`,
    ),
  ],
};

test.each(Object.keys(APIS))(
  'generated items of %s return from every format, with their types',
  async (api) => {
    const [flags, rows] = APIS[api];
    const lines = (await fc.sample(rows, { seed: 1, numRuns: 80 })).map((row, at) => row(at));
    const loaded = await load(api, 'any', lines, ...flags);
    expect(loaded.code, loaded.stderr).toBe(0);
    const original = await stored(api, 'any');
    expect(original).toHaveLength(lines.length);
    for (const format of ['json', 'jsonl', 'csv', 'tsv']) {
      const file = join(folder, `${api}.${format}`);
      const exported = await run('export', `${databaseOf(api)}/any`, '--to', file);
      expect(exported.code, exported.stderr).toBe(0);
      const hint = /import these items with (.*)/.exec(exported.stderr)?.[1] ?? '';
      const words = (hint.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'|'$/g, ''));
      const imported = await run('import', `${databaseOf(api)}/any${format}`, file, ...words);
      expect(imported.code, imported.stderr).toBe(0);
      expect(await stored(api, `any${format}`), format).toEqual(original);
    }
  },
);

test('an export that CSV cannot hold writes no file', async () => {
  await load('mongo', 'dotted', ['{"_id":1,"a.b":1}']);
  const file = join(folder, 'dotted.csv');
  expect(await run('export', 'mongo/dotted', '--to', file)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('CSV cannot hold "a.b" of item 1'),
  });
  await expect(readFile(file)).rejects.toThrow('ENOENT');
});

const vertices = ['{"id":"a","label":"v"}', '{"id":"b","label":"v"}'];
const edge = (outV) => `{"id":"e","label":"x","outV":"${outV}","inV":"a"}`;

test.each([
  ['nosql', ['{"id":1}', '{"id":"1"}'], []],
  ['mongo', ['{"_id":1}', '{"_id":{"$numberLong":"1"}}'], []],
  ['table', ['PartitionKey,RowKey,v', 'p,r,1', 'p,r,2'], []],
  ['cassandra', ['k,v', '1,a', '01,b'], ['--schema', 'k int PRIMARY KEY, v text']],
  [
    'gremlin',
    [...vertices.map((one) => one.replace('}', ',"properties":{"pk":1}}')), edge('a'), edge('b')],
    ['--partition-key', '/pk'],
  ],
])('in %s, two rows with one key fail the import, however they spell it', async (api, lines, flags) => {
  expect(await load(api, 'twice', lines, ...flags)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('1 row failed'),
    stderr: expect.stringContaining('--last-wins'),
  });
  expect((await load(api, 'twice', lines, ...flags, '--last-wins')).code).toBe(0);
});

test('a dry run finds the entities that lack their keys', async () => {
  expect(await load('table', 'keyless', ['name,n', 'a,1'], '--dry-run')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('line 2: it has no PartitionKey and no RowKey'),
  });
});

test("documents in the shell's notation get their types", async () => {
  const line =
    '{ "_id" : NumberLong(5), a: ISODate("2020-01-01T01:00:00.000+0100"), b: new Date(0), n: 1.0 }';
  expect((await load('mongo', 'shell', [line])).code).toBe(0);
  const [document] = await stored('mongo', 'shell');
  expect(document).toMatch(
    /"_id":\{"\$numberLong":"5"\},"a":\{"\$date":"2020-01-01T00:00:00.*1970.*"n":1.0\}/,
  );
});

/** Loses the server's reply to the first request for a second page. */
async function startLossyProxy() {
  let hasLost = false;
  const proxy = createServer(async (incoming, outgoing) => {
    const { url, method, headers } = incoming;
    const body = await buffer(incoming);
    const isLost = !hasLost && (body.includes('"continuation"') || Boolean(headers['x-ms-continuation']));
    hasLost ||= isLost;
    const forward = (reply) =>
      isLost
        ? reply.resume().on('end', () => outgoing.writeHead(504).end())
        : reply.pipe(outgoing.writeHead(reply.statusCode, reply.headers));
    request(new URL(url, endpoint), { method, headers }, forward).end(body);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    proxy.close().closeAllConnections();
    expect(hasLost).toBe(true);
  });
  return `http://127.0.0.1:${proxy.address().port}`;
}

async function linesDespiteLoss(place) {
  const { code, stdout, stderr } = await orrery('export', [place, '--endpoint', await startLossyProxy()]);
  expect(code, stderr).toBe(0);
  const lines = stdout.trim().split('\n');
  return [lines.length, new Set(lines).size];
}

test.each([
  ['mongo', (at) => ({ _id: at }), []],
  ['nosql', (at) => ({ id: at }), []],
  ['table', (at) => ({ PartitionKey: 'p', RowKey: `${at}` }), []],
  ['cassandra', (at) => ({ k: at }), ['--schema', 'k int PRIMARY KEY']],
  ['gremlin', (at) => ({ id: `${at}`, label: 'v' }), []],
])('a lost reply costs an export of %s no page', async (api, itemAt, flags) => {
  const lines = Array.from({ length: 3100 }, (_, at) => JSON.stringify(itemAt(at)));
  expect((await load(api, 'pages', lines, ...flags)).code).toBe(0);
  expect(await linesDespiteLoss(`${databaseOf(api)}/pages`)).toEqual([3100, 3100]);
  if (api !== 'mongo') return;
  await ask('mongo', '', { text: '{"create":"view","viewOn":"pages","pipeline":[]}' });
  expect(await linesDespiteLoss('mongo/view')).toEqual([3100, 3100]);
  expect(await orrery('query', ['mongo/pages', '{}', '--endpoint', await startLossyProxy()])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('whose reply was lost'),
  });
});
