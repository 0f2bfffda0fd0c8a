import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { rowsOfPage } from './json-values.ts';

test('a page is cut into its rows, whatever their strings hold', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'\\"[]{},a\n') });
  const row = fc.oneof(fc.jsonValue({ maxDepth: 2 }), text, fc.dictionary(text, text));
  await fc.assert(
    fc.property(fc.array(row), fc.constantFrom(0, 2), (rows, indent) => {
      const page = JSON.stringify({ _rid: 'r', Documents: rows, _count: rows.length }, undefined, indent);
      expect(rowsOfPage(page)).toEqual(rows.map((one) => JSON.stringify(one)));
    }),
  );
});
