import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { connectionTo, orrery, startCopy } from './kit/copy-accounts.ts';
import { ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const folder = await mkdtemp(join(tmpdir(), 'orrery-apis-'));
const WAIT = { timeout: 30_000, interval: 200 };
let source: Awaited<ReturnType<typeof startServer>>;
let target: typeof source;

async function save(name, content) {
  const path = join(folder, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
  return path;
}

async function startServer(...flags) {
  const server = new ServerProcess(['--ephemeral', '--port', '0', '--regions', 'One', '--json', ...flags]);
  const { endpoint } = JSON.parse(await server.firstLine());
  const client = new SqlClient(endpoint);
  const ask = async (api, place, body) => {
    const [database, container = ''] = place.split('/');
    const { status, json } = await client.ask('POST', `/_statements/${api}`, {
      body: { database, container, ...body },
    });
    expect(status, json.message).toBe(200);
    return json.rows;
  };
  const say = (api, place, text, more = {}) => ask(api, place, { text, ...more });
  const run = (command, ...words) => orrery(command, [...words, '--endpoint', endpoint]);
  return { server, client, endpoint, ask, say, run };
}

beforeAll(async () => {
  await save('seed/seeded/people.container.json', '{"api":"mongo"}');
  await save('seed/seeded/people.csv.gz', gzipSync('_id,to.city\nObjectId(65a1b2c3d4e5f60718293a4b),Oslo\n'));
  [source, target] = await Promise.all([
    startServer('--all-versions-feed', '--accept-any-token', '--seed', join(folder, 'seed')),
    startServer(),
  ]);
});

afterAll(async () => {
  for (const one of [source, target]) one?.client.close();
  await Promise.all([source?.server.stop(), target?.server.stop()]);
  await rm(folder, { recursive: true });
});

const sides = () => ['--from', connectionTo(source.endpoint), '--to', connectionTo(target.endpoint)];
const copy = (...flags) => orrery('copy', [...flags, ...sides()]);

async function load(place, name, content, ...flags) {
  const result = await source.run('import', place, await save(name, content), ...flags);
  expect(result.code, result.stderr).toBe(0);
  return result;
}

const text = fc.string({ unit: 'grapheme', maxLength: 8 });
const long = fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String);
const bytes = fc.uint8Array({ maxLength: 6 }).map((array) => Buffer.from(array));
const double = fc.double().map((value) => (Object.is(value, -0) ? '-0.0' : String(value)));
const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
const iso = fc
  .date({ min: new Date(0), max: new Date(2 ** 42), noInvalidDate: true })
  .map((date) => date.toISOString());
const { bson } = fc.letrec((tie) => ({
  bson: fc.oneof(
    { maxDepth: 2 },
    fc.oneof(text, fc.integer(), fc.boolean(), fc.constantFrom(null, { $minKey: 1 }, { $maxKey: 1 })),
    long.map(($numberLong) => ({ $numberLong })),
    fc.oneof(double, fc.integer().map(String)).map(($numberDouble) => ({ $numberDouble })),
    long.map((digits) => ({ $numberDecimal: `${digits}.50` })),
    fc
      .oneof(
        iso,
        long.map(($numberLong) => ({ $numberLong })),
      )
      .map(($date) => ({ $date })),
    bytes.map((buffer) => ({ $oid: buffer.toString('hex').padEnd(24, '0') })),
    bytes.map((buffer) => ({ $binary: { base64: buffer.toString('base64'), subType: '80' } })),
    fc.nat(1).map((t) => ({ $timestamp: { t, i: 1 } })),
    fc.constantFrom(
      { $regularExpression: { pattern: 'a+', options: 'i' } },
      { $code: 'f()' },
      { $symbol: 's' },
    ),
    fc.array(tie('bson'), { maxLength: 3 }),
    fc.dictionary(fc.constantFrom('a', 'id', '7', 'x@bson', '~'), tie('bson')),
  ),
}));
const edm = fc.oneof(
  ...Object.entries({
    String: text,
    Int32: fc.integer(),
    Int64: long,
    Double: double,
    DateTime: iso,
    Guid: fc.uuid(),
    Boolean: fc.boolean(),
    Binary: bytes.map((buffer) => buffer.toString('base64')),
  }).map(([type, values]) => values.map((value) => ({ 'v@odata.type': `Edm.${type}`, v: value }))),
);
const quoted = text.map((value) => `'${value.replaceAll("'", "''")}'`);
const CQL = {
  text: fc.oneof(quoted, fc.constantFrom("''", "'a\\\"b,\n'")),
  bigint: long,
  varint: long.map((digits) => `${digits}123`),
  decimal: long.map((digits) => `${digits}.50`),
  double,
  float: fc.constantFrom('1.1', 'NaN', '-Infinity'),
  int: fc.constantFrom('7', 'blobAsInt(0x)'),
  boolean: fc.boolean(),
  blob: bytes.map((buffer) => `0x${buffer.toString('hex')}`),
  timestamp: fc.integer(),
  date: iso.map((value) => `'${value.slice(0, 10)}'`),
  time: fc.nat(),
  duration: fc.nat().map((count) => `1mo${count}ns`),
  uuid: fc.uuid(),
  inet: fc.oneof(fc.ipV4(), fc.constant('::1')).map((address) => `'${address}'`),
  'list<double>': double.map((value) => `[${value}, 1]`),
  'set<text>': quoted.map((value) => `{${value}, '}'}`),
  'map<time, frozen<list<text>>>': quoted.map((value) => `{5: [${value}], 6: []}`),
  'tuple<int, text>': quoted.map((value) => `(null, ${value})`),
  'frozen<place>': quoted.map((value) => `{city: ${value}}`),
  'vector<float, 2>': fc.constant('[1.5, 2]'),
};
const samples = (arbitrary, numRuns = 60) => fc.sample(arbitrary, { numRuns });

/** Exports `place`, imports the file with the flags that export prints, and compares what `view` shows. */
async function expectReturn(place, view, extension = 'jsonl', ...flags) {
  const file = join(folder, `${place.replace('/', '-')}.${extension}`);
  const exported = await source.run('export', place, '--to', file, ...flags);
  expect(exported.code, exported.stderr).toBe(0);
  const hint = /import these items with (.*)/.exec(exported.stderr)?.[1] ?? '';
  const words = (hint.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'|'$/g, ''));
  const other = place + extension.replace('.', '');
  const imported = await source.run('import', other, file, ...words);
  expect(imported.code, imported.stderr).toBe(0);
  const original = await view(place);
  expect(original.length).toBeGreaterThan(0);
  expect(await view(other)).toEqual(original);
  return readFile(file, 'utf8');
}

const documents = (place) => source.say('mongo', place, '[{"$sort":{"_id":1}}]', { typed: true });
const entities = async (place) =>
  (await source.say('table', place, '', { typed: true })).map((row) =>
    row.replace(/"(odata.etag|Timestamp)":"(\\.|[^"])*",/g, ''),
  );
const columns = Object.keys(CQL).map((_, at) => `c${at}`);
const cells = (place, server = source) =>
  server.say(
    'cassandra',
    place,
    `SELECT k, n, s, ${columns.map((name, at) => (Object.keys(CQL)[at].includes('<') ? name : `${Object.keys(CQL)[at]}AsBlob(${name})`))}, toJson(c15) FROM ${place.replace('/', '.')}`,
  );

test('any documents return from JSON, as the MongoDB API shows them', async () => {
  const all = (await samples(fc.record({ a: bson, id: bson, ttl: bson }))).map((fields, _id) => ({
    _id,
    ...fields,
  }));
  all.push({ _id: 'a', n: { $numberLong: '9007199254740993' } });
  await source.say('mongo', 'm/any', JSON.stringify({ insert: 'any', documents: all }));
  expect(await expectReturn('m/any', documents)).toContain(
    '{"_id":"a","n":{"$numberLong":"9007199254740993"}}',
  );
  // Earlier releases exported the stored form.
  await expectReturn('m/any', documents, 'json.gz', '--api', 'nosql');
  const again = await load('m/anyjsonl', 'again.jsonl', '{"n":2,"_id":"a"}\n{"_id":"b"}');
  expect(again.stdout).toBe('imported 2 items; 1 of them replaced an item with the same id\n');
  expect(await source.say('mongo', 'm/anyjsonl', '{"_id":"a"}')).toEqual([{ _id: 'a', n: 2 }]);
  expect(await documents('seeded/people')).toEqual([
    '{"_id":{"$oid":"65a1b2c3d4e5f60718293a4b"},"to":{"city":"Oslo"}}',
  ]);
});

test('any entities return from JSON, and CSV gives entities', async () => {
  await load('TablesDB/any', 'table.csv', 'PartitionKey,RowKey,owner\neu,01,Ann\n', '--api', 'table');
  expect(await entities('TablesDB/any')).toEqual(['{"PartitionKey":"eu","RowKey":"01","owner":"Ann"}']);
  await load(
    'TablesDB/2024_times',
    'times.csv',
    'PartitionKey,RowKey,t,t@type\np,r,2024-03-05 10:00:00+0100,DateTime\n',
  );
  expect((await entities('TablesDB/2024_times'))[0]).toContain('"t":"2024-03-05T09:00:00.0000000Z"');
  const lines = (await samples(edm)).map((value, at) =>
    JSON.stringify({ PartitionKey: 'p', RowKey: `${at || ''}`, id: at, ...value }),
  );
  await source.say('table', 'TablesDB/any', lines.join('\n'), { write: 'insert' });
  await expectReturn('TablesDB/any', entities);
  await expectReturn('TablesDB/any', entities, 'json', '--api', 'nosql');
});

test('any rows return from JSON, and from the CSV of cqlsh', async () => {
  const cql = (statement) => source.say('cassandra', 'k', statement);
  await source.say(
    'cassandra',
    '',
    "CREATE KEYSPACE k WITH replication = {'class':'SimpleStrategy','replication_factor':1}",
  );
  await cql('CREATE TYPE place (city text, zip int)');
  await cql(
    `CREATE TABLE any (k int, n int, s text static, ${Object.keys(CQL).map((type, at) => `c${at} ${type}`)}, PRIMARY KEY (k, n))`,
  );
  for (const [n, values] of (await samples(fc.tuple(...Object.values(CQL)), 40)).entries())
    await cql(`INSERT INTO any (k, n, ${columns}) VALUES (${n % 4}, ${n}, ${values})`);
  await cql("UPDATE any SET s = 'shared' WHERE k IN (1, 9)");
  await expectReturn('k/any', cells);
  expect(await source.run('export', 'k/any', '--to', join(folder, 'empty.csv'))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cannot tell an empty int of zero bytes from null'),
  });
  await cql(`UPDATE any SET c6 = 1 WHERE k IN (0, 1, 2, 3) AND n IN (${[...Array(40).keys()]})`);
  await expectReturn('k/any', cells, 'csv');
  await cql('CREATE TABLE hits (page text PRIMARY KEY, n counter)');
  for (const _ of [1, 2]) await load('k/hits', 'hits.csv', 'n;page\n5;"a;b"\n');
  expect(await cql('SELECT * FROM hits')).toEqual([{ page: 'a;b', n: 5 }]);
});

test('any graph returns from JSON, with number types and meta-properties', async () => {
  const edge =
    '{"id":"e","label":"knows","outV":"0","inV":"1","properties":{"w":{"value":5,"type":"Int64"}}}';
  const vertices = (
    await samples(
      fc.record({
        a: text,
        b: fc.array(fc.oneof(finite, fc.boolean(), fc.array(text)), { minLength: 1, maxLength: 3 }),
      }),
    )
  ).map((properties, id) =>
    JSON.stringify({ id, label: 'v', properties: { pk: `p${id % 3}`, ...properties } }),
  );
  await load(
    'g/any',
    'graph.jsonl',
    [...vertices, edge].join('\n'),
    '--api',
    'gremlin',
    '--partition-key',
    '/pk',
  );
  await source.say(
    'gremlin',
    'g/any',
    "g.V('1').property('n', 1.50m, 'since', 7L).addE('likes').to(V('2')).property('id', 'f')",
  );
  const view = (place) =>
    source.say(
      'gremlin',
      place,
      "g.V().order().by(id).project('v','meta','out').by(valueMap(true)).by(properties('n').valueMap().fold()).by(outE().union(valueMap(true), inV().id()).fold())",
    );
  const file = await expectReturn('g/any', view);
  expect(file).toContain(
    '"n":{"value":1.5,"type":"BigDecimal:1.50","properties":{"since":{"value":7,"type":"Int64"}}}',
  );
  expect((await source.run('export', 'g/anyjsonl')).stdout.split('\n').sort()).toEqual(
    file.split('\n').sort(),
  );
  expect(await source.say('gremlin', 'g/anyjsonl', "g.V('0').out().out().id()")).toEqual(['2']);
});

test('import stops at a key in the wrong letter case, and warns of any other near miss', async () => {
  const rows = 'id,address.city,customer,date\nINV/1,Oslo,a,x\n';
  const file = await save('near.csv', rows);
  expect(await source.run('import', 'near/miss', file, '--partition-key', '/Customer')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Name /customer in --partition-key'),
  });
  expect((await source.client.ask('GET', '/dbs/near')).status).toBe(404);
  for (const [key, near] of [
    ['/address/city', '/address.city'],
    ['/data', '/date'],
  ])
    expect((await load(`near${near}`, 'near.csv', rows, '--partition-key', key)).stderr).toContain(
      `but have ${near}\n`,
    );
  await source.client.ask('DELETE', '/dbs/near');
});

test.each([
  ['m', 'mongo', ['a', 'b'], '/a,/b'],
  ['m', 'mongo', [{}], '/absent'],
  ['k', 'cassandra', ['a'], '/a'],
  ['TablesDB', 'table', ['a'], '/a'],
])('in %s, a container that %s cannot have is for NoSQL', async (database, api, key, paths) => {
  const file = await save('plain.jsonl', '{"id":1,"a":"a","b":"b"}');
  const words = ['import', `${database}/plain`, file, '--partition-key', paths];
  expect((await source.run(...words, '--api', api)).code).toBe(1);
  const link = `/dbs/${database}/colls/plain`;
  await source.client.ask('DELETE', link);
  expect(await source.run(...words)).toMatchObject({ code: 0 });
  const headers = { 'x-ms-documentdb-partitionkey': JSON.stringify(key) };
  expect((await source.client.ask('GET', `${link}/docs/1`, { headers })).status).toBe(200);
  await source.client.ask('DELETE', link);
});

test("a table's CSV without a header never becomes a NoSQL container", async () => {
  const csv = await save('headerless.csv', '1,a\n2,b\n');
  expect(await source.run('import', 'k/headerless', csv)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('nothing was created'),
  });
  expect((await source.client.ask('GET', '/dbs/k/colls/headerless')).status).toBe(404);
});

test.each([
  ['k', ['--schema', 'id text PRIMARY KEY, n int, v text']],
  ['formulas', []],
])('the CSV of %s guards formulas unless told not to, and returns either way', async (database, flags) => {
  const rows = ['=1+1', "'=a,b", 'a",=2', 'a;=3'].map((v, id) => JSON.stringify({ id: `${id}`, n: -1, v }));
  const view = async (place) => (await source.run('export', place)).stdout.split('\n').sort();
  await load(`${database}/f`, 'formulas.jsonl', rows.join('\n'), ...flags);
  const guarded = await expectReturn(`${database}/f`, view, 'csv');
  for (const cell of [`"'=1+1"`, `"''=a,b"`, '"a"",=2"', '"a;=3"'])
    expect(guarded).toContain(`,-1,${cell}\r`);
  expect(await expectReturn(`${database}/f`, view, 'csv', '--no-formula-guard')).toMatch(/,"?=1\+1/);
});

test.each(['m/any', 'k/hits', 'TablesDB/2024_times'])(
  'the export of %s names a key that import takes',
  async (place) => {
    const file = join(folder, 'keyed.jsonl');
    const { partitionKey } = JSON.parse((await source.run('export', place, '--to', file, '--json')).stdout);
    expect(partitionKey).toMatch(/^\//);
    expect(await source.run('import', place, file, '--partition-key', partitionKey)).toMatchObject({
      code: 0,
    });
  },
);

test('a copy takes each API whole, goes on past a container, and --verify finds each difference', async () => {
  await source.say(
    'mongo',
    'm',
    '{"createIndexes":"anyjsonl","indexes":[{"key":{"u":1},"name":"u","unique":true,"sparse":true}]}',
  );
  await source.say('cassandra', 'k', 'DELETE FROM any WHERE k = 1 AND n > 20');
  await source.say(
    'cassandra',
    'k',
    "UPDATE any USING TTL 5000 AND TIMESTAMP 9000000000000000 SET c0 = 'x' WHERE k = 0 AND n = 0",
  );
  await target.client.makeContainer('seeded', 'people');
  const copied = await copy('--json', '--state', join(folder, 'all.json'));
  expect(copied.stderr).toContain('"event":"bad-container","container":"seeded/people"');
  expect([copied.code, JSON.parse(copied.stdout)], copied.stderr).toMatchObject([
    1,
    { failed: 0, skipped: 1 },
  ]);
  expect(await cells('k/any', target)).toEqual(await cells('k/any'));
  const [cell] = await target.say(
    'cassandra',
    'k',
    'SELECT TTL(c0) AS ttl, WRITETIME(c0) AS at FROM any WHERE k = 0 AND n = 0',
  );
  expect(cell).toMatchObject({ at: 9e15, ttl: expect.closeTo(5000, -2) });
  expect(await target.say('mongo', 'm', '{"listIndexes":"anyjsonl"}')).toMatchObject([
    {},
    { name: 'u', unique: true },
  ]);
  await target.say(
    'mongo',
    'm',
    '{"update":"anyjsonl","updates":[{"q":{"_id":"a"},"u":{"n":2.0}},{"q":{"_id":"c"},"u":{},"upsert":true}]}',
  );
  await target.say('cassandra', 'k', "DELETE FROM hits WHERE page = 'a;b'");
  const verified = await copy('--verify');
  expect(verified.code).toBe(1);
  expect(verified.stdout.trim().split('\n').sort()).toEqual([
    expect.stringMatching(/^compared \d+ items of \d+ containers: 4 differences$/),
    'k/hits, item ["a;b"]: the target lacks it',
    'm/anyjsonl, item ["a"]: it differs in n',
    'm/anyjsonl, item ["c"]: only the target has it',
    expect.stringContaining('seeded/people: cannot compare it'),
  ]);
});

test('--follow carries expiry times and deletes, also under another partition key', async () => {
  const docs = '/dbs/live/colls/items/docs';
  await source.client.ask('POST', '/dbs', { body: { id: 'live' } });
  await source.client.ask('POST', '/dbs/live/colls', {
    body: { id: 'items', partitionKey: { paths: ['/pk'] }, defaultTtl: 1000 },
  });
  const put = (id, pk, city) =>
    source.client.ask('POST', docs, {
      body: { id, pk, city },
      headers: { ...keyHeader(pk), 'x-ms-documentdb-is-upsert': 'true' },
    });
  const old = (await put('old', 'a', 'Oslo')).json;
  for (const id of ['moves', 'goes']) await put(id, 'a', 'Oslo');
  await expect.poll(() => Date.now() / 1000 - old._ts, WAIT).toBeGreaterThan(4);
  const runs = [
    startCopy(
      'live',
      '--follow',
      '--partition-key',
      '/city',
      '--state',
      join(folder, 'live.json'),
      ...sides(),
    ),
  ];
  for (const name of ['m/any', 'k/any'])
    runs.push(startCopy(name, '--follow', '--state', join(folder, `${name[0]}.json`), ...sides()));
  for (const run of runs) await expect.poll(() => run.stdout + run.stderr, WAIT).toContain('caught up');
  const items = async () => (await target.client.ask('GET', docs)).json.Documents;
  const copied = (await items()).find(({ id }) => id === 'old');
  expect([copied._ts, copied.ttl]).toEqual([old._ts, undefined]);
  await put('moves', 'a', 'Rome');
  await source.client.ask('DELETE', `${docs}/goes`, { headers: keyHeader('a') });
  await source.say('mongo', 'm', '{"delete":"any","deletes":[{"q":{"_id":"a"},"limit":1}]}');
  for (const where of ['k = 2', 'k = 3 AND n = 3'])
    await source.say('cassandra', 'k', `DELETE FROM any WHERE ${where}`);
  await expect
    .poll(async () => (await items()).map(({ id, city }) => id + city).sort(), WAIT)
    .toEqual(['movesRome', 'oldOslo']);
  await expect.poll(() => target.say('mongo', 'm/any', '{"_id":"a"}'), WAIT).toEqual([]);
  await expect.poll(() => cells('k/any', target), WAIT).toEqual(await cells('k/any'));
  expect(await copy('live', '--verify')).toMatchObject({ code: 0 });
  await put('old', 'b', 'Oslo');
  await expect
    .poll(() => runs[0].stderr, WAIT)
    .toContain('another item has the same id under the new partition key');
  expect((await items()).find(({ id }) => id === 'old').pk).toBe('a');
});

test('a copied item expires with its source, and a later write renews it in full', async () => {
  const docs = '/dbs/aging/colls/items/docs';
  await source.client.ask('POST', '/dbs', { body: { id: 'aging' } });
  const container = { id: 'items', partitionKey: { paths: ['/pk'] }, defaultTtl: 1000 };
  await source.client.ask('POST', '/dbs/aging/colls', { body: container });
  const headers = { ...keyHeader('a'), 'x-ms-documentdb-is-upsert': 'true' };
  // These items were last written 900 seconds ago.
  const _ts = Math.floor(Date.now() / 1000) - 900;
  const rows = ['left', 'renewed'].map((id) => JSON.stringify({ id, pk: 'a', _ts }));
  const body = { database: 'aging', container: 'items', items: 'write', rows: [...rows, '{"id":"x"}'] };
  const written = await source.client.ask('POST', '/_statements/nosql', { body });
  expect(written.json.rows.map(({ statusCode }) => statusCode)).toEqual([201, 201, 400]);
  expect(await copy('aging')).toMatchObject({ code: 0 });
  expect(await copy('aging', '--verify')).toMatchObject({ code: 0 });
  const items = async () => (await target.client.ask('GET', docs)).json.Documents;
  const renewed = (await items()).find(({ id }) => id === 'renewed');
  expect([renewed._ts, renewed.ttl]).toEqual([_ts, undefined]);
  await target.client.ask('POST', docs, { body: renewed, headers });
  await target.client.ask('PUT', '/dbs/aging/colls/items', { body: { ...container, defaultTtl: 800 } });
  await expect.poll(async () => (await items()).map(({ id }) => id), WAIT).toEqual(['renewed']);
});

test('an item whose time to live counts from a property is copied as it is', async () => {
  const docs = '/dbs/dated/colls/items/docs';
  await source.client.ask('POST', '/dbs', { body: { id: 'dated' } });
  await source.client.ask('POST', '/dbs/dated/colls', {
    body: { id: 'items', partitionKey: { paths: ['/id'] }, defaultTtl: 1000, ttlPropertyPath: '/at' },
  });
  const at = Math.floor(Date.now() / 1000) - 400;
  const rows = [JSON.stringify({ id: 'a', at, _ts: at })];
  await source.client.ask('POST', '/_statements/nosql', {
    body: { database: 'dated', container: 'items', items: 'write', rows },
  });
  expect(await copy('dated')).toMatchObject({ code: 0 });
  expect(await copy('dated', '--verify')).toMatchObject({ code: 0 });
  const [copied] = (await target.client.ask('GET', docs)).json.Documents;
  expect([copied.at, copied.ttl, copied._ts > at]).toEqual([at, undefined, true]);
});

test('for a target that cannot keep _ts, the copy shortens ttl, and says so', async () => {
  const docs = '/dbs/hosted/colls/items/docs';
  await source.client.ask('POST', '/dbs', { body: { id: 'hosted' } });
  const container = { id: 'items', partitionKey: { paths: ['/id'] }, defaultTtl: 1000 };
  await source.client.ask('POST', '/dbs/hosted/colls', { body: container });
  const _ts = Math.floor(Date.now() / 1000) - 900;
  const rows = [JSON.stringify({ id: 'a', _ts })];
  await source.client.ask('POST', '/_statements/nosql', {
    body: { database: 'hosted', container: 'items', items: 'write', rows },
  });
  const gateway = createServer((incoming, outgoing) => {
    const { url, method, headers } = incoming;
    if (url.includes('_statements')) return outgoing.writeHead(400).end();
    const forward = (reply) => reply.pipe(outgoing.writeHead(reply.statusCode, reply.headers));
    incoming.pipe(request(new URL(url, target.endpoint), { method, headers }, forward));
  });
  await once(gateway.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => gateway.close().closeAllConnections());
  const to = connectionTo(`http://127.0.0.1:${gateway.address().port}`);
  const run = await orrery('copy', ['hosted', '--from', connectionTo(source.endpoint), '--to', to]);
  expect(run.stderr).toContain('which later writes keep');
  const [copied] = (await target.client.ask('GET', docs)).json.Documents;
  expect(Math.abs(copied._ts + copied.ttl - (_ts + 1000))).toBeLessThanOrEqual(5);
});

test('the stored forms of earlier releases find their API without flags', async () => {
  const stored = await save(
    'stored.jsonl',
    '{"id":"65a1b2c3d4e5f60718293a4b","_id":"65a1b2c3d4e5f60718293a4b","_id@bson":"oid"}',
  );
  expect(await target.run('import', 'old/documents', stored)).toMatchObject({
    code: 0,
    stderr: 'orrery: created old/documents for the MongoDB API\n',
  });
  expect(await target.say('mongo', 'old/documents', '{}')).toEqual([
    { _id: { $oid: '65a1b2c3d4e5f60718293a4b' } },
  ]);
});

test('--follow adds what a schema gains, and names what it does not carry', async () => {
  const cql = (statement, server = source) => server.say('cassandra', 'grow', statement);
  const mongo = (command, server = source) => server.say('mongo', 'grows', JSON.stringify(command));
  await source.ask('cassandra', 'grow', { items: 'create' });
  await cql('CREATE TYPE place (city text)');
  await cql('CREATE TABLE t (k int PRIMARY KEY, old int, at frozen<place>)');
  await cql('INSERT INTO t (k, old) VALUES (1, 1)');
  const settings = '{"options":{"collation":{"locale":"fr"}}}';
  const definition = { settings, partitionKey: 'k', throughput: { throughput: 1200 } };
  await source.ask('mongo', 'grows/c', { items: 'create', definition });
  const runs = ['grow', 'grows'].map((name) =>
    startCopy(name, '--follow', '--state', join(folder, `${name}.json`), ...sides()),
  );
  for (const run of runs) await expect.poll(() => run.stdout + run.stderr, WAIT).toContain('caught up');
  expect(await mongo({ customAction: 'GetCollection', collection: 'c' }, target)).toMatchObject([
    { provisionedThroughput: 1200, shardKeyDefinition: { k: 'Hash' } },
  ]);
  expect(runs.map(({ stderr }) => stderr).join()).not.toMatch(/target/);

  await mongo({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await mongo({ collMod: 'c', validator: { n: { $type: 'int' } } });
  for (const change of ['TYPE place ADD zip int', 'TABLE t ADD more int', 'TABLE t DROP old'])
    await cql(`ALTER ${change}`);
  await cql("UPDATE t SET more = 2, at = {city: 'Oslo', zip: 3} WHERE k = 1");
  await expect
    .poll(() => cql('SELECT * FROM t', target), WAIT)
    .toEqual([{ k: 1, old: 1, more: 2, at: { city: 'Oslo', zip: 3 } }]);
  await cql('TRUNCATE t');
  await expect.poll(() => runs[0].stderr, WAIT).toMatch(/grow\/t was (truncated|deleted)/);
  expect(runs[0].stderr).toContain('grow/t: only the target has the column old');
  expect(runs[0].stderr).not.toContain('Undefined column');
  await expect.poll(() => runs[1].stderr, WAIT).toContain('grows/c: the target differs in the options');
  expect(await mongo({ listIndexes: 'c' }, target)).toContainEqual(expect.objectContaining({ name: 'n' }));
});

/** Stands before the source as an account that takes only Entra tokens, and has partition merge on. */
async function startEntraAccount(isValid) {
  const server = createServer((incoming, outgoing) => {
    const { method, url, headers } = incoming;
    const refuse = (status, message) => outgoing.writeHead(status).end(JSON.stringify({ message }));
    const token = /^type=aad&ver=1.0&sig=(.*)/.exec(decodeURIComponent(headers.authorization))?.[1];
    if (token === undefined) return refuse(401, 'Local Authorization is disabled.');
    if (!isValid(token)) return refuse(401, 'The token has expired.');
    if ((Number(headers['x-ms-cosmos-sdk-supportedcapabilities']) & 1) === 0)
      return refuse(400, 'The client must support merges.');
    if (/offers|sprocs/.test(url)) return refuse(403, 'The roles cover only items.');
    const forward = (reply) => reply.pipe(outgoing.writeHead(reply.statusCode, reply.headers));
    incoming.pipe(request(new URL(url, source.endpoint), { method, headers }, forward));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

test('a copy reads an Entra-only account with merges on, and takes up a renewed token', async () => {
  const valid = new Set(['first']);
  const used = new Set();
  const endpoint = await startEntraAccount((token) => used.add(token) && valid.has(token));
  const docs = '/dbs/entra/colls/items/docs';
  await source.client.makeContainer('entra', 'items');
  await source.client.create(docs, 'a');
  const flags = (from) => [
    'entra',
    '--from',
    from,
    '--to',
    connectionTo(target.endpoint),
    '--state',
    join(folder, 'entra.json'),
  ];
  expect(await orrery('copy', flags(connectionTo(endpoint)))).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Local Authorization is disabled.'),
  });
  const file = await save('token', 'first\n');
  const run = startCopy(...flags(`AccountEndpoint=${endpoint};AccessTokenFile=${file}`), '--follow');
  await expect.poll(() => run.stdout + run.stderr, WAIT).toContain('caught up: copied 1 item');
  expect(run.stderr).toMatch(/does not tell the throughput.*scripts of .* are not copied/s);
  valid.add('second');
  await save('token', 'second');
  await expect.poll(() => used.has('second'), WAIT).toBe(true);
  valid.delete('first');
  await source.client.create(docs, 'b');
  await expect.poll(async () => (await target.client.read(docs, 'b')).status, WAIT).toBe(200);
  const verified = await orrery('copy', [
    ...flags(`AccountEndpoint=${endpoint};AccessToken=second`).slice(0, -2),
    '--verify',
  ]);
  expect(verified).toMatchObject({ code: 0, stdout: 'compared 2 items of 1 container: 0 differences\n' });
});
