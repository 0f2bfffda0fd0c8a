// Fraud scores with the NoSQL client: each region scores a card without waiting, and the merge reveals the
// pattern.
import assert from 'node:assert/strict';
import { CosmosClient } from '@azure/cosmos';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'North Europe'] });
const connectionPolicy = { enableEndpointDiscovery: false };
const clients = db.regions.map(
  ({ endpoint }) => new CosmosClient({ endpoint, key: db.key, connectionPolicy }),
);
const { database } = await clients[0].databases.create({ id: 'bank' });
await database.containers.create({ id: 'cards', partitionKey: '/id' });
const [west, north] = clients.map((client) => client.database('bank').container('cards'));
await west.items.create({ id: '4242', score: 0, signals: [] });
await db.quiesce();

const flag = (cards, signal, points) =>
  cards.item('4242', '4242').patch([
    { op: 'incr', path: '/score', value: points },
    { op: 'add', path: '/signals/-', value: signal },
  ]);
const query = 'SELECT c.id, c.score, c.signals FROM c WHERE c.score >= 100';
const suspects = async (cards) => (await cards.items.query(query).fetchAll()).resources;

await db.fault({ kind: 'isolate', region: 'North Europe' });
await flag(west, 'new device', 60);
await flag(north, 'large withdrawal', 55);
assert.deepEqual([await suspects(west), await suspects(north)], [[], []]);
console.log('Behind the cut, neither region finds the card suspect.');

await db.quiesce(); // heals the cut, and waits for replication
const [card] = await suspects(west);
console.log('Healed, both do:', card);
assert.deepEqual([card.score, card.signals.length], [115, 2]);
assert.deepEqual(await suspects(north), [card]);
await db.stop();
