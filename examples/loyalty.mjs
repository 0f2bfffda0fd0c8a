// Loyalty with the MongoDB driver: points add up in every region, and one region grants each award once.
import assert from 'node:assert/strict';
import { MongoClient } from 'mongodb';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'North Europe', 'Japan East'], latency: 20 });
const clients = db.regions.map(({ apis }) => new MongoClient(apis.mongo));
const clubs = clients.map((client) => client.db('club'));
await clubs[0].collection('members').insertOne({ _id: 'ada', points: 0 });
await db.quiesce();

await db.fault({ kind: 'isolate', region: 'Japan East' });
for (const club of clubs)
  await club.collection('members').updateOne({ _id: 'ada' }, { $inc: { points: 40 } });
await db.quiesce(); // heals the cut, and waits for replication
const { points } = await clubs[0].collection('members').findOne();
console.log(`Ada has earned ${points} points in three regions, one of them cut off.`);
assert.equal(points, 120);

/** Returns whether this region has granted the award, and so has to send the voucher. */
async function award(club) {
  if ((await club.collection('members').findOne()).points < 100) return false;
  const grant = { $setOnInsert: { voucher: 'free night' } };
  return (
    (await club.collection('awards').updateOne({ _id: 'ada:100' }, grant, { upsert: true })).upsertedCount ===
    1
  );
}

const vouchers = (await Promise.all(clubs.map(award))).filter(Boolean).length;
console.log(`All three regions have tried to award her at once, and sent ${vouchers} voucher.`);
assert.equal(vouchers, 1);

for (const client of clients) await client.close();
await db.stop();
