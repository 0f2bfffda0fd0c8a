// Needs Orrery and @azure/cosmos (see docs/start/clients.md). Run it with: node --test conflict.test.mjs
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { CosmosClient } from '@azure/cosmos';
import { start } from 'orrery';

test('two regions that change one order while cut off leave a conflict', async (t) => {
  const seed = fileURLToPath(new URL('seed.json', import.meta.url));
  const db = await start({ regions: ['West US', 'North Europe'], seed });
  t.after(() => db.stop());
  const [west, north] = db.regions.map(({ endpoint }) => {
    const connectionPolicy = { enableEndpointDiscovery: false };
    return new CosmosClient({ endpoint, key: db.key, connectionPolicy }).database('shop').container('orders');
  });
  const statusIn = async (orders) => (await orders.item('1', 'ada').read()).resource.status;

  await db.fault({ kind: 'isolate', region: 'West US' });
  await west.items.upsert({ id: '1', customer: 'ada', status: 'cancelled' });
  await north.items.upsert({ id: '1', customer: 'ada', status: 'shipped' });
  await db.quiesce(); // heals the cut and waits for replication

  // Both regions show the same winner, and the conflict feed keeps the other version.
  const winner = await statusIn(west);
  assert.equal(await statusIn(north), winner);
  const { resources: conflicts } = await west.conflicts.readAll().fetchAll();
  const losers = conflicts.map(({ content }) => JSON.parse(content).status);
  assert.deepEqual([winner, ...losers].sort(), ['cancelled', 'shipped']);

  await db.reset();
  assert.equal(await statusIn(north), 'open');
});
