import { expect, test } from 'vitest';
import { SeedingSum } from './seeding-sum.ts';

const copying = (copiedBytes, totalBytes) => ({ storage: { seeding: { copiedBytes, totalBytes } } });
const idle = { storage: {} };

test('the copied bytes of a region never fall while its shards retry, load and finish', () => {
  const sum = new SeedingSum();
  const readings = [
    [copying(50, 100), copying(10, 200)],
    [copying(100, 100), copying(0, 0)],
    [undefined, copying(40, 200)],
    [idle, copying(150, 200)],
  ];
  expect(readings.map((shards) => sum.update(shards))).toEqual(
    [60, 110, 140, 250].map((copiedBytes) => ({ copiedBytes, totalBytes: 300 })),
  );
});

test('a later seeding starts from zero', () => {
  const sum = new SeedingSum();
  sum.update([copying(100, 100), copying(200, 200)]);
  expect(sum.update([idle, idle])).toBeUndefined();
  expect(sum.update([copying(5, 20), idle])).toEqual({ copiedBytes: 5, totalBytes: 20 });
});
