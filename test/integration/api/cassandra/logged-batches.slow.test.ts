import { expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../../kit/cql-client.ts';

const TABLES = ['orders', 'totals'];
/** More partitions than an unlogged batch commits at once. */
const KEYS = Array.from({ length: 70 }, (_, k) => k);
const batchOf = (statements, type = '') => `BEGIN ${type} BATCH ${statements.join(';')} APPLY BATCH`;
const updates = (n) => TABLES.map((table) => `UPDATE ${table} SET n = ${n} WHERE k IN (${KEYS})`);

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

/**
 * Crashes the region ever later during a batch, until one is acknowledged. Tells how much each crash left.
 */
async function outcomesOfCrashes(type) {
  const { regions, endpoint, crash, valuesIn } = await open({ regions: ['A', 'B'] });
  const outcomes = new Set();
  let wasAcknowledged = false;
  for (let n = 1; !wasAcknowledged; n++) {
    let isAcknowledged = false;
    cqlRows(endpoint('A'), batchOf(updates(n), type)).then(
      () => {
        isAcknowledged = true;
      },
      () => undefined,
    );
    await regions.run((n - 1) / 2);
    wasAcknowledged = isAcknowledged;
    crash('A');
    await regions.until(regions.start('A'));
    await regions.run(1000);
    for (const region of regions.names) {
      const values = await valuesIn(region);
      if (wasAcknowledged) expect(values).toEqual([n]);
      if (values.includes(n)) outcomes.add(values.length === 1 ? 'all' : 'part');
      else outcomes.add('none');
    }
  }
  await regions.close();
  expect(regions.failures).toEqual([]);
  return [...outcomes].sort();
}

test('a crash leaves all of a logged batch or none, in every region', async () => {
  expect(await outcomesOfCrashes('')).toEqual(['all', 'none']);
});

test('the same crashes leave part of an unlogged batch', async () => {
  expect(await outcomesOfCrashes('UNLOGGED')).toContain('part');
});

test('a logged batch beyond one entry of the log commits partition by partition', async () => {
  const { regions, run } = await open({ regions: ['A'] });
  const keys = Array.from({ length: 12 }, (_, k) => k);
  await run(batchOf([`UPDATE orders SET b = '${'x'.repeat(1_500_000)}' WHERE k IN (${keys})`]));
  expect(await run('SELECT count(b) FROM orders')).toEqual([[12]]);
  await regions.close();
});

/** Sends the batches at once. Tells how each ended, and how many transactions they took. */
async function concurrently({ regions, endpoint }, batches) {
  const transactions = vi.spyOn(endpoint('A').engine.items, 'transactMany');
  const outcomes = await regions.until(
    Promise.allSettled(batches.map((statements) => cqlRows(endpoint('A'), batchOf(statements)))),
  );
  return { statuses: outcomes.map(({ status }) => status), transactions: transactions.mock.calls.length };
}

test('logged batches that wait for the same rows commit together, each with its own timestamp', async () => {
  const deployment = await open({ regions: ['A'] });
  const { regions, run } = deployment;
  await run('CREATE TABLE lists (k int PRIMARY KEY, n int, l list<int>)');
  const batches = KEYS.map((n) =>
    [n % 3, 3].map(
      (k) => `UPDATE lists USING TIMESTAMP ${100 - n} SET n = ${n}, l = l + [${n}] WHERE k = ${k}`,
    ),
  );
  const { statuses, transactions } = await concurrently(deployment, batches);
  expect(statuses).toEqual(KEYS.map(() => 'fulfilled'));
  expect(transactions).toBeLessThan(10);
  expect(await run('SELECT k, n, collection_count(l) FROM lists WHERE k IN (0, 1, 2, 3)')).toEqual([
    [0, 0, 24],
    [1, 1, 23],
    [2, 2, 23],
    [3, 0, 70],
  ]);
  await regions.close();
});

test('at BoundedStaleness, each logged batch commits alone, and so counts against K', async () => {
  const consistency = { level: 'BoundedStaleness', stalenessOperations: 100, stalenessSeconds: 300 };
  const deployment = await open({ regions: ['A'], consistency });
  const batches = KEYS.map((n) => [0, 1].map((k) => `UPDATE orders SET n = ${n} WHERE k = ${k}`));
  expect(await concurrently(deployment, batches)).toEqual({
    statuses: KEYS.map(() => 'fulfilled'),
    transactions: KEYS.length,
  });
  await deployment.regions.close();
});

test('a refused batch leaves nothing, and does not fail the batches that waited with it', async () => {
  const deployment = await open({ regions: ['A'] });
  const { regions, run } = deployment;
  await run('CREATE TABLE lists (k int PRIMARY KEY, l list<int>)');
  const batches = [1, 2, 3, 4, 5].map((n) => [
    `UPDATE lists SET l = l + [${n}] WHERE k IN (0, ${n})`,
    ...(n === 3 ? ['UPDATE lists SET l[7] = 0 WHERE k = 9'] : []),
  ]);
  const { statuses } = await concurrently(deployment, batches);
  expect(statuses).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled', 'fulfilled']);
  expect(await run('SELECT k, collection_sum(l) FROM lists WHERE k IN (0, 2, 3)')).toEqual([
    [0, 12],
    [2, 2],
  ]);
  await regions.close();
});

test('a batch that TRUNCATE interrupts after its commit runs again, and changes a list only once', async () => {
  const { regions, endpoint, run } = await open({ regions: ['A'] });
  await run('CREATE TABLE lists (k int PRIMARY KEY, l list<int>)');
  await run('INSERT INTO lists (k, l) VALUES (1, [1, 2])');
  const { items, resources } = endpoint('A').engine;
  const { transactMany } = items;
  // The truncation ends the partition while the commit waits for its log.
  vi.spyOn(items, 'transactMany').mockImplementationOnce(async (scope, body) => {
    await transactMany(scope, body);
    await resources.truncateContainer({ database: 'ks', container: 'orders' });
    throw new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
  });
  const changes = ['DELETE l[0] FROM lists WHERE k = 1', 'UPDATE lists SET l = l + [3] WHERE k = 1'];
  await run(batchOf(['UPDATE orders SET n = 1 WHERE k = 1', ...changes]));
  expect(await run('SELECT l FROM lists')).toEqual([[[2, 3]]]);
  expect(await run('SELECT k, n FROM orders')).toEqual([[1, 1]]);
  await regions.close();
  expect(regions.failures).toEqual([]);
});
