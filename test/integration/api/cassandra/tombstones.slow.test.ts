import { afterAll, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A', 'B'] });
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const range = (length) => Array.from({ length }, (_, n) => n);
await run(CREATE_KEYSPACE);
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

async function storedItems(container, region = 'A') {
  const scan = { path: { database: 'ks', container }, order: {}, itemCountMax: 1000 };
  const { rows } = await regions.until(endpoint(region).engine.items.scan(scan));
  return rows.map((body) => JSON.parse(body.toString()));
}

test('the head of a queue is cheap again after gc_grace_seconds', async () => {
  await run('CREATE TABLE queue (k int, n int, v int, PRIMARY KEY (k, n)) WITH gc_grace_seconds = 1');
  await run(`UPDATE queue SET v = 1 WHERE k = 1 AND n IN (${range(500)})`);
  const head = () =>
    regions.until(
      endpoint('A').runStatement({
        database: 'ks',
        container: '',
        text: 'SELECT n FROM queue WHERE k = 1 LIMIT 1',
      }),
    );
  const before = await head();
  await run(`DELETE FROM queue WHERE k = 1 AND n IN (${range(499)})`);
  expect((await head()).charge).toBeGreaterThan(2 * before.charge);
  await regions.run(15_000);
  const after = await head();
  expect(after.rows).toEqual([{ n: 499 }]);
  expect(after.charge).toBeLessThanOrEqual(before.charge);
});

test('a short grace period revives nothing that a cut-off region wrote before the deletion', async () => {
  await run('CREATE TABLE brief (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 0');
  await run('INSERT INTO brief (k, v) VALUES (1, 1)');
  await regions.run(1000);
  regions.isolate('A');
  await run('UPDATE brief SET v = 2 WHERE k = 1', 'B');
  await regions.run(1000);
  await run('DELETE FROM brief WHERE k = 1');
  await regions.run(60_000);
  regions.heal();
  await regions.run(15_000);
  for (const region of ['A', 'B']) expect(await run('SELECT * FROM brief', region)).toEqual([]);
});

test('a range delete removes the range tombstones that are past their grace period, and their rows stay deleted', async () => {
  await run('CREATE TABLE ranged (k int, a int, b int, PRIMARY KEY (k, a, b)) WITH gc_grace_seconds = 100');
  const rangeCount = async (region?) => (await storedItems('ranged', region))[0]._cql.ranges.length;
  await regions.run(1000);
  regions.isolate('A');
  await run('INSERT INTO ranged (k, a, b) VALUES (1, 0, 0) USING TIMESTAMP 1', 'B');
  for (const a of range(6)) await run(`DELETE FROM ranged USING TIMESTAMP 5 WHERE k = 1 AND a = ${a}`);
  await run('INSERT INTO ranged (k, a, b) VALUES (1, 1, 1)');
  regions.heal();
  expect(await rangeCount()).toBe(6);
  await regions.run(101_000);
  for (const a of [10, 11]) await run(`DELETE FROM ranged WHERE k = 1 AND a = ${a}`);
  await regions.run(1000);
  for (const region of ['A', 'B']) {
    expect(await rangeCount(region)).toBe(2);
    expect(await run('SELECT a, b FROM ranged', region)).toEqual([[1, 1]]);
  }
});

test('a range tombstone of an earlier release stays, however low its timestamp is', async () => {
  await run('CREATE TABLE undated (k int, c int, PRIMARY KEY (k, c))');
  await run('DELETE FROM undated USING TIMESTAMP 1000 WHERE k = 1 AND c < 5');
  const [item] = await storedItems('undated');
  item._cql.ranges[0].length = 3;
  const target = { path: { database: 'ks', container: 'undated' }, partitionKey: [item._pk], id: item.id };
  const change = { kind: 'put', body: Buffer.from(JSON.stringify(item)), ttl: -1, isUnindexed: true };
  await regions.until(endpoint('A').engine.items.modify(target, () => change));
  await run('DELETE FROM undated WHERE k = 1 AND c > 5');
  await run('INSERT INTO undated (k, c) VALUES (1, 1) USING TIMESTAMP 500');
  expect(await run('SELECT * FROM undated')).toEqual([]);
});

test('a conditional write beats a timestamp from a clock that is ahead', async () => {
  await run('CREATE TABLE skewed (k int PRIMARY KEY, v int)');
  await run(
    `INSERT INTO skewed (k, v) VALUES (1, 1) USING TIMESTAMP ${Math.round(endpoint('A').nowMs() + 3_600_000)}000`,
  );
  await run('UPDATE skewed SET v = 2 WHERE k = 1 IF v = 1');
  expect(await run('SELECT v FROM skewed')).toEqual([[2]]);
});

async function sql(container, query, region = 'A') {
  const request = { path: { database: 'ks', container }, spec: { query, parameters: [] } };
  return (await regions.until(endpoint(region).engine.items.query(request))).rows.map((row) =>
    JSON.parse(row),
  );
}

test('SQL shows no expired cell and no dropped column, also where an index holds the value', async () => {
  await run('CREATE TABLE shown (k int, c int, v int, gone int, s set<int>, PRIMARY KEY (k, c))');
  await run('CREATE INDEX ON shown (v)');
  await run('INSERT INTO shown (k, c, gone, s) VALUES (1, 1, 1, {1})');
  await run('UPDATE shown USING TTL 5 SET v = 7, s = s + {2} WHERE k = 1 AND c = 1');
  await run('UPDATE shown SET gone = 1 WHERE k = 1 AND c = 2');
  await run('ALTER TABLE shown DROP gone');
  const columns = 'SELECT c.c, c.v, c.gone, c.s, IS_DEFINED(c._etag) AS hasEtag FROM c';
  expect(await sql('shown', columns)).toEqual([{ c: 1, v: 7, s: [1, 2], hasEtag: true }]);
  expect(await sql('shown', 'SELECT VALUE c.c FROM c WHERE c.v = 7')).toEqual([1]);
  await regions.run(6000);
  for (const order of ['', 'ORDER BY c.v'])
    expect(await sql('shown', `${columns} ${order}`)).toEqual([{ c: 1, s: [1], hasEtag: true }]);
  expect(await sql('shown', 'SELECT VALUE c.c FROM c WHERE c.v = 7')).toEqual([]);
  expect(await sql('shown', 'SELECT VALUE c.c FROM c WHERE c.v = 7 ORDER BY c.v')).toEqual([]);
  expect(await sql('shown', 'SELECT VALUE COUNT(1) FROM c')).toEqual([1]);
  await run('INSERT INTO shown (k, c, v) VALUES (1, 3, 5)');
  expect(await sql('shown', 'SELECT VALUE c.c FROM c ORDER BY c.v')).toEqual([1, 3]);
});

test('ORDER BY walks the index, and sorts a row whose cell has expired as undefined', async () => {
  await run('CREATE TABLE sorted (k int PRIMARY KEY, v int, w int)');
  await run('CREATE INDEX ON sorted (v)');
  const keysOf = (kind) => range(800).filter((k) => k % 4 === kind);
  const inserts = range(800).map((k) => `INSERT INTO sorted (k, v) VALUES (${k}, ${k % 4 < 2 ? k : null})`);
  await run(`BEGIN BATCH ${inserts.join(';')} APPLY BATCH`);
  await run(`UPDATE sorted USING TTL 5 SET v = 400 WHERE k IN (${keysOf(2)})`);
  await run(`UPDATE sorted USING TTL 5 SET w = 1 WHERE k IN (${[...keysOf(1), ...keysOf(3).slice(100)]})`);
  await regions.run(30_000);
  const page = (query, continuation?) => {
    const request = { path: { database: 'ks', container: 'sorted' }, spec: { query, parameters: [] } };
    return regions.until(endpoint('A').engine.items.query({ ...request, itemCountMax: 70, continuation }));
  };
  const paged = async (query, from?) => {
    const { rows, continuation } = await page(query, from);
    return [...rows.map(Number), ...(continuation === undefined ? [] : await paged(query, continuation))];
  };
  const [valued, lacking] = [range(800).filter((k) => k % 4 < 2), range(800).filter((k) => k % 4 >= 2)];
  for (const [filter, keys] of [
    ['', [...lacking, ...valued]],
    ['WHERE c.v >= 400', valued.slice(200)],
    ['WHERE NOT IS_DEFINED(c.v)', lacking],
    ['WHERE c.v < 2 OR NOT IS_NUMBER(c.v)', [...lacking, 0, 1]],
  ]) {
    const query = `SELECT VALUE c.k FROM c ${filter} ORDER BY c.v`;
    expect(await paged(query), query).toEqual(keys);
    expect(await paged(`${query} DESC`), query).toEqual(keys.toReversed());
  }
  const top = await page('SELECT TOP 3 VALUE c.k FROM c ORDER BY c.v DESC');
  expect(top.charge).toBeLessThan((await page('SELECT VALUE SUM(c.k) FROM c')).charge / 5);
});

test('no stored procedure runs on a table, so none sees its dead cells', async () => {
  const path = { database: 'ks', container: 'shown' };
  const { scripts } = endpoint('A').engine;
  await regions.until(
    scripts.create({ ...path, kind: 'storedProcedure' }, { id: 'p', body: 'function () {}' }),
  );
  const execution = { path, id: 'p', partitionKey: ['1'], arguments: [], isLogging: false };
  await expect(regions.until(scripts.execute(execution))).rejects.toThrow('is a Cassandra table');
});

test('SQL shows no row that arrived after a range delete that covers it', async () => {
  await run('CREATE TABLE late (k int, c int, v int, PRIMARY KEY (k, c))');
  await run('CREATE INDEX ON late (v)');
  await regions.run(1000);
  regions.isolate('A');
  for (const c of [1, 9])
    await run(`INSERT INTO late (k, c, v) VALUES (1, ${c}, ${c}) USING TIMESTAMP 1`, 'B');
  await run('DELETE FROM late WHERE k = 1 AND c < 5');
  regions.heal();
  await regions.run(15_000);
  for (const region of ['A', 'B']) expect(await sql('late', 'SELECT VALUE c.c FROM c', region)).toEqual([9]);
  for (const [query, rows] of [
    ['SELECT VALUE COUNT(1) FROM c', [1]],
    ['SELECT VALUE COUNT(1) FROM c WHERE c.v > 0', [1]],
    ['SELECT VALUE MIN(c.v) FROM c', [9]],
    ['SELECT DISTINCT VALUE c.v FROM c', [9]],
    ['SELECT c.v, COUNT(1) AS n FROM c GROUP BY c.v', [{ v: 9, n: 1 }]],
    ['SELECT VALUE c.v FROM c OFFSET 1 LIMIT 1', []],
    ['SELECT VALUE c.v FROM c ORDER BY c.v OFFSET 1 LIMIT 1', []],
  ])
    expect(await sql('late', query), query).toEqual(rows);
});

test("a cell's tombstone outlives a cell that expires, unless one statement wrote both", async () => {
  await run('CREATE TABLE mixed (k int PRIMARY KEY, v int, w int, s set<int>) WITH gc_grace_seconds = 100');
  await run('UPDATE mixed USING TTL 5 AND TIMESTAMP 10 SET v = 1 WHERE k IN (1, 2)');
  await run('DELETE w FROM mixed USING TIMESTAMP 20 WHERE k = 1');
  await run('DELETE s FROM mixed USING TIMESTAMP 20 WHERE k = 2');
  await run('INSERT INTO mixed (k, v, w, s) VALUES (3, 1, null, {1}) USING TTL 5');
  await regions.run(10_000);
  expect((await storedItems('mixed')).map(({ k }) => k).sort()).toEqual([1, 2]);
  await run('UPDATE mixed USING TIMESTAMP 15 SET w = 1 WHERE k = 1');
  await run('UPDATE mixed USING TIMESTAMP 15 SET s = s + {1} WHERE k = 2');
  expect(await run('SELECT * FROM mixed')).toEqual([]);
  expect(await sql('mixed', 'SELECT * FROM c')).toEqual([]);
});

test("a cell's tombstone outlives an expiring cell that another region wrote meanwhile", async () => {
  await run('CREATE TABLE joined (k int PRIMARY KEY, v int, w int) WITH gc_grace_seconds = 100');
  await regions.run(1000);
  regions.isolate('A');
  await run('DELETE w FROM joined USING TIMESTAMP 20 WHERE k = 1');
  await run('UPDATE joined USING TTL 5 AND TIMESTAMP 10 SET v = 1 WHERE k = 1', 'B');
  regions.heal();
  await regions.run(30_000);
  await run('UPDATE joined USING TIMESTAMP 15 SET w = 1 WHERE k = 1', 'B');
  await regions.run(1000);
  for (const region of ['A', 'B']) expect(await run('SELECT * FROM joined', region)).toEqual([]);
});
