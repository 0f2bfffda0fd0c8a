import { expect, test } from 'vitest';
import { RecentBatches } from './recent-batches.ts';

test('a lower limit keeps only the newest batches', () => {
  const recent = new RecentBatches();
  const data = Buffer.alloc(100_000);
  recent.bytesMax = () => 1 << 20;
  for (let lsn = 1; lsn <= 100; lsn++) recent.add({ partition: 2, firstLsn: lsn, lastLsn: lsn, data });
  const kept = [...recent.from(2, 1)];
  expect(kept.length).toBeLessThanOrEqual(12);
  expect(kept.at(-1).lastLsn).toBe(100);
});
