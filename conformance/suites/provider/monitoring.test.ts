import { beforeAll, expect, test } from 'vitest';
import { managementClient, provide } from '../../harness/provider.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';
import { createAlert } from '../../harness/webhook-listener.ts';

const server = TestedServer.during({ flags: ['--regions', 'West US,East US', '--probe-seconds', '1'] });
const ACCOUNT = ['orrery', 'orrery'] as const;
const PATIENTLY = { timeout: 30_000, interval: 200 };
const named = (name) => `(name.value eq '${name}') and timeGrain eq duration'PT5M'`;
const sum = (points, field) => points.reduce((all, point) => all + point[field], 0);
const get = async (path) => (await fetch(server.management + path)).json();
let arm: ReturnType<typeof managementClient>;
let rids: string[];
let insights: typeof get;

async function all(pages) {
  const rows = [];
  for await (const row of pages) rows.push(row);
  return rows;
}

beforeAll(async () => {
  arm = managementClient(server.process);
  const container = await makeContainer(await makeDatabase(connect(SDKS[0].sdk, server)));
  for (const id of 'abc') await container.items.create({ id, pk: id });
  rids = [(await container.database.read()).resource._rid, (await container.read()).resource._rid];
  const { id } = await arm.databaseAccounts.get(...ACCOUNT);
  insights = (query) => get(`${id}/providers/Microsoft.Insights/metrics?api-version=2018-01-01&${query}`);
});

test('every route gives the same request count', async () => {
  const filter = named('Total Requests');
  for (const pages of [
    arm.databaseAccounts.listMetrics(...ACCOUNT, filter),
    arm.database.listMetrics(...ACCOUNT, rids[0], filter),
    arm.collectionRegion.listMetrics(...ACCOUNT, 'West US', ...rids, filter),
  ]) {
    expect(sum((await all(pages))[0].metricValues, 'count')).toBe(3);
  }
  const [series] = (await insights("metricnames=TotalRequests&$filter=StatusCode eq '*'")).value[0]
    .timeseries;
  expect([series.metadatavalues[0].value, sum(series.data, 'count')]).toEqual(['201', 3]);
  expect((await get('/slas')).account.summary.requests).toBe(3);
});

test('definitions, usages, partitions and staleness; the probes stay hidden', async () => {
  await expect.poll(async () => (await get('/slas')).account.summary.probes, PATIENTLY).toBeGreaterThan(0);
  await server.faults.quiesce();
  expect(await all(arm.sqlResources.listSqlDatabases(...ACCOUNT))).toHaveLength(1);
  const definitions = await all(arm.databaseAccounts.listMetricDefinitions(...ACCOUNT));
  expect(definitions.map(({ name }) => name.value)).toContain('Service Availability');
  const [{ bytes }] = (await get('/slas')).storage;
  expect(await all(arm.collection.listUsages(...ACCOUNT, ...rids))).toMatchObject([{ currentValue: bytes }]);
  const partitions = await all(
    arm.collectionPartition.listMetrics(...ACCOUNT, ...rids, named('Max RUs Per Second')),
  );
  expect(partitions).toMatchObject([{ partitionKeyRangeId: '0' }]);
  const filter = named('Probabilistic Bounded Staleness');
  const [pair] = await all(arm.percentileSourceTarget.listMetrics(...ACCOUNT, 'West US', 'East US', filter));
  expect(pair.metricValues[0].p99).toBeGreaterThanOrEqual(pair.metricValues[0].p10);
});

test.each(['metricnames=Nope', 'interval=PT0M', 'timespan=x/y', 'timespan=P9999D', '$filter=Region gt 1'])(
  'a query with %s is refused',
  async (query) => expect((await insights(query)).error.code).toBe('BadRequest'),
);

test('a metric alert notifies its action group, and resolves when deleted', async () => {
  const { id } = await arm.databaseAccounts.get(...ACCOUNT);
  const { path, received } = await createAlert(server.process, id, 'TotalRequests', 2);
  const { value } = await provide(server.process, 'GET', `${path}/status`);
  expect(value).toMatchObject([{ properties: { status: 'Unhealthy' } }]);
  await provide(server.process, 'DELETE', path);
  await expect.poll(() => received, PATIENTLY).toEqual(['TotalRequests Fired', 'TotalRequests Resolved']);
});
