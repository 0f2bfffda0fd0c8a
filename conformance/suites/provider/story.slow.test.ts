import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import {
  accountIn,
  connectionOf,
  locations,
  managementClient,
  POLICIES,
  policy,
  provide,
} from '../../harness/provider.ts';
import { connect, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';
import { createAlert } from '../../harness/webhook-listener.ts';

const [{ sdk }] = SDKS;
const SHOP = ['orrery', 'shop'] as const;
const ORDERS = [...SHOP, 'sales', 'orders'] as const;
const [SYDNEY, MELBOURNE] = ['Australia East', 'Australia Southeast'];
const server = TestedServer.during({ flags: ['--regions', 'West US'], spareRegions: [SYDNEY, MELBOURNE] });
const PATIENTLY = { timeout: 60_000 };

/** Writes until stopped, and records which writes were acknowledged. */
function startLoad(container) {
  const acknowledged = [];
  const failures = [];
  let isStopped = false;
  const running = (async () => {
    for (let n = 0; !isStopped; n++) {
      await container.items.create({ id: String(n) }).then(
        () => acknowledged.push(String(n)),
        (error) => failures.push(error.message),
      );
      await sleep(20);
    }
  })();
  return {
    progresses: () =>
      expect.poll(() => acknowledged.length, PATIENTLY).toBeGreaterThan(acknowledged.length + 2),
    async stop() {
      isStopped = true;
      await running;
      return { acknowledged, failures };
    },
  };
}

test('an account grows, meets a fence, fails over, scales and alerts under load', async ({
  onTestFinished,
}) => {
  const arm = managementClient(server.process);
  const { databaseAccounts: accounts, sqlResources: sql } = arm;
  const update = (properties) => accounts.beginUpdateAndWait(...SHOP, properties);
  await accounts.beginCreateOrUpdateAndWait(...SHOP, accountIn(SYDNEY));
  await sql.beginCreateUpdateSqlDatabaseAndWait(...SHOP, 'sales', { resource: { id: 'sales' } });
  await sql.beginCreateUpdateSqlContainerAndWait(...ORDERS, {
    resource: { id: 'orders', partitionKey: { paths: ['/id'] } },
  });
  const connection = await connectionOf(arm, 'shop');
  const ordersAt = (request) =>
    connect(sdk, { ...connection, ...request })
      .database('sales')
      .container('orders');
  const load = startLoad(ordersAt({}));
  onTestFinished(load.stop);
  await load.progresses();

  await provide(
    server.process,
    'PUT',
    `${POLICIES}/australia-only`,
    policy('allowed-boundaries', 'boundaries', ['Australia']),
  );
  const { readLocations } = await update({ locations: locations(SYDNEY, MELBOURNE) });
  expect(readLocations).toMatchObject(locations(SYDNEY, MELBOURNE));
  await expect(update({ locations: locations(SYDNEY, MELBOURNE, 'West US') })).rejects.toMatchObject({
    statusCode: 403,
    code: 'RequestDisallowedByPolicy',
    message: expect.stringContaining('australia-only'),
  });

  const alert = await createAlert(server.process, (await accounts.get(...SHOP)).id, 'RegionFailover', 0);
  await accounts.beginFailoverPriorityChangeAndWait(...SHOP, {
    failoverPolicies: locations(MELBOURNE, SYDNEY),
  });
  expect((await accounts.get(...SHOP)).writeLocations).toMatchObject(locations(MELBOURNE));
  await load.progresses();

  await sql.beginUpdateSqlContainerThroughputAndWait(...ORDERS, { resource: { throughput: 20_000 } });
  await expect
    .poll(async () => (await sql.getSqlContainerThroughput(...ORDERS)).resource, PATIENTLY)
    .toMatchObject({ throughput: 20_000, offerReplacePending: 'false' });
  expect((await update({ enableMultipleWriteLocations: true })).writeLocations).toHaveLength(2);
  await load.progresses();

  await expect.poll(() => alert.received, PATIENTLY).toEqual(['RegionFailover Fired']);

  const { acknowledged, failures } = await load.stop();
  expect(failures).toEqual([]);
  for (const { documentEndpoint } of readLocations) {
    const { items } = ordersAt({ endpoint: documentEndpoint.replace('https:', 'http:'), isPinned: true });
    const ids = async () => (await items.query('SELECT VALUE c.id FROM c').fetchAll()).resources.sort();
    await expect.poll(ids, PATIENTLY).toEqual(acknowledged.sort());
  }
}, 180_000);
