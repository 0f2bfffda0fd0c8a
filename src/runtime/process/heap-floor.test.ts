import { expect, test } from 'vitest';
import { growthPercent } from './heap-floor.ts';

test.each([
  [8, 300],
  [40, 220],
  [64, 100],
  [100, 0],
  [1_000, 0],
])('a heap of %i MiB may grow by %i percent, where 0 is the choice of V8', (mib, percent) => {
  expect(growthPercent(mib * 2 ** 20)).toBe(percent);
});
