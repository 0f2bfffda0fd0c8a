import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RowMemo } from './columns.ts';

test('a memo of any size returns only results of rows with the same values', async () => {
  const rows = fc.array(fc.tuple(fc.nat(4), fc.nat(4)), { minLength: 40, maxLength: 80 });
  const property = fc.property(rows, fc.integer({ min: 1, max: 30 }), (pairs, slots) => {
    const column = (at) => ({
      path: [],
      codes: Uint32Array.from(pairs, (pair) => pair[at]),
      values: [undefined, 1, 2, 3, 4],
    });
    const memo = new RowMemo([column(0), column(1)], slots);
    for (const [row, pair] of pairs.entries()) {
      expect(memo.get(row) ?? pair).toEqual(pair);
      memo.set(row, pair);
      expect(memo.get(row)).toBe(pair);
    }
  });
  await fc.assert(property, { seed: 51, numRuns: 40 });
});
