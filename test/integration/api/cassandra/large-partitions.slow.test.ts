import * as fc from 'fast-check';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { WorkBudget } from '../../../../src/base/index.ts';
import { SpanRead } from '../../../../src/partition/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint, crash } = await openApiDeployment('cassandra', { regions: ['A', 'B'] });
const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
const watched = (text, region = 'A') => watchScans(endpoint(region), () => run(text, region));
const range = (length, from = 0) => Array.from({ length }, (_, n) => from + n);
await run(CREATE_KEYSPACE);
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

async function fill(table, count, options = '') {
  await run(`CREATE TABLE ${table} (p int, c int, v int, w int, PRIMARY KEY (p, c)) ${options}`);
  await run(`UPDATE ${table} SET v = 1 WHERE p = 1 AND c IN (${range(count)})`);
  await regions.run(1_000);
}

async function expectEverywhere(text, rows) {
  await regions.run(5_000);
  for (const region of ['A', 'B']) expect(await run(text, region), region).toEqual(rows);
}

async function tombstonesInFeed(container, region) {
  const request = {
    path: { database: 'ks', container },
    mode: 'latest',
    start: { kind: 'beginning' },
    itemCountMax: 5_000,
  };
  let count = 0;
  for (;;) {
    const { rows, etag } = await regions.until(endpoint(region).engine.items.changes(request));
    if (rows.length === 0) return count;
    count += rows
      .map((row) => JSON.parse(row))
      .filter(({ id, _cql }) => id !== 'partition' && _cql.empty).length;
    request.start = { kind: 'etag', etag };
  }
}

test('a range delete replies after its first rows, and the change feed then shows each deletion', async () => {
  await fill('wide', 2_000);
  expect((await watched('DELETE FROM wide WHERE p = 1 AND c < 1990')).loaded).toBeLessThan(400);
  expect(await run('SELECT count(*) FROM wide')).toEqual([[10]]);
  await regions.run(5_000);
  for (const region of ['A', 'B']) expect(await tombstonesInFeed('wide', region)).toBe(1_990);
  await run('INSERT INTO wide (p, c) VALUES (1, 5) USING TIMESTAMP 1');
  await expectEverywhere('SELECT count(*) FROM wide', [[10]]);
});

test('no API shows the rows of a sweep that a crash has ended, and a read starts it again', async () => {
  await fill('crashed', 1_500);
  await run('DELETE FROM crashed WHERE p = 1 AND c < 1499');
  crash('A');
  await regions.start('A');
  const query = {
    path: { database: 'ks', container: 'crashed' },
    spec: { query: 'SELECT VALUE c.c FROM c', parameters: [] },
  };
  const writes = range(5).map((n) =>
    cqlRows(endpoint('A'), `DELETE FROM crashed WHERE p = 1 AND c > ${9_000 + n}`),
  );
  const [{ rows }] = await regions.until(Promise.all([endpoint('A').engine.items.query(query), ...writes]));
  expect(rows.map(Number)).toEqual([1499]);
  expect(await run('SELECT c FROM crashed WHERE p = 1 LIMIT 1')).toEqual([[1499]]);
  await regions.run(5_000);
  expect(await tombstonesInFeed('crashed', 'A')).toBe(1_499);
});

test('a reader of the change feed starts a sweep again that a crash has ended', async () => {
  await fill('followed', 1_500);
  await run('DELETE FROM followed WHERE p = 1');
  crash('A');
  await regions.start('A');
  await regions.run(5_000);
  expect(await tombstonesInFeed('followed', 'A')).toBeLessThan(1_500);
  for (const _poll of range(2)) {
    endpoint('A').noteFeedRead({ database: 'ks', container: 'followed' });
    await regions.run(5_000);
  }
  expect(await tombstonesInFeed('followed', 'A')).toBe(1_500);
});

test.each([
  ['ASC', '<', (n) => n],
  ['DESC', '>', (n) => 999 - n],
])('only the first read in %s order passes the deleted rows of a queue', async (order, before, at) => {
  await fill(`queue_${order}`, 1_000);
  const passed = vi.spyOn(SpanRead.prototype, 'admits');
  for (const head of [700, ...range(30).map((n) => 707 + 7 * n)]) {
    await run(`DELETE FROM queue_${order} WHERE p = 1 AND c ${before} ${at(head)}`);
    await run(`INSERT INTO queue_${order} (p, c) VALUES (1, ${at(1_000 + head)})`);
    passed.mockClear();
    expect(await run(`SELECT c FROM queue_${order} WHERE p = 1 ORDER BY c ${order} LIMIT 1`)).toEqual([
      [at(head)],
    ]);
    expect(passed.mock.calls.length < 100, `at ${head}`).toBe(head > 700);
  }
});

test('reads that skip deleted spans find each row that is written into one, in either region', async () => {
  await fill('spans', 600);
  const live = new Set(range(600));
  const step = fc.tuple(fc.nat(7), fc.nat(599), fc.nat(150), fc.constantFrom('A', 'B'), fc.boolean());
  for (const [kind, c, length, region, isReversed] of await fc.sample(step, { seed: 7, numRuns: 80 })) {
    const select = `SELECT c FROM spans WHERE p = 1 AND c >= ${length} ORDER BY c ${isReversed ? 'DESC' : 'ASC'} LIMIT ${1 + c}`;
    const write =
      kind === 0
        ? `DELETE FROM spans WHERE p = 1 AND c >= ${c} AND c < ${c + length}`
        : `INSERT INTO spans (p, c) VALUES (1, ${c}) ${kind === 1 ? 'USING TIMESTAMP 1' : ''}`;
    if (kind === 0) for (const gone of range(length, c)) live.delete(gone);
    if (kind > 1) live.add(c);
    await regions.until(Promise.all([cqlRows(endpoint('A'), select), cqlRows(endpoint(region), write)]));
    await regions.run(500);
    const rows = [...live].filter((one) => one >= length).sort((a, b) => (isReversed ? b - a : a - b));
    if (kind > 0) expect((await run(select)).flat(), select).toEqual(rows.slice(0, 1 + c));
  }
});

test('a sweep loses no later write of a cut-off region, and revives nothing after the grace period', async () => {
  await fill('raced', 5, 'WITH gc_grace_seconds = 0');
  regions.isolate('A');
  await run('UPDATE raced SET w = 1 WHERE p = 1 AND c = 0', 'B');
  await regions.run(1_000);
  await run('DELETE FROM raced WHERE p = 1 AND c < 9');
  await regions.run(30_000);
  await run('DELETE FROM raced WHERE p = 1 AND c > 9');
  await run('UPDATE raced SET w = 2 WHERE p = 1 AND c IN (1, 2)', 'B');
  await run('UPDATE raced SET v = 3 WHERE p = 1 AND c = 2');
  await regions.run(10_000);
  regions.heal();
  await regions.run(10_000);
  const rows = [
    [1, null, 2],
    [2, 3, 2],
  ];
  await expectEverywhere('SELECT c, v, w FROM raced', rows);
  await run('DELETE FROM raced WHERE p = 1 AND c > 10', 'B');
  await expectEverywhere('SELECT c, v, w FROM raced', rows);
});

const longKeys = (round) => range(300, 300 * round).map((n) => `'${String(n).padStart(900, 'k')}'`);

test('the tombstones of elements do not fill a row, and still delete', async () => {
  await run('CREATE TABLE churned (p int PRIMARY KEY, s set<text>)');
  for (const round of range(5))
    for (const sign of '+-') await run(`UPDATE churned SET s = s ${sign} {${longKeys(round)}} WHERE p = 1`);
  await run(`UPDATE churned USING TIMESTAMP 1 SET s = s + {'a', ${longKeys(4)[0]}} WHERE p = 1`, 'B');
  await expectEverywhere('SELECT s FROM churned', [[['a']]]);
});

test('range tombstones do not fill a partition, and still delete', async () => {
  await run('CREATE TABLE ranges (p int, a text, b int, PRIMARY KEY (p, a, b))');
  for (const round of range(3)) await run(`DELETE FROM ranges WHERE p = 1 AND a IN (${longKeys(round)})`);
  for (const a of ["'a'", longKeys(2)[7]])
    await run(`INSERT INTO ranges (p, a, b) VALUES (1, ${a}, 1) USING TIMESTAMP 1`, 'B');
  await expectEverywhere('SELECT a FROM ranges', [['a']]);
});

test("a row's limit counts the bytes of its blobs, not their digits", async () => {
  await run('CREATE TABLE blobs (p int PRIMARY KEY, b blob)');
  const blobOf = (bytes) => `0x${'ab'.repeat(bytes)}`;
  await run(`INSERT INTO blobs (p, b) VALUES (1, ${blobOf(2_200_000)})`);
  await expectEverywhere('SELECT b FROM blobs', [[blobOf(2_200_000)]]);
  await expect(run(`INSERT INTO blobs (p, b) VALUES (1, ${blobOf(16 << 20)})`)).rejects.toThrow(
    'the maximum is 16777216',
  );
});

test('a read offers to yield every few rows, however it finds them', async () => {
  await fill('long', 1_000);
  await run(`UPDATE long SET v = 2 WHERE p IN (${range(500, 2)}) AND c = 1`);
  await run('CREATE INDEX ON long (v)');
  await regions.run(5_000);
  const turn = vi.spyOn(WorkBudget.prototype, 'turn');
  for (const where of [
    'p = 1',
    'v = 1',
    `p IN (${range(500, 2)})`,
    `p = 1 AND c IN (${range(500)})`,
    `token(p) >= ${-(2n ** 63n)}`,
  ]) {
    turn.mockClear();
    const [[count]] = await run(`SELECT count(c) FROM long WHERE ${where}`);
    expect(count).toBeGreaterThanOrEqual(500);
    expect(count / turn.mock.calls.length, where).toBeLessThan(100);
  }
});

test('a long batch offers to yield every few statements while it is parsed and compiled', async () => {
  await fill('parsed', 1);
  const inserts = range(2_000)
    .map((c) => `INSERT INTO parsed (p, c) VALUES (1, ${c});`)
    .join(' ');
  const turn = vi.spyOn(WorkBudget.prototype, 'turn');
  await expect(run(`BEGIN BATCH ${inserts} APPLY`)).rejects.toThrow('no viable alternative');
  const parsing = turn.mock.calls.length;
  await expect(run(`BEGIN BATCH ${inserts} DELETE FROM absent WHERE p = 1 APPLY BATCH`)).rejects.toThrow(
    'absent',
  );
  expect(Math.min(parsing, turn.mock.calls.length - 2 * parsing)).toBeGreaterThan(150);
});

test('a materialized view is refused by name', async () => {
  const view = 'SELECT * FROM wide WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)';
  await expect(run(`CREATE MATERIALIZED VIEW by_c AS ${view}`)).rejects.toThrow(
    'Materialized views are not supported',
  );
});

test('an index finds a few rows in a wide partition, and paging through many loads each only a few times', async () => {
  await fill('indexed', 1_500);
  await run('UPDATE indexed SET v = 2 WHERE p IN (1, 2) AND c IN (3, 127, 128, 700, 900, 1400)');
  await run('DELETE FROM indexed WHERE p = 1 AND c > 899 AND c < 901');
  await run("CREATE INDEX ON indexed (v) USING 'sai'");
  await regions.run(5_000);
  for (const [where, rows] of [
    ['v = 2', [3, 127, 128, 700, 1400]],
    ['v >= 2 AND c > 3 AND c < 1400', [127, 128, 700]],
    ['v = 2 ORDER BY c DESC LIMIT 3', [1400, 700, 128]],
  ]) {
    const { result, loaded } = await watched(`SELECT c FROM indexed WHERE p = 1 AND ${where}`);
    expect(result.flat(), where).toEqual(rows);
    expect(loaded, where).toBeLessThan(400);
  }
  const many = await watched('SELECT c FROM indexed WHERE p = 1 AND v = 1');
  expect(many.result).toHaveLength(1_494);
  expect(many.loaded).toBeLessThan(3 * 1_500);
});
