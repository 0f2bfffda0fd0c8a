// Travelling devices with the Table client: a tracker reports to the nearest region, and no reading is lost.
import assert from 'node:assert/strict';
import { TableClient } from '@azure/data-tables';
import { start } from 'orrery';

const db = await start({ regions: ['West US', 'Japan East'] });
const [west, japan] = db.regions.map(({ apis }) =>
  TableClient.fromConnectionString(apis.table, 'trackers', { allowInsecureConnection: true }),
);
const report = (region, rowKey, values) =>
  region.upsertEntity({ partitionKey: 'crate-7', rowKey, ...values }, 'Merge');
await west.createTable();
await report(west, 'state', { place: 'depot' });
await db.quiesce();

await db.fault({ kind: 'cut', from: 'West US', to: 'Japan East' });
await report(west, 'reading-1', { celsius: 4 });
await report(west, 'state', { place: 'Seattle', firmware: 2 });
await report(japan, 'reading-2', { celsius: 6 });
await report(japan, 'state', { place: 'Tokyo' });
console.log(
  'Behind the cut, West US last saw the crate in',
  (await west.getEntity('crate-7', 'state')).place,
);

await db.quiesce(); // heals the cut, and waits for replication
for (const region of [west, japan]) {
  const rows = [];
  for await (const row of region.listEntities()) rows.push(row);
  const [first, second, { place, firmware }] = rows;
  const crate = { readings: [first.celsius, second.celsius], place, firmware };
  console.log('Healed, a region shows', crate);
  // The later place wins, and the property that only one region changed stays.
  assert.deepEqual(crate, { readings: [4, 6], place: 'Tokyo', firmware: 2 });
}
await db.stop();
