import { expect, test } from 'vitest';
import { readCharge, sizeCharge } from './charge.ts';

test.each([
  [0, 1, 4.95],
  [1024, 1, 4.95],
  [1025, 1.05, 6.29],
  [6600, 1.33, 7.05],
  [16_384, 1.67, 9.52],
  [100_200, 9.95, 48.19],
  [2 ** 21, 291.8, 1250],
  [2 ** 24, 291.8, 1250],
])('a size of %i bytes is rounded up', (bytes, read, write) => {
  expect([readCharge(bytes), sizeCharge(bytes)]).toEqual([read, write]);
});
