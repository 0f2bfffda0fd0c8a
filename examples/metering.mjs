// Metering with the NoSQL client: regions take blocks of a quota under a condition, and count their
// usage locally.
import assert from 'node:assert/strict';
import { CosmosClient } from '@azure/cosmos';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'North Europe', 'Japan East'], latency: 20 });
const connectionPolicy = { enableEndpointDiscovery: false };
const clients = db.regions.map(
  ({ endpoint }) => new CosmosClient({ endpoint, key: db.key, connectionPolicy }),
);
const { database } = await clients[0].databases.create({ id: 'billing' });
for (const [id, calls] of Object.entries({ quotas: 40, usage: 0 })) {
  const { container } = await database.containers.create({ id, partitionKey: '/id' });
  await container.items.create({ id: 'acme', calls });
}
await db.quiesce();

const tenant = (client, container) => client.database('billing').container(container).item('acme', 'acme');
const add = (value) => [{ op: 'incr', path: '/calls', value }];

/** Takes ten calls from the quota, and returns how many it got. */
async function reserve(client) {
  try {
    await tenant(client, 'quotas').patch({ condition: 'FROM c WHERE c.calls >= 10', operations: add(-10) });
    return 10;
  } catch (error) {
    if (error.code === 412) return 0;
    throw error;
  }
}

const grants = await Promise.all(
  clients.map(async (client) => (await reserve(client)) + (await reserve(client))),
);
console.log('Three regions have each asked for 20 of 40 calls, and got', grants);

for (const { name } of db.regions) await db.fault({ kind: 'isolate', region: name });
for (const [n, client] of clients.entries())
  for (let call = 0; call < grants[n]; call++) await tenant(client, 'usage').patch(add(1));

await db.quiesce(); // heals the cuts, and waits for replication
const { resource: usage } = await tenant(clients[2], 'usage').read();
console.log(`Cut off from each other, they have served and metered ${usage.calls} calls.`);
assert.equal(usage.calls, 40);
await db.stop();
