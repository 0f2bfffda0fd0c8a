import { expect, test } from 'vitest';
import { baseWriteCharge, readCharge, sizeCharge } from './charge.ts';

test.each([
  [0, 1, 4.95, 4.95],
  [1024, 1, 4.95, 4.95],
  [1025, 1.05, 6.29, 4.95],
  [6600, 1.33, 7.05, 6.9],
  [16_384, 1.67, 9.52, 9.52],
  [100_200, 9.95, 48.19, 36.17],
  [2 ** 21, 291.8, 1250, 1250],
  [2 ** 24, 291.8, 1250, 1250],
])('a size of %i bytes is rounded up, except in the base charge', (bytes, read, write, base) => {
  expect([readCharge(bytes).charge, sizeCharge(bytes), baseWriteCharge(bytes)]).toEqual([read, write, base]);
});
