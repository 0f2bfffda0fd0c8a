import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { TermList } from '../term-list.ts';
import { TermTable } from './term-table.ts';

/** One table for all tests: clearing it must leave no earlier terms. */
const table = new TermTable();

function check(texts: readonly (readonly string[])[]): void {
  table.clear();
  const numbers = texts.flatMap((terms) => {
    const list = new TermList();
    for (const term of terms) list.addText(term);
    return terms.map((_, place) => table.numberOf(list, list.startOf(place), list.startOf(place + 1)));
  });
  expect(table.terms.texts()).toEqual([...new Set(texts.flat())]);
  expect(numbers.map((number) => table.terms.textOf(number))).toEqual(texts.flat());
}

test('equal terms get the same number, and different terms different ones', async () => {
  const term = fc.string({ unit: fc.constantFrom('\0', 'a', '\xff', 'long'.repeat(20)), maxLength: 6 });
  await fc.assert(fc.property(fc.array(fc.array(term), { minLength: 30 }), check));
});

test('terms with colliding hashes get different numbers', () => {
  const terms = Array.from({ length: 200 }, (_, n) => {
    // The second word cancels the effect of the first on the hash.
    const product = Math.imul(8 ^ n, 0x9e3779b1);
    return Buffer.from(Int32Array.of(n, product ^ (product >>> 15)).buffer).toString('latin1');
  });
  check([terms, terms]);
});
