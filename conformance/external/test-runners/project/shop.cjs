// The tests that every runner gets. Each passes only after a reset, whichever has run before it.
const assert = require('node:assert/strict');
const { CosmosClient } = require('@azure/cosmos');

const OPTIONS = { regions: ['A', 'B'], write: 'single', seed: 'seed' };

/** Writes at the first region's own endpoint. */
async function order({ regions, key }) {
  const connectionPolicy = { enableEndpointDiscovery: false };
  const client = new CosmosClient({ endpoint: regions[0].endpoint, key, connectionPolicy });
  const orders = client.database('shop').container('orders');
  await orders.items.create({ id: '2', total: 5 });
  const { resources } = await orders.items.query('SELECT VALUE SUM(c.total) FROM c').fetchAll();
  client.dispose();
  assert.equal(resources[0], 17);
}

const TESTS = Object.entries({
  async 'fails over'(db) {
    await order(db);
    await db.failover('B');
  },
  async 'retries a 429'(db) {
    const rule = await db.fault({
      kind: 'request',
      match: { operation: 'create' },
      effect: 'throttle',
      count: 1,
    });
    await order(db);
    assert.equal(await rule.hits(), 1);
  },
  async 'tells why a call has failed'(db) {
    await order(db);
    await assert.rejects(db.failover('C'), /has no region 'C'/);
  },
});

module.exports = { OPTIONS, TESTS };
