import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { bsonOf, largestDocument, noise } from '../kit/large-documents.ts';
import { connectionTo, orrery } from './kit/copy-accounts.ts';
import { ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

vi.setConfig({ testTimeout: 240_000 });
const folder = await mkdtemp(join(tmpdir(), 'orrery-large-'));
const server = new ServerProcess(['--ephemeral', '--port=0', '--regions=One', '--workers=2', '--json']);
const { endpoint } = JSON.parse(await server.firstLine());

afterAll(async () => {
  await server.stop();
  await rm(folder, { recursive: true });
});

async function load(exitCode, place, name, content, ...flags) {
  await writeFile(join(folder, name), content);
  const { code, stdout, stderr } = await orrery('import', [
    place,
    join(folder, name),
    ...flags,
    '--endpoint',
    endpoint,
  ]);
  expect(code, stderr.slice(0, 1000)).toBe(exitCode);
  return stdout + stderr;
}

async function exported(place, name = 'out.jsonl') {
  const { code, stderr } = await orrery('export', [
    place,
    '--to',
    join(folder, name),
    '--endpoint',
    endpoint,
  ]);
  expect(code, stderr).toBe(0);
  return (await readFile(join(folder, name), 'utf8')).trimEnd();
}

// A diff of such texts would take minutes, so the tests compare them with `===`.
test.each(['binary', 'escapes', 'numbers'])('a document of 16 MiB comes back unchanged: %s', async (kind) => {
  const { bson, text } = largestDocument(kind);
  expect(bson.length).toBe(2 ** 24);
  await load(0, `m/${kind}`, 'in.bson', bson);
  expect((await exported(`m/${kind}`)) === text).toBe(true);
  expect(await load(0, `m/${kind}`, 'in.jsonl', text)).toContain('1 of them replaced');
});

test('a document with a long text of many lines comes back through CSV', async () => {
  const text = JSON.stringify({ _id: 1, text: 'a "quoted" line\n'.repeat(400_000) });
  await load(0, 'm/lines', 'in.json', text.replace('{', '{\n'), '--api=mongo');
  await load(0, 'm/again', 'in.csv', await exported('m/lines', 'out.csv'));
  expect((await exported('m/again')) === text).toBe(true);
});

test('a field with the name of a type stays a field', async () => {
  await load(0, 'm/names', 'in.bson', bsonOf('{"_id":1,"at":{"\\u0024date":"soon"}}'));
  await load(0, 'm/renamed', 'in.jsonl', await exported('m/names'));
  expect(JSON.parse(await exported('m/renamed'))).toEqual({ _id: 1, at: { $date: 'soon' } });
});

test.each([
  ['blob', () => `0x${noise(2 ** 24 - 100).toString('hex')}`],
  ['list<text>', () => ['a "quoted" line\n'.repeat(1e6)]],
])('a Cassandra row of 16 MB comes back through JSON and CSV: %s', async (type, value) => {
  const [place, text] = [
    `k/${type.slice(0, 4)}`,
    `{"id": 9007199254740993, "v": ${JSON.stringify(value())}}`,
  ];
  const flags = ['--api=cassandra', `--schema=id bigint PRIMARY KEY, v ${type}`];
  await load(0, place, 'in.jsonl', text, ...flags);
  await load(0, `${place}2`, 'in.csv', await exported(place, 'out.csv'), ...flags);
  expect((await exported(`${place}2`)) === text).toBe(true);
});

test('a copy carries them to another account', async () => {
  const other = new ServerProcess(['--ephemeral', '--port=0', '--regions=One', '--json']);
  onTestFinished(async () => void (await other.stop()));
  const sides = [
    '--from',
    connectionTo(endpoint),
    '--to',
    connectionTo(JSON.parse(await other.firstLine()).endpoint),
  ];
  for (const place of ['m/binary', 'k/blob'])
    for (const flag of [`--state=${join(folder, place.slice(2))}`, '--verify']) {
      const { code, stderr } = await orrery('copy', [place, ...sides, flag]);
      expect(code, stderr.slice(0, 1000)).toBe(0);
    }
});

test('a larger document fails alone', async () => {
  const lines = [2 ** 24, 2 ** 25, 1].map((length, _id) => JSON.stringify({ _id, text: 'x'.repeat(length) }));
  const output = await load(1, 'm/larger', 'in.jsonl', lines.join('\n'), '--api=mongo');
  expect(output).toMatch(/imported 1 item; 2 rows failed.*line 2: it is larger than 16 MB/s);
});

test('only the compressed write of one row may exceed 4 MiB', async () => {
  const client = new SqlClient(endpoint);
  onTestFinished(() => client.close());
  const statusOf = async (body, path = '_statements/mongo', headers = { 'content-encoding': 'gzip' }) =>
    (await client.ask('POST', `/${path}`, { headers, body: Buffer.from(body) })).status;
  const write = (rows) => JSON.stringify({ database: 'm', container: 'names', items: 'write', rows });
  const text = `{}${' '.repeat(5 << 20)}`;
  expect(await statusOf(gzipSync(write([text])))).toBe(200);
  expect(await statusOf(write([text]), undefined, {})).toBe(413);
  expect(await statusOf(text, 'dbs')).toBe(413);
  expect(await statusOf(text)).toBe(400);
  for (const body of [write([text, '{}']), JSON.stringify({ text }), write(['[],'.repeat(9 << 20)])])
    expect(await statusOf(gzipSync(body))).toBe(413);
  expect(await statusOf(Buffer.concat(Array(60).fill(gzipSync(text))))).toBe(413);
});
