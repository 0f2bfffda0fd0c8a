import { expect } from 'vitest';

// `toEqual` walks a buffer byte by byte through an iterator, which dominates the time of tests that compare
// item bodies. This shortcut accepts equal buffers and leaves every other pair to the default comparison.
expect.addEqualityTesters([
  (a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) && a.equals(b) ? true : undefined),
]);
