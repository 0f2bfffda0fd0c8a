import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { PartitionWriter } from '../../../../src/api/cassandra/rows/partition-writer.ts';
import { WorkBudget } from '../../../../src/base/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
const send = (text) => cqlRows(endpoint('A'), text);
const run = (text) => regions.until(send(text));
const KEYS = [...Array(1_200).keys()];
await run(CREATE_KEYSPACE);
await run('CREATE TABLE ks.t (p int, c int, v text, n int, l list<int>, PRIMARY KEY (p, c))');
afterEach(() => vi.restoreAllMocks());
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test.each([
  ['one partition', `p = -1 AND c IN (${KEYS})`],
  ['many partitions', `p IN (${KEYS}) AND c = 0`],
])('a batch on %s offers to yield between its new or stored rows', async (_, where) => {
  const edit = vi.spyOn(PartitionWriter.prototype, 'edit');
  const { turn } = WorkBudget.prototype;
  let most = 0;
  vi.spyOn(WorkBudget.prototype, 'turn').mockImplementation(function () {
    most = Math.max(most, edit.mock.calls.length);
    edit.mockClear();
    return turn.call(this);
  });
  // The second would be refused if the rows were new.
  for (const change of ['l = [1]', 'l[0] = 2', 'l = l + [3]'])
    await run(`BEGIN BATCH UPDATE ks.t SET ${change} WHERE ${where} APPLY BATCH`);
  expect(Math.max(most, edit.mock.calls.length)).toBeLessThanOrEqual(256);
  await expect(run(`BEGIN BATCH UPDATE ks.t SET n = 1, l[2] = 0 WHERE ${where} APPLY BATCH`)).rejects.toThrow(
    /out of bound/,
  );
  expect(await run(`SELECT n, l FROM ks.t WHERE ${where}`)).toEqual(KEYS.map(() => [null, [2, 3]]));
});

test('concurrent writes of a large row lose nothing, and only one meets its condition', async () => {
  const where = 'WHERE p = -2 AND c = 0';
  await run(`UPDATE ks.t SET v = '${'x'.repeat(600_000)}', n = 0 ${where}`);
  const all = (textOf) => regions.until(Promise.all([1, 2, 3, 4].map((n) => send(textOf(n)))));
  await all((n) => `UPDATE ks.t SET l = l + [${n}] ${where}`);
  const applied = (await all((n) => `UPDATE ks.t SET n = ${n} ${where} IF n = 0`)).map(([[is]]) => is);
  expect(applied.filter(Boolean)).toHaveLength(1);
  const [[n, list]] = await run(`SELECT n, l FROM ks.t ${where}`);
  expect([n, list.sort()]).toEqual([applied.indexOf(true) + 1, [1, 2, 3, 4]]);
});

test('a batch whose condition fails is not charged for its other rows', async () => {
  const [guarded, other] = ['c = 0 IF n = 7', 'c = 1'].map(
    (end) => `UPDATE ks.t SET n = 1 WHERE p = -3 AND ${end}`,
  );
  await run(`UPDATE ks.t SET v = '${'x'.repeat(100_000)}' WHERE p = -3 AND c = 1`);
  const chargeOf = async (text) =>
    (await regions.until(endpoint('A').runStatement({ database: 'ks', container: '', text }))).charge;
  expect(await chargeOf(`BEGIN BATCH ${guarded}; ${other} APPLY BATCH`)).toBe(await chargeOf(guarded));
});
