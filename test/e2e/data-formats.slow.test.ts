import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../kit/ports.mjs';
import { orrery } from './kit/copy-accounts.ts';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const FILES = join(import.meta.dirname, '../fixtures/files');
const folder = await mkdtemp(join(tmpdir(), 'orrery-formats-'));
let server: ServerProcess;
let client: SqlClient;
let endpoint: string;

async function save(name, content) {
  await mkdir(dirname(join(folder, name)), { recursive: true });
  await writeFile(join(folder, name), content);
  return join(folder, name);
}

beforeAll(async () => {
  const seed = join(folder, 'seed');
  await cp(join(FILES, 'dump/store'), join(seed, 'seeded'), { recursive: true });
  await save('seed/sky/~$orders.xlsx', 'a lock');
  await cp(join(FILES, 'tinkerpop.graphml'), join(seed, 'sky/bodies.graphml'));
  for (const to of ['series.gz', 'unpacked/any']) await cp(join(FILES, 'series.archive.gz'), join(seed, to));
  const containers = [{ id: 'people', items: join(FILES, 'store.archive') }];
  await save('seed/seed.json', JSON.stringify({ databases: [{ id: 'listed', containers }] }));
  server = new ServerProcess(['--ephemeral', '--port=0', '--regions=One', '--json', '--seed', seed]);
  ({ endpoint } = JSON.parse(await server.firstLine()));
  client = new SqlClient(endpoint);
});

afterAll(async () => {
  client?.close();
  await server?.stop();
  await rm(folder, { recursive: true });
});

async function load(exitCode, ...words) {
  const { code, stdout, stderr } = await orrery('import', [...words, '--endpoint', endpoint]);
  expect(code, stderr).toBe(exitCode);
  return { out: stdout, err: stderr };
}

async function say(api, place, text) {
  const [database, container] = place.split('/');
  const body = { database, container, text, typed: api === 'mongo' };
  const { json } = await client.ask('POST', `/_statements/${api}`, { body });
  return json.rows?.sort() ?? expect.fail(json.message);
}

const exists = async (link) => (await client.ask('GET', `/dbs/${link}`)).status === 200;

test("a dump gives the documents of mongoexport's file, and its indexes, options and views", async () => {
  await load(0, 'exported/orders', join(FILES, 'mongoexport.jsonl'));
  const documents = await say('mongo', 'exported/orders', '{}');
  expect(documents).toHaveLength(2);
  for (const place of [[], [], ['renamed']]) await load(0, ...place, join(FILES, 'dump'));
  await load(0, 'sky/one', join(FILES, 'dump/store/orders.bson'));
  expect(await say('mongo', 'sky/one', '{}')).toEqual(documents);
  for (const database of ['store', 'renamed', 'seeded']) {
    expect(await say('mongo', `${database}/orders`, '{}')).toEqual(documents);
    expect(await say('mongo', database, '{"listIndexes":"orders"}')).toHaveLength(4);
    expect(await say('mongo', `${database}/names`, '{"_id":2}')).toEqual(['{"_id":2,"name":"Bo"}']);
    expect(String(await say('mongo', database, '{"collStats":"log/old"}'))).toContain('"capped":true');
  }
  expect(await exists('admin')).toBe(false);
});

test('an archive gives its collections, indexes and views, also compressed or in part', async () => {
  const archive = join(FILES, 'store.archive');
  await load(0, 'packed', await save('any.gz', gzipSync(await readFile(archive))));
  expect(await say('mongo', 'packed/names', '{"_id":2}')).toEqual(['{"_id":2,"n":{"$numberLong":"5"}}']);
  expect(await say('mongo', 'packed', '{"listIndexes":"orders"}')).toHaveLength(2);
  await load(0, 'part/people', archive);
  expect(await say('mongo', 'part/people', '{}')).toEqual(['{"_id":"ada"}']);
  expect(await exists('part/colls/orders')).toBe(false);
});

test('a seed takes an archive as its file, in its folders, or as the items of a container', async () => {
  for (const database of ['weather', 'unpacked'])
    expect(await say('mongo', `${database}/shared`, '{}')).toHaveLength(3);
  expect(await say('mongo', 'listed/people', '{}')).toEqual(['{"_id":"ada"}']);
  const other = new ServerProcess([
    '--ephemeral',
    '--port=0',
    '--regions=One',
    '--json',
    '--seed',
    join(FILES, 'store.archive'),
  ]);
  const flags = ['store/people', '--endpoint', JSON.parse(await other.firstLine()).endpoint];
  expect((await orrery('export', flags).finally(() => other.stop())).stdout).toBe('{"_id":"ada"}\n');
});

test('a dumped time series gives its measurements, options and indexes, also a second time', async () => {
  const exported = async (place) =>
    (await orrery('export', [place, '--endpoint', endpoint])).stdout.split('\n').sort();
  await load(0, 'found/readings', join(FILES, 'series-found.bson.gz'));
  await load(0, 'series', join(FILES, 'series'));
  const { out } = await load(
    0,
    'series/readings',
    join(FILES, 'series/weather/system.buckets.readings.bson.gz'),
  );
  expect(out).toContain('902 of them replaced');
  for (const database of ['series', 'weather']) {
    expect(await exported(`${database}/readings`)).toEqual(await exported('found/readings'));
    expect(String(await say('mongo', database, '{"listIndexes":"readings"}'))).toMatch(/int_1.*tag_1_at_1/);
  }
  const later = await save('later.json', '{"_id":"a","at":{"$date":5}}');
  expect((await load(1, 'weather/shared', later)).err).toContain('duplicate key');
});

test('the input can be a pipe', async () => {
  const piped = (input, ...place) =>
    spawnSync(process.execPath, ['dist/cli/launch.cjs', 'import', ...place, '-', '--endpoint', endpoint], {
      input,
      encoding: 'utf8',
    });
  expect(piped(gzipSync(await readFile(join(FILES, 'store.archive'))), 'piped').status).toBe(0);
  expect(await say('mongo', 'piped/people', '{}')).toEqual(['{"_id":"ada"}']);
  expect(piped('id,n\na,1\n', 'sky/piped').stdout).toBe('imported 1 item\n');
  expect(piped('id,n\na,1\n').stderr).toContain('name DATABASE/CONTAINER');
});

const latin1 = (text) => Buffer.from(text, 'latin1');

test('text in an unknown encoding is refused before anything is created, and imports with --encoding', async () => {
  const rows = Array.from({ length: 20_000 }, (_, at) => `${at},plain\n`).join('');
  const late = latin1(`id,name\n${rows}last,5 \x80\n`);
  await save('cities/a.csv', '~id,~label,name\n1,city,Oslo\n');
  await save('cities/b.csv', latin1('~id,~label,name\n2,city,K\xf6ln\n'));
  const advice =
    'the text is not valid UTF-8; save as UTF-8, or name the encoding, as in --encoding windows-1252';
  for (const [path, place] of [
    [await save('late.csv', late), 'late.csv, line 20002'],
    [await save('late.csv.gz', gzipSync(late)), 'late.csv.gz, line 20002'],
    [join(folder, 'cities'), 'b.csv, line 2'],
  ])
    expect((await load(1, 'coded/c', path)).err).toContain(`${place}: ${advice}`);
  const words = ['dist/cli/launch.cjs', 'import', 'coded/c', '-', '--endpoint', endpoint];
  expect(String(spawnSync(process.execPath, words, { input: late }).stderr)).toContain(
    `line 20002: ${advice}`,
  );
  expect(await exists('coded')).toBe(false);

  await load(0, 'coded/cities', join(folder, 'cities'), '--encoding', 'windows-1252');
  expect(String(await say('gremlin', 'coded/cities', "g.V('2').values('name')"))).toContain('Köln');
  const input = latin1('id,name\n1,5 \x80\n');
  expect(spawnSync(process.execPath, [...words, '--encoding=windows-1252'], { input }).status).toBe(0);
  expect((await client.ask('GET', '/dbs/coded/colls/c/docs')).json.Documents).toMatchObject([
    { name: '5 €' },
  ]);
});

test('a seed or an init script that is not UTF-8 is refused before anything is created', async () => {
  await save('coded-seed/unseeded/a.csv', 'id\n1\n');
  await save('coded-seed/unseeded/b.jsonl', latin1('{"id":"1"}\n{"id":"Zo\xeb"}\n'));
  const manifest = await save('coded.json', latin1('{"databases":[{"id":"unseeded"},\n{"id":"Zo\xeb"}]}'));
  const script = await save('init/a.csh', latin1('mkdb unseeded\nmkdb Zo\xeb\n'));
  const flags = ['--regions=One', '--data', join(folder, 'coded-data')];
  const ports = [
    `--port=${await freePort(10)}`,
    `--health-port=${await freePort()}`,
    '--enable-explorer=false',
  ];
  const starts = {
    'b.jsonl': () => new ServerProcess(['--port=0', ...flags, '--seed', join(folder, 'coded-seed')]),
    'coded.json': () => new ServerProcess(['--port=0', ...flags, '--seed', manifest]),
    'a.csh': () =>
      new ServerProcess(
        [...ports, '--init-path', dirname(script)],
        { ENABLE_INIT_DATA: 'true', TMPDIR: folder, ORRERY_APIS: 'sql' },
        LAUNCH,
        'emulator',
      ),
  };
  for (const [name, start] of Object.entries(starts)) {
    const refused = start();
    onTestFinished(async () => void (await refused.stop('SIGKILL')));
    await expect
      .poll(() => refused.stderr, { timeout: 30_000 })
      .toContain(`${name}, line 2: the text is not valid UTF-8; save as UTF-8`);
    expect((await refused.exited).code).toBe(1);
    expect(refused.stderr).not.toContain('--encoding');
  }
  const { server: again, ready } = await ServerProcess.start(...flags);
  const reader = new SqlClient(ready.endpoint);
  onTestFinished(async () => {
    reader.close();
    await again.stop();
  });
  expect((await reader.ask('GET', '/dbs')).json.Databases).toEqual([]);
});

test('an import goes on after a dropped connection', async () => {
  let writes = 0;
  const proxy = createServer((incoming, outgoing) => {
    const { url, method, headers } = incoming;
    if (url.endsWith('/docs') && ++writes === 1) return incoming.socket.destroy();
    const forward = (reply) => reply.pipe(outgoing.writeHead(reply.statusCode, reply.headers));
    incoming.pipe(request(new URL(url, endpoint), { method, headers }, forward));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const words = ['sky/dropped', await save('one.json', '{"id":"a"}')];
  const { stdout } = await orrery('import', [
    ...words,
    `--endpoint=http://127.0.0.1:${proxy.address().port}`,
  ]);
  proxy.close();
  expect([stdout, writes]).toEqual(['imported 1 item\n', 2]);
});

test('an object that wraps over 16 MB of items gives them all', async () => {
  const items = Array.from({ length: 20 }, (_, id) => ({ id, text: 'x'.repeat(1e6) }));
  expect((await load(0, 'sky/wrapped', await save('wrapped.json', JSON.stringify({ items })))).out).toBe(
    'imported 20 items\n',
  );
});

const OID = '65a1b2c3d4e5f60718293a4b';
test.each([
  ['id.json', `{"_id":{"$oid":"${OID}"},"id":"1","pk":"a"}`, '/id'],
  ['id.csv', `_id,ID,pk\n${OID},1,a`, '/id'],
  ['key.json', `{"_id":{"$oid":"${OID}"},"pk":"a"}`, '/pk'],
  ['key.csv', `_id,pk\n${OID},a`, '/pk'],
])("MongoDB's text with an id or a partition key goes to NoSQL: %s", async (name, text, key) => {
  await load(0, `moved/${name}`, await save(name, text), ...(key === '/id' ? [] : ['--partition-key', key]));
  const { json, headers } = await client.ask('GET', `/dbs/moved/colls/${name}`);
  expect([headers['x-orrery-api'], json.partitionKey.paths]).toEqual([undefined, [key]]);
});

test('graphs can be traversed, and no edge replaces a vertex', async () => {
  await load(0, 'g/son', join(FILES, 'tinkerpop-v3.graphson'));
  const edges = await save('neptune/edges.csv', '~id,~from,~to,~label\n1,2,1,orbits\n');
  await save('neptune/nodes/a.csv', '~id,name\n1,Sun\n2,Earth\n');
  await load(0, 'sky/neptune', dirname(edges));
  expect((await load(1, 'sky/neptune', edges)).err).toContain("cannot share the id '1'");
  for (const place of ['g/son', 'sky/neptune', 'sky/bodies'])
    expect(await say('gremlin', place, "g.V('2').out('orbits').values('name')")).toEqual(['Sun']);
  expect(JSON.stringify((await client.ask('GET', '/dbs/sky/colls')).json)).not.toContain('~$');
});

test('a refused file and a dry run create nothing', async () => {
  const table = ['--api', 'cassandra', '--schema', 'id int PRIMARY KEY, b text, a date'];
  const xml = await save('a.xml', '<items>\n<item id="1"/>\n</items>');
  for (const flags of [[], table]) expect((await load(1, 'none/c', xml, ...flags)).err).toContain('is XML');
  await load(1, 'none/c', await save('a.json', '[1,2]'));
  await cp(join(FILES, 'dump/store'), join(folder, 'cut'), { recursive: true });
  await load(1, 'none', dirname(await save('cut/z.bson', '\x20\0\0\0\x10_id\0')));
  const csv = await save('a.csv', 'id,n\na,1\nc,null\nb\na,2\n');
  const { out, err } = await load(1, 'none/c', csv, '--dry-run', '--partition-key', '/pk');
  expect(out).toMatch(/CSV.*n +2 +number \(1\), null \(1\).*{"id":"a","n":1}.*2 items; 2 rows failed/s);
  expect(err).toMatch(/would create.*lack the partition key.*line 4.*line 5: it has the id/s);
  const rows = await load(
    0,
    'none/c',
    await save('t.csv', '1,2024-03-05,x\n'),
    ...table,
    '--dry-run',
    '--json',
  );
  const large = await save('large.jsonl', JSON.stringify({ id: 'a', text: 'x'.repeat(3 << 20) }));
  expect((await load(1, 'none/c', large, '--dry-run')).err).toContain('larger than 2 MB');
  expect(JSON.parse(rows.out).columns[1]).toEqual({ name: 'a', types: { date: 1 } });
  expect((await load(0, 'none', join(FILES, 'dump'), '--dry-run')).out).toContain('objectId (1)');
  expect(await exists('none')).toBe(false);
});
