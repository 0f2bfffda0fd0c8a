/** What reads of a partition cost when they are repeated, and what they show beside writes. */
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, frame, signIn, sized } from '../../../kit/cql-client.ts';
import { OrderedTree } from '../../../kit/ordered-tree.ts';

const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A', 'B'] });
const send = (text, region = 'A') => cqlRows(endpoint(region), text);
const run = (text, region = 'A') => regions.until(send(text, region));
const range = (length) => Array.from({ length }, (_, n) => n);
const { items } = endpoint('A').engine;
await run(CREATE_KEYSPACE);
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

/** The rows of a statement, the store snapshots that its scans took, and its calls of the engine. */
async function costOf(text) {
  const snapshot = vi.spyOn(OrderedTree.prototype, 'snapshot');
  const { scan } = items;
  const [scans, lookups] = [vi.spyOn(items, 'scan'), vi.spyOn(items, 'readMany')];
  const loaded = [];
  scans.mockImplementation(async (request) => {
    const page = await scan(request);
    loaded.push(page.examinedCount);
    return page;
  });
  const rows = await run(text);
  const cost = { rows, snapshots: snapshot.mock.calls.length, loaded, lookups: lookups.mock.calls.length };
  vi.restoreAllMocks();
  return cost;
}

test('the newest row and a slice take one call, and no snapshot of the store once they have been read', async () => {
  await run(
    'CREATE TABLE series (k int, n int, v int, PRIMARY KEY (k, n)) WITH CLUSTERING ORDER BY (n DESC)',
  );
  await run(`UPDATE series USING TTL 10000 SET v = 1 WHERE k IN (1, 2) AND n IN (${range(200)})`);
  await regions.run(30_000);
  const newest = 'SELECT n FROM series WHERE k = 1 LIMIT 1';
  const slice = 'SELECT n FROM series WHERE k = 1 AND n >= 50 AND n < 100';
  const cheap = { snapshots: 0, lookups: 0 };
  for (const text of [newest, slice]) expect((await costOf(text)).snapshots).toBe(1);
  expect(await costOf(newest)).toEqual({ ...cheap, rows: [[199]], loaded: [1] });
  expect(await costOf(slice)).toMatchObject({ ...cheap, loaded: [50] });
  // Writes from any region keep the partition's keys cached.
  await run('INSERT INTO series (k, n) VALUES (1, 200)');
  expect(await costOf(newest)).toMatchObject({ ...cheap, rows: [[200]] });
  await run('INSERT INTO series (k, n) VALUES (1, 201)', 'B');
  await regions.run(30_000);
  expect(await costOf(newest)).toMatchObject({ ...cheap, rows: [[201]] });
});

test('a scan of large partitions takes one call for each, and few for their keys', async () => {
  await run('CREATE TABLE wide (k int, n int, v int, PRIMARY KEY (k, n))');
  await run(`UPDATE wide SET v = 1 WHERE k IN (${range(20)}) AND n IN (${range(40)})`);
  const { rows, loaded, lookups } = await costOf('SELECT k, count(*) FROM wide GROUP BY k');
  expect(rows.map(([, count]) => count)).toEqual(range(20).map(() => 40));
  expect(lookups).toBe(0);
  expect(loaded.length).toBeLessThanOrEqual(20 + 5);
  expect(loaded.reduce((a, b) => a + b)).toBeLessThanOrEqual(800 + 33 + 20);
});

test('a scan finds a large partition whose first rows have expired', async () => {
  await run('CREATE TABLE aged (k int, n int, v int, PRIMARY KEY (k, n))');
  await run(`UPDATE aged USING TTL 2 SET v = 1 WHERE k IN (1, 2, 3) AND n IN (${range(300)})`);
  await run('UPDATE aged SET v = 1 WHERE k IN (1, 3) AND n = 300');
  await regions.run(2100);
  expect(await run('SELECT k, n FROM aged LIMIT 5')).toEqual([
    [1, 300],
    [3, 300],
  ]);
});

let tables = 0;
test.each([
  'WHERE k = 1',
  'WHERE k = 1 ORDER BY a DESC',
  'WHERE k = 1 AND a IN (1, 8)',
  'WHERE k = 1 LIMIT 2',
  'WHERE k = 1 AND w = 1 LIMIT 2 ALLOW FILTERING',
  '',
])('SELECT %s shows a batch wholly or not at all', async (clause) => {
  const table = `batched${tables++}`;
  await run(`CREATE TABLE ${table} (k int, a int, b int, s int STATIC, v int, w int, PRIMARY KEY (k, a, b))`);
  await run(`DELETE FROM ${table} WHERE k = 1 AND a IN (${range(8)}) AND b = 0`);
  let version = 0;
  const batch = () => {
    version++;
    return send(`BEGIN BATCH UPDATE ${table} SET s = ${version} WHERE k = 1;
      UPDATE ${table} SET v = ${version}, w = 1 WHERE k = 1 AND a IN (0, 1, 8) AND b = 1; APPLY BATCH`);
  };
  await regions.until(batch());
  // A batch commits after each call that the read makes.
  for (const name of ['scan', 'readMany']) {
    const read = items[name];
    vi.spyOn(items, name).mockImplementation((request) => read(request).finally(batch));
  }
  const rows = await run(`SELECT s, v FROM ${table} ${clause}`);
  expect(rows).toHaveLength(/LIMIT| IN/.test(clause) ? 2 : 3);
  expect(new Set(rows.flat()).size).toBe(1);
});

test('a scan does not show the deletion of a batch without its new rows', async () => {
  await run('CREATE TABLE replaced (k int, n int, PRIMARY KEY (k, n))');
  await run('INSERT INTO replaced (k, n) VALUES (1, 1) USING TIMESTAMP 1');
  const { scan } = items;
  const batch = `BEGIN BATCH DELETE FROM replaced USING TIMESTAMP 2 WHERE k = 1;
    INSERT INTO replaced (k, n) VALUES (1, 2) USING TIMESTAMP 3; APPLY BATCH`;
  vi.spyOn(items, 'scan')
    .mockImplementation(scan)
    .mockImplementationOnce((request) => scan(request).finally(() => send(batch)));
  expect(await run('SELECT n FROM replaced')).toEqual([[2]]);
});

test('a slice that another region serves has its static columns', async () => {
  await run('CREATE TABLE far (k int, n int, s text STATIC, PRIMARY KEY (k, n))');
  await run("INSERT INTO far (k, n, s) VALUES (1, 1, 'shared')");
  await regions.run(1000);
  const connection = await regions.until(signIn(endpoint('B')));
  const atSerial = frame(7, sized(4, 'SELECT s FROM ks.far WHERE k = 1 AND n > 0'), Buffer.of(0, 8, 0));
  expect((await regions.until(connection.request(atSerial))).subarray(-6).toString()).toBe('shared');
});
