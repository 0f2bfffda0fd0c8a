import { expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

const TABLES = ['orders', 'totals'];
const KEYS = [1, 2, 3, 4];
const batchOf = (statements) => `BEGIN BATCH ${statements.join(';')} APPLY BATCH`;
const updates = (n) =>
  TABLES.flatMap((table) => KEYS.map((k) => `UPDATE ${table} SET n = ${n} WHERE k = ${k}`));

async function open(options) {
  const deployment = await openApiDeployment('cassandra', options);
  const { regions, endpoint } = deployment;
  const run = (text, region = 'A') => regions.until(cqlRows(endpoint(region), text));
  await run(CREATE_KEYSPACE);
  for (const table of TABLES)
    await run(
      `CREATE TABLE ${table} (k int PRIMARY KEY, n int, b text) WITH cosmosdb_provisioned_throughput = 30000`,
    );
  await run(batchOf(updates(0)));
  await regions.run(2000);
  /** The distinct values of `n` in all rows. */
  const valuesIn = async (region) => {
    const rows = [];
    for (const table of TABLES) rows.push(...(await run(`SELECT n FROM ${table}`, region)));
    return [...new Set(rows.flat())];
  };
  return { ...deployment, run, valuesIn };
}

test('a crash at any moment leaves all of a logged batch or none, in every region', async () => {
  const { regions, endpoint, crash, valuesIn } = await open({ regions: ['A', 'B'] });
  const outcomes = new Set();
  for (let n = 1; n <= 24; n++) {
    let isAcknowledged = false;
    cqlRows(endpoint('A'), batchOf(updates(n))).then(
      () => {
        isAcknowledged = true;
      },
      () => undefined,
    );
    await regions.run((n - 1) ** 2 / 20);
    const wasAcknowledged = isAcknowledged;
    crash('A');
    await regions.run(500);
    expect(await valuesIn('B')).toHaveLength(1);
    await regions.until(regions.start('A'));
    await regions.run(1000);
    const values = await valuesIn('A');
    expect(values).toEqual([wasAcknowledged ? n : values[0]]);
    outcomes.add(values[0] === n);
  }
  expect([...outcomes].sort()).toEqual([false, true]);
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test('a logged batch beyond one entry of the log commits partition by partition', async () => {
  const { regions, run } = await open({ regions: ['A'] });
  const keys = Array.from({ length: 12 }, (_, k) => k);
  await run(batchOf([`UPDATE orders SET b = '${'x'.repeat(1_500_000)}' WHERE k IN (${keys})`]));
  expect(await run('SELECT count(b) FROM orders')).toEqual([[12]]);
  await regions.close();
});
