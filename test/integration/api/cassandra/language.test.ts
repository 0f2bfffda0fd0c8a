/** What a script of statements cannot show: bound values, error codes, limits and `--strict`. */
import { afterAll, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  queryFrame,
  signIn,
  sized,
} from '../../../kit/cql-client.ts';

const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
const run = (text) => regions.until(cqlRows(endpoint('A'), text));
const connection = await regions.until(signIn(endpoint('A')));
const send = (data) => regions.until(connection.request(data));
await run(CREATE_KEYSPACE);
await run(
  'CREATE TABLE a (k int PRIMARY KEY, y int, l list<int>, m map<int, int>, v vector<float, 2>, w vector<text, 2>)',
);
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

describe('an unset value', () => {
  const UNSET = Buffer.from('fffffffe', 'hex');
  const withUnset = (text) => send(frame(7, sized(4, text), Buffer.of(0, 6, 1, 0, 1), UNSET));

  test.each([
    'DELETE l[?] FROM ks.a WHERE k = 3',
    'UPDATE ks.a SET l[0] = ? WHERE k = 3',
    'UPDATE ks.a SET l = l - ? WHERE k = 3',
    'UPDATE ks.a SET y = 2 WHERE k = 3 IF y IN (?, 5)',
    'UPDATE ks.a SET y = 2 WHERE k = 3 IF l CONTAINS ?',
    'SELECT m[?..1] FROM ks.a LIMIT 1',
  ])('has no effect in %s', async (text) => {
    await run('INSERT INTO a (k, y, l) VALUES (3, 1, [1, 2])');
    expect(errorCodeOf(await withUnset(text))).toBeUndefined();
    expect(await run('SELECT y, l FROM a WHERE k = 3')).toEqual([[1, [1, 2]]]);
  });

  test('is refused in a filter, even if no row is tested', async () => {
    const response = await withUnset('SELECT y FROM ks.a WHERE k = 99 AND m[?] = 1 ALLOW FILTERING');
    expect(response.toString()).toContain('Unsupported unset map key for column m');
  });

  test.each(['DELETE m[?] FROM ks.a WHERE k = 3', 'SELECT y FROM ks.a WHERE k IN (?, 1)'])(
    'is refused in %s',
    async (text) => {
      expect((await withUnset(text)).toString()).toContain('Invalid unset value');
    },
  );
});

test.each([
  ["fromJson('true')", 'fromjson', ['text']],
  ["from_json('{')", 'from_json', ['text']],
  ['1 % 0', '%', ['int', 'int']],
])('%s is a function failure that names the function', async (term, name, types) => {
  const response = await send(queryFrame(`INSERT INTO ks.a (k, y) VALUES (2, ${term})`));
  const details = [
    sized(2, 'system'),
    sized(2, name),
    Buffer.of(0, types.length),
    ...types.map((type) => sized(2, type)),
  ];
  expect(errorCodeOf(response)).toBe(0x1400);
  expect(response.subarray(15 + response.readUInt16BE(13))).toEqual(Buffer.concat(details));
});

test('a vector travels as a custom type, with lengths only before elements of varying size', async () => {
  const values = [Buffer.from('3f800000c0000000', 'hex'), Buffer.from('\x02hi\x00')];
  await send(queryFrame('INSERT INTO ks.a (k, v, w) VALUES (7, ?, ?)', values));
  expect(await run('SELECT v, w FROM a WHERE k = 7')).toEqual([
    [
      [1, -2],
      ['hi', ''],
    ],
  ]);
  const response = await send(queryFrame('SELECT v, w FROM ks.a WHERE k = 7'));
  expect(response.toString()).toContain('.VectorType(org.apache.cassandra.db.marshal.FloatType, 2)');
  expect(response.subarray(-20)).toEqual(Buffer.concat(values.map((value) => sized(4, value))));
  for (const size of [4, 12])
    expect(
      errorCodeOf(await send(queryFrame('INSERT INTO ks.a (k, v) VALUES (7, ?)', [Buffer.alloc(size)]))),
    ).toBe(0x2200);
});

test('result columns are named after their expressions', async () => {
  const text = 'SELECT -(k + 1) * 2, m[1..], cast(y as int), to_json(y) FROM a WHERE k = 3';
  await run('INSERT INTO a (k) VALUES (3)');
  const { rows } = await regions.until(endpoint('A').runStatement({ database: 'ks', container: '', text }));
  expect(Object.keys(rows[0])).toEqual(['-(k + 1) * 2', 'm[1..]', 'y', 'system.to_json(y)']);
});

test('an oversized key is refused in the words of CQL', async () => {
  await run('CREATE TABLE big (p text, c blob, v blob, PRIMARY KEY (p, c))');
  const blob = (size) => `0x${'ab'.repeat(size)}`;
  const insert = (p, c, v = 0) =>
    run(`INSERT INTO big (p, c, v) VALUES ('${'p'.repeat(p)}', ${blob(c)}, ${blob(v)})`);
  await insert(2048, 1021);
  await expect(insert(1, 1022)).rejects.toThrow(
    'clustering key (c) is 1024 bytes as stored, and the maximum is 1023',
  );
  await expect(insert(2049, 1)).rejects.toThrow(
    'partition key (p) is 2049 bytes as stored, and the maximum is 2048',
  );
  expect(await run(`SELECT v FROM big WHERE p = 'p' AND c = ${blob(1100)}`)).toEqual([]);
});

test('the cost of an expression is bounded', async () => {
  await expect(run(`SELECT ${'1 + '.repeat(5000)}1 FROM a`)).rejects.toThrow('nesting is limited');
  await expect(run(`SELECT ${'- '.repeat(5000)}k FROM a`)).rejects.toThrow('nesting is limited');
  const pairs = `${'('.repeat(50)}1${', 1)'.repeat(50)}`;
  expect(await run(`SELECT count(*) * 0, mask_null(${pairs}) FROM a`)).toEqual([[0, null]]);
  const doubled = (depth) => (depth === 0 ? 's' : `(${doubled(depth - 1)} + ${doubled(depth - 1)})`);
  await run('CREATE TABLE texts (k int PRIMARY KEY, s text)');
  await run(`INSERT INTO texts (k, s) VALUES (1, '${'x'.repeat(1 << 20)}')`);
  await expect(run(`SELECT ${doubled(10)} FROM texts`)).rejects.toThrow('limited to 64 MiB');
  const huge = '9'.repeat(6000);
  await expect(run(`SELECT count(*), ${huge} * ${huge} FROM a`)).rejects.toThrow('limited to 10000 digits');
});

test('--strict refuses what Azure lacks', async () => {
  const strict = await openApiDeployment('cassandra', { regions: ['A'], settings: { strict: true } });
  const runStrictly = (text) => strict.regions.until(cqlRows(strict.endpoint('A'), text));
  const batch = (type, k) =>
    `BEGIN ${type} BATCH INSERT INTO t (k) VALUES (1); INSERT INTO t (k) VALUES (${k}) APPLY BATCH`;
  for (const text of [
    CREATE_KEYSPACE,
    'CREATE TABLE t (k int PRIMARY KEY, n int, m map<int, int>)',
    'UPDATE t SET m = m + {1: 1}, m[2] = -2 WHERE k = 1 IF m[1] = null',
    'SELECT toDate(now()), intAsBlob(n), cast(n as text), ttl(n) FROM t WHERE k IN (1, 2)',
    batch('UNLOGGED', 2),
    batch('', 1),
  ])
    await runStrictly(text);
  for (const text of [
    'SELECT n + 1 FROM t',
    'INSERT INTO t (k) VALUES (1 + 1)',
    'SELECT m[1] FROM t',
    'SELECT to_date(now()) FROM t',
    'SELECT writetime(m) FROM t',
    'SELECT DISTINCT k FROM t',
    'SELECT k FROM t WHERE n IN (1, 2) ALLOW FILTERING',
    "CREATE INDEX ON t (n) USING 'sai'",
    'ALTER TABLE t ADD v vector<float, 2>',
    'ALTER TABLE t ADD IF NOT EXISTS v int',
    batch('', 2),
  ])
    await expect(runStrictly(text), text).rejects.toThrow('--strict refuses it');
  await strict.regions.close();
});
