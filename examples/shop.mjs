// A shop with the MongoDB driver: a sale has a condition and never oversells, even when the region
// that decides it dies. Carts work in every region.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'North Europe', 'Japan East'], latency: 20 });
const clients = db.regions.map(({ apis }) => new MongoClient(apis.mongo));
const shops = clients.map((client) => client.db('shop'));
const [west, north, japan] = shops;
await west.collection('stock').insertOne({ _id: 'lamp', left: 10 });
await west.collection('carts').insertOne({ _id: 'ada', items: [] });
await db.quiesce();

async function buy(shop) {
  const sale = await shop
    .collection('stock')
    .updateOne({ _id: 'lamp', left: { $gt: 0 } }, { $inc: { left: -1 } });
  return sale.modifiedCount;
}

const sales = await Promise.all(Array.from({ length: 30 }, (_, n) => buy(shops[n % 3])));
const sold = sales.filter(Boolean).length;
console.log(`30 customers in three regions have bought ${sold} of 10 lamps.`);
assert.equal(sold, 10);

await db.fault({ kind: 'isolate', region: 'Japan East' });
await assert.rejects(buy(japan));
await japan.collection('carts').updateOne({ _id: 'ada' }, { $push: { items: 'bulb' } });
await west.collection('carts').updateOne({ _id: 'ada' }, { $push: { items: 'shade' } });
console.log('Cut off from the decider, Japan East cannot sell, but still fills carts.');

await db.quiesce(); // heals the cut, and waits for replication
const { items } = await japan.collection('carts').findOne();
console.log('Healed, the cart holds', items);
assert.deepEqual(items.toSorted(), ['bulb', 'shade']);
assert.equal((await japan.collection('stock').findOne()).left, 0);

// West US decides the sales. A majority has each of them, so another region can take over.
await west.collection('stock').updateOne({ _id: 'lamp', left: 0 }, { $set: { left: 2 } });
await db.killRegion('West US');
// Until then, a write with a condition fails. This one changes nothing, so it is safe to repeat.
const probe = (shop) => shop.collection('stock').deleteOne({ _id: 'lamp', left: -1 });
for (const shop of [north, japan]) while (!(await probe(shop).catch(() => false))) await sleep(200);
const late = await Promise.all([north, japan, north, japan].map(buy));
console.log(`West US has restocked 2 lamps and died. The others have sold ${late.filter(Boolean).length}.`);
assert.equal(late.filter(Boolean).length, 2);

for (const client of clients) await client.close();
await db.stop();
