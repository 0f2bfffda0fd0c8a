/** What tools ask for: the announced release, DESCRIBE, size estimates, compression and the change feed. */
import { afterAll, describe, expect, test } from 'vitest';
import { compress, decompress } from '../../../../src/api/cassandra/wire/lz4.ts';
import { KEYS, openApiDeployment, USER } from '../../../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  queryFrame,
  signIn,
  sized,
} from '../../../kit/cql-client.ts';

const { regions, endpoint } = await openApiDeployment('cassandra');
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const range = (length) => Array.from({ length }, (_, n) => n);
const insertAll = (table, rows) => {
  const inserts = rows.map((row) => `INSERT INTO ${table} (k, c) VALUES (${row})`);
  return run(`BEGIN UNLOGGED BATCH ${inserts.join(';')} APPLY BATCH`);
};
await run(CREATE_KEYSPACE);
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

describe('the announced release', () => {
  const VERSIONS = 'SELECT release_version, cql_version FROM system.local';

  test('is Cassandra 5, with the tables that drivers then read', async () => {
    expect(await run(VERSIONS)).toEqual([['5.0.0', '3.4.7']]);
    expect(await run('SELECT peer, native_address, native_port FROM system.peers_v2')).toEqual([]);
    expect(await run('SELECT * FROM system_virtual_schema.keyspaces')).toEqual([['system_virtual_schema']]);
    expect((await run('SELECT table_name FROM system_virtual_schema.tables')).flat()).toEqual([
      'columns',
      'keyspaces',
      'tables',
    ]);
    expect(await run('SELECT keyspace_name FROM system_schema.keyspaces')).not.toContainEqual([
      'system_virtual_schema',
    ]);
  });

  test('lists the regions with an address of their own in both tables of peers', async () => {
    const addresses = {
      A: { port: 1 },
      B: { host: '127.0.0.2', port: 1 },
      C: { host: '127.0.0.3', port: 2 },
    };
    const context = { apiAddressOf: (_api, name) => addresses[name] };
    const spread = await openApiDeployment('cassandra', { context });
    const connection = await spread.regions.until(signIn(spread.endpoint('A')));
    const ask = (text) => spread.regions.until(connection.request(queryFrame(text)));
    const [count, address, port] = [Buffer.of(0, 0, 0, 1), Buffer.of(127, 0, 0, 2), Buffer.of(0, 0, 0, 1)];
    const endsWith = (response, ...cells) => {
      const row = Buffer.concat([count, ...cells.map((cell) => sized(4, cell))]);
      expect(response.subarray(-row.length)).toEqual(row);
    };
    endsWith(await ask('SELECT data_center, rpc_address FROM system.peers'), 'B', address);
    endsWith(
      await ask('SELECT data_center, native_address, native_port FROM system.peers_v2'),
      'B',
      address,
      port,
    );
    await spread.regions.close();
  });

  test("is Azure's under --strict", async () => {
    const strict = await openApiDeployment('cassandra', { settings: { strict: true } });
    const ask = (text) => strict.regions.until(cqlRows(strict.endpoint('A'), text));
    expect(await ask(VERSIONS)).toEqual([['3.11.2', '3.4.4']]);
    await expect(ask('SELECT * FROM system.peers_v2')).rejects.toThrow('peers_v2');
    await expect(ask('SELECT * FROM system_virtual_schema.tables')).rejects.toThrow('does not exist');
    await strict.regions.close();
  });
});

describe('DESCRIBE', () => {
  const names = async (text) => (await run(`DESCRIBE ${text}`)).map((row) => row[2]);

  test('has every form of cqlsh', async () => {
    await run('CREATE TYPE point (x int)');
    await run('CREATE TABLE b (k int PRIMARY KEY, v int)');
    await run('CREATE TABLE "A" (k int PRIMARY KEY)');
    await run('CREATE INDEX by_v ON b (v)');
    const keyspace = ['ks', 'point', '"A"', 'b', 'by_v'];
    const forms = [
      [['SCHEMA', 'KEYSPACE', 'KEYSPACE ks', 'ks', 'KEYSPACE WITH INTERNALS'], keyspace],
      [['ONLY KEYSPACE', 'ONLY KEYSPACE ks'], ['ks']],
      [
        ['TABLES', 'COLUMNFAMILIES'],
        ['"A"', 'b'],
      ],
      [
        ['TABLE b', 'COLUMNFAMILY ks.b', 'b', 'ks.b'],
        ['b', 'by_v'],
      ],
      [['INDEX by_v', 'ks.by_v'], ['by_v']],
      [['TYPES', 'TYPE point'], ['point']],
      [['FUNCTIONS', 'AGGREGATES'], []],
    ];
    for (const [texts, expected] of forms)
      for (const text of texts) expect(await names(text), text).toEqual(expected);
    expect(await names('FULL SCHEMA')).toEqual(expect.arrayContaining([...keyspace, 'system', 'local']));
    for (const kind of ['Function', 'Aggregate', 'Materialized view', 'Table', 'Type', 'Index'])
      await expect(names(`${kind} x`)).rejects.toThrow(`${kind} 'x' not found in keyspace 'ks'`);
    const [[id]] = await run(
      "SELECT id FROM system_schema.tables WHERE keyspace_name = 'ks' AND table_name = 'b'",
    );
    expect((await run('DESC b WITH INTERNALS'))[0][3]).toContain(`WITH ID = ${id}`);
    const [[cluster, , , owners]] = await run('DESCRIBE CLUSTER');
    expect([cluster, Object.values(owners)]).toEqual([USER, [['127.0.0.1']]]);
  });

  test('pages, as long as the schema stays the same', async () => {
    await run(CREATE_KEYSPACE.replace('ks', 'many'));
    for (const n of range(101)) await run(`CREATE TYPE many.t${n} (x int)`);
    const statement = { database: 'many', container: '', text: 'DESCRIBE TYPES' };
    const page = (continuation?) => regions.until(endpoint('A').runStatement({ ...statement, continuation }));
    const { rows, continuation } = await page();
    expect([rows.length, (await page(continuation)).rows.length]).toEqual([100, 1]);
    await run('DROP TYPE many.t0');
    await expect(page(continuation)).rejects.toThrow('The schema has changed');
    await run('DROP KEYSPACE many');
  });
});

test('size estimates count partitions, not rows', async () => {
  await run('CREATE TABLE narrow (k int PRIMARY KEY, c int)');
  await run('CREATE TABLE wide (k int, c int, PRIMARY KEY (k, c))');
  await run('CREATE TABLE sampled (k int, c int, PRIMARY KEY (k, c))');
  await insertAll(
    'narrow',
    range(30).map((n) => [n, 0]),
  );
  await insertAll(
    'wide',
    range(200).map((n) => [n % 5, n]),
  );
  await insertAll(
    'sampled',
    range(1200).map((n) => [n >> 1, n]),
  );
  const estimate = (table) =>
    run(`SELECT partitions_count, mean_partition_size FROM system.size_estimates
      WHERE keyspace_name = 'ks' AND table_name = '${table}'`);
  const [[[narrow, rowBytes]], [[wide, wideBytes]]] = [await estimate('narrow'), await estimate('wide')];
  expect([narrow, wide]).toEqual([30, 5]);
  expect(wideBytes / rowBytes).toBeGreaterThan(30);
  const [[sampled]] = await estimate('sampled');
  expect(Math.abs(sampled - 600)).toBeLessThan(60);
  expect(await run('SELECT table_name, partitions_count FROM system.table_estimates')).toContainEqual([
    'wide',
    5,
  ]);
});

describe('LZ4', () => {
  const startup = (name) =>
    frame(1, Buffer.of(0, 2), ...['CQL_VERSION', '3.0.0', 'COMPRESSION', name].map((text) => sized(2, text)));
  const flagged = (opcode, body) => frame(opcode, body).fill(1, 1, 2);
  const packed = (plain) => flagged(plain[4], compress(plain.subarray(9)));
  const select = queryFrame('SELECT * FROM system_schema.columns');

  test('compresses requests and long responses', async () => {
    const connection = endpoint('A').connect();
    const ask = (data) => regions.until(connection.request(data));
    await ask(startup('lz4'));
    expect((await ask(packed(frame(0x0f, sized(4, `\0${USER}\0${KEYS.primary}`)))))[4]).toBe(0x10);
    const response = await ask(packed(select));
    const plain = await regions.until(signIn(endpoint('A')).then((other) => other.request(select)));
    expect(response[1] & 1).toBe(1);
    expect(response.length).toBeLessThan(plain.length / 2);
    expect(decompress(response.subarray(9), 1 << 20)).toEqual(plain.subarray(9));
    for (const block of [Buffer.of(127, 0, 0, 0, 0), Buffer.of(0, 0, 0, 9, 0x10, 1, 5, 0)])
      expect(errorCodeOf(await ask(flagged(7, block)))).toBe(0x0a);
    expect(errorCodeOf(await ask(select))).toBeUndefined();
  });

  test('must be negotiated, and is the only algorithm', async () => {
    const connection = await regions.until(signIn(endpoint('A')));
    expect(errorCodeOf(await regions.until(connection.request(packed(select))))).toBe(0x0a);
    expect(errorCodeOf(await regions.until(endpoint('A').connect().request(startup('snappy'))))).toBe(0x0a);
  });
});

describe('the change feed', () => {
  const START = "COSMOS_CHANGEFEED_START_TIME() = '2000-01-01 00:00:00'";
  /** Each call of the result reads until a page is empty. */
  const follow = (text) => {
    let continuation: string | undefined;
    return async (region = 'A') => {
      for (const rows = []; ;) {
        const statement = { database: 'ks', container: '', text, continuation };
        const page = await regions.until(endpoint(region).runStatement(statement));
        continuation = page.continuation;
        expect(continuation).toBeDefined();
        if (page.rows.length === 0) return rows;
        rows.push(...page.rows.map(Object.values));
      }
    };
  };

  test('gives the latest rows in the order of their changes, without deletions, in any region', async () => {
    await run('CREATE TABLE fed (k int, c int, s int STATIC, v int, PRIMARY KEY (k, c))');
    const [all, one] = ['', 'k = 2 AND'].map((key) => follow(`SELECT * FROM fed WHERE ${key} ${START}`));
    expect(await all()).toEqual([]);
    await insertAll(
      'fed',
      range(250).map((n) => [3, n]),
    );
    await run('DELETE FROM fed WHERE k = 3');
    for (const [k, c, v] of [
      [1, 1, 1],
      [2, 1, 2],
      [1, 2, 3],
      [1, 1, 4],
    ])
      await run(`UPDATE fed SET v = ${v} WHERE k = ${k} AND c = ${c}`);
    expect(await all()).toEqual([
      [2, 1, null, 2],
      [1, 2, null, 3],
      [1, 1, null, 4],
    ]);
    expect(await one()).toEqual([[2, 1, null, 2]]);
    await regions.run(2000);
    const since = new Date(endpoint('A').nowMs()).toISOString();
    const recent = follow(`SELECT c FROM fed WHERE COSMOS_CHANGEFEED_START_TIME() = '${since}'`);
    await run('UPDATE fed SET s = 7 WHERE k = 1');
    await run('UPDATE fed SET v = 5 WHERE k = 1 AND c = 2');
    await regions.run(2000);
    expect(await all('B')).toEqual([
      [1, null, 7, null],
      [1, 2, 7, 5],
    ]);
    expect(await recent()).toEqual([[null], [2]]);
    expect([await all('C'), await one('B')]).toEqual([[], []]);
  });

  test('covers more partitions than one read of the engine', async () => {
    await run('CREATE TABLE spread (k int PRIMARY KEY, c int) WITH cosmosdb_provisioned_throughput = 700000');
    const path = { database: 'ks', container: 'spread' };
    expect(endpoint('A').engine.resources.containerOf(path).partitions.length).toBeGreaterThan(64);
    const read = follow(`SELECT k FROM spread WHERE ${START}`);
    for (const count of [300, 7]) {
      await insertAll(
        'spread',
        range(count).map((n) => [n, count]),
      );
      expect((await read()).flat().sort((a, b) => a - b)).toEqual(range(count));
    }
  });

  test.each([
    [`* FROM fed WHERE c = 1 AND ${START}`, 'only the whole partition key'],
    [`* FROM fed WHERE k IN (1, 2) AND ${START}`, 'only the whole partition key'],
    [`* FROM fed WHERE ${START} LIMIT 1`, 'takes no'],
    [`count(*) FROM fed WHERE ${START}`, 'takes no'],
    [`* FROM fed WHERE ${START.replace('=', '>')}`, 'once, by "="'],
    ['* FROM fed WHERE COSMOS_CHANGEFEED_START_TIME() = null', 'null value'],
    [`* FROM system.local WHERE ${START}`, 'no change feed'],
  ])('refuses SELECT %s', (text, message) => expect(run(`SELECT ${text}`)).rejects.toThrow(message));

  test('refuses a foreign paging state', async () => {
    for (const state of ['1 1 r 1', '[{"min":1}]', '[{"min":"","max":"FF","etag":"x"}]']) {
      const continuation = Buffer.from(state).toString('base64url');
      const statement = {
        database: 'ks',
        container: '',
        text: `SELECT * FROM fed WHERE ${START}`,
        continuation,
      };
      await expect(regions.until(endpoint('A').runStatement(statement))).rejects.toThrow(/^Invalid/);
    }
  });
});
