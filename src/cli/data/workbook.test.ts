import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

import { openItems } from '../files/item-rows.ts';
import { bytesInMemory } from '../files/text-file.ts';
import { sha256 } from './disk-file.ts';

const WORKBOOK = readFileSync(new URL('./workbook.test.xlsx', import.meta.url));

async function read(bytes, options = {}) {
  const notes = [];
  const { rows } = await openItems(bytesInMemory('book.xlsx', bytes), {
    sha256,
    note: (note) => notes.push(note),
    ...options,
  });
  return { rows: Array.from(rows, ({ line, item }) => [line, item]), notes };
}

test("a sheet's cells keep their types, below a title", async () => {
  expect(await read(WORKBOOK, { sheet: 'Orders' })).toEqual({
    rows: [
      [4, { id: '1', name: 'José', zip: '42', price: 0.25, isNew: true, at: '2030-01-02' }],
      [5, { id: '2', name: 'a\nb', zip: '007', price: 20, at: '2030-01-02T03:04:05' }],
    ],
    notes: [expect.stringContaining('the header is line 3')],
  });
  expect((await read(WORKBOOK, { sheet: 'Other' })).rows).toEqual([[2, { id: 'x', n: '5' }]]);
});

test('a second table, a wrong sheet and a damaged workbook are refused by name', async () => {
  await expect(read(WORKBOOK)).rejects.toThrow("'Other' has a table; choose with --sheet");
  await expect(read(WORKBOOK, { sheet: 'None' })).rejects.toThrow("the sheets are 'Orders', 'Other'");
  await expect(read(WORKBOOK.subarray(0, 500))).rejects.toThrow('no readable .xlsx workbook');
});
