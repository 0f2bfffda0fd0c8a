import { type Client, types } from 'cassandra-driver';
import { beforeAll, describe, expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.shared('--regions', 'West US');
const connect = cassandraClients();
let client: Client;

beforeAll(async () => {
  await connect(server.apis.cassandra).execute(CREATE_KEYSPACE);
  client = connect(server.apis.cassandra, { keyspace: 'ks' });
  await client.execute('CREATE TABLE users (id int PRIMARY KEY, name text, age int)');
});

async function rowsOf(text, values = [], fetchSize = 5000) {
  const rows = [];
  for await (const row of await client.execute(text, values, { fetchSize })) rows.push(row.values());
  return rows;
}

test('a full page has a paging state, unless it reaches the limit', async () => {
  await client.execute('CREATE TABLE paged (k int PRIMARY KEY, v int)');
  await client.execute('UPDATE paged SET v = 1 WHERE k IN (1, 2, 3, 4)');
  const pageSizes = async (text, pageState?) => {
    const page = await client.execute(text, [], { fetchSize: 2, pageState });
    return [page.rows.length, ...(page.pageState ? await pageSizes(text, page.pageState) : [])];
  };
  expect(await pageSizes('SELECT k FROM paged')).toEqual([2, 2, 0]);
  expect(await pageSizes('SELECT count(*) FROM paged GROUP BY k')).toEqual([2, 2, 0]);
  expect(await pageSizes('SELECT k FROM paged WHERE k IN (1, 2)')).toEqual([2, 0]);
  expect(await pageSizes('SELECT k FROM paged LIMIT 4')).toEqual([2, 2]);
});

test('vectors are bound, searched and read', async () => {
  await client.execute('CREATE TABLE near (k int PRIMARY KEY, v vector<float, 2>)');
  await client.execute("CREATE INDEX ON near (v) USING 'sai'");
  for (const k of [1, 2, 3])
    await client.execute('INSERT INTO near (k, v) VALUES (?, ?)', [k, Float32Array.of(k, 1)]);
  const rows = await rowsOf('SELECT k, v FROM near ORDER BY v ANN OF ? LIMIT 2', [Float32Array.of(9, 1)]);
  expect(rows.map(([k, v]) => [k, ...v])).toEqual([
    [3, 3, 1],
    [2, 2, 1],
  ]);
  await expect(rowsOf('SELECT k / (k - ?) FROM near', [2])).rejects.toMatchObject({
    code: 0x1400,
    functionName: '/',
  });
});

test('every type makes the round trip, in binary and through JSON', async () => {
  const samples = {
    ascii: 'a',
    text: 'ü😀',
    blob: Buffer.of(0, 255),
    boolean: false,
    tinyint: -128,
    smallint: -300,
    int: -70_000,
    bigint: types.Long.MIN_VALUE,
    varint: types.Integer.fromString('-123456789012345678901234567890'),
    decimal: types.BigDecimal.fromString('-0.0150'),
    float: 1.5,
    double: 1e-300,
    timestamp: new Date(-1),
    date: new types.LocalDate(2024, 2, 29),
    time: types.LocalTime.fromString('23:59:59.999999999'),
    duration: types.Duration.fromString('-1y2d3h4ns'),
    uuid: types.Uuid.random(),
    timeuuid: types.TimeUuid.now(),
    inet: types.InetAddress.fromString('fe80::1'),
    'list<int>': [2, 1, 2],
    'set<text>': ['a', 'b'],
    'map<text, frozen<list<int>>>': { a: [1] },
    'tuple<int, text>': new types.Tuple(1, null),
    'frozen<point>': { x: 1, y: null },
  };
  const names = Object.keys(samples).map((_, index) => `c${index}`);
  await client.execute('CREATE TYPE point (x int, y int)');
  await client.execute(
    `CREATE TABLE every (k int PRIMARY KEY, ${Object.keys(samples).map((type, index) => `c${index} ${type}`)})`,
  );
  await client.execute(
    `INSERT INTO every (k, ${names}) VALUES (1, ${names.map(() => '?')})`,
    Object.values(samples),
  );
  const [[json]] = await rowsOf('SELECT JSON * FROM every');
  await client.execute('INSERT INTO every JSON ?', [json.replace('"k": 1', '"k": 2')]);
  expect(JSON.stringify(await rowsOf(`SELECT ${names} FROM every`))).toBe(
    JSON.stringify([Object.values(samples), Object.values(samples)]),
  );
});

test('batches, named and unset values, conditions and charges', async () => {
  const query = 'INSERT INTO users (id, name, age) VALUES (:id, :name, :age)';
  await client.batch([1, 2].map((id) => ({ query, params: { id, name: 'first', age: 30 } })));
  const { info } = await client.execute(query, [1, types.unset, null]);
  expect(info.customPayload.RequestCharge.readDoubleBE()).toBeGreaterThan(0);
  expect(await rowsOf('SELECT name, age FROM users WHERE id IN ?', [[1, 2]])).toEqual([
    ['first', null],
    ['first', 30],
  ]);
  const claims = await Promise.all(
    [1, 2, 3, 4].map((age) => client.execute(`${query} IF NOT EXISTS`, [3, '', age])),
  );
  expect(claims.filter((claim) => claim.wasApplied())).toHaveLength(1);
});

test('errors have the codes of the protocol', async () => {
  const codeOf = (text, values = []) =>
    client.execute(text, values, { prepare: false }).catch(({ code }) => code);
  expect(await codeOf('SELEC')).toBe(0x2000);
  expect(await codeOf('SELECT * FROM users WHERE id = ?', [1])).toBe(0x2200);
  expect(await codeOf(CREATE_KEYSPACE)).toBe(0x2400);
  await expect(connect({ ...server.apis.cassandra, password: 'no' }).connect()).rejects.toThrow('incorrect');
});

test('a version 3 client over TLS follows schema changes', async () => {
  const other = connect(server.apis.cassandra, {
    protocolOptions: { maxVersion: 3 },
    sslOptions: { rejectUnauthorized: false },
    refreshSchemaDelay: 10,
  });
  const selected = async () => (await other.execute('SELECT * FROM ks.users WHERE id = ?', [1])).columns;
  const known = async () => (await other.metadata.getTable('ks', 'users')).columns;
  expect(await selected()).toHaveLength(3);
  expect(await known()).toHaveLength(3);
  await client.execute('ALTER TABLE users ADD city text');
  await expect.poll(known, { timeout: 20_000 }).toHaveLength(4);
  expect(await selected()).toHaveLength(4);
});

test('the SQL API reads live rows and cannot write', async () => {
  await client.execute('CREATE TABLE shared (id text, n int, tags set<text>, PRIMARY KEY (id, n))');
  await client.execute("UPDATE shared SET tags = {'t'} WHERE id = 'a' AND n IN (1, 2, 3)");
  await client.execute("DELETE FROM shared WHERE id = 'a' AND n > 1");
  const { items } = server.pinned(SDKS[0].sdk)[0].database('ks').container('shared');
  const { resources } = await items.query('SELECT c.id_1, c.n, c.tags FROM c WHERE c.n > 0').fetchAll();
  expect(resources).toEqual([{ id_1: 'a', n: 1, tags: ['t'] }]);
  await expect(items.upsert({ id: 'x', _pk: 'a' })).rejects.toThrow('Cassandra table');
  await expect(items.batch([{ operationType: 'Delete', id: 'partition' }], 'a')).rejects.toThrow(
    'Cassandra table',
  );
});

describe('a table of several physical partitions', () => {
  beforeAll(async () => {
    await client.execute(`CREATE TABLE wide (k int, a int, b int, s int STATIC, v int, PRIMARY KEY (k, a, b))
      WITH CLUSTERING ORDER BY (a DESC, b ASC) AND cosmosdb_provisioned_throughput = 20000`);
    await client.execute('CREATE INDEX ON wide (v)');
    for (const b of [-1, 0, 1])
      await client.execute('UPDATE wide SET v = ? WHERE k IN (1, 2, 3, 4) AND a IN (-1, 0, 1) AND b = ?', [
        b,
        b,
      ]);
    await client.execute('UPDATE wide SET s = 1 WHERE k IN (1, 5, 6)');
  });

  test.each([
    ['* FROM wide', 38],
    ['* FROM wide PER PARTITION LIMIT 3', 14],
    ['DISTINCT k, s FROM wide', 6],
    ['k, count(*) FROM wide GROUP BY k, a LIMIT 11', 11],
    ['* FROM wide WHERE k = 1 AND a < 1 ORDER BY a', 6],
    ['* FROM wide WHERE k IN (1, 2) AND (a, b) IN ((0, 0), (1, 1))', 4],
    ['* FROM wide WHERE v = 1', 12],
    ["* FROM system_schema.columns WHERE keyspace_name = 'ks' AND table_name = 'wide'", 5],
  ])('paging does not change SELECT %s', async (text, count) => {
    const whole = await rowsOf(`SELECT ${text}`);
    expect(whole).toHaveLength(count);
    for (const size of [1, 4]) expect(await rowsOf(`SELECT ${text}`, [], size)).toEqual(whole);
  });

  test('slices, indexes and token ranges agree with a full scan', async () => {
    const select = 'SELECT token(k), k, a, b, s FROM wide';
    const all = await rowsOf(select);
    expect(await rowsOf(`${select} WHERE v = 0`)).toEqual(all.filter(([, , , b]) => b === 0));
    const [middle] = all[19];
    expect(await rowsOf(`${select} WHERE token(k) > ?`, [middle], 2)).toEqual(
      all.filter(([token]) => token.greaterThan(middle)),
    );
    for (const low of ['> (-1, 0)', '>= (0, 0)', '> (0, 1)'])
      for (const high of ['< (0, 1)', '<= (1, 0)', '<= (-1, 0)']) {
        const sliced = `${select} WHERE (a, b) ${low} AND (a, b) ${high}`;
        expect(await rowsOf(`${sliced} AND k = 1`)).toEqual(
          (await rowsOf(`${sliced} ALLOW FILTERING`)).filter(([, k]) => k === 1),
        );
      }
  });
});
