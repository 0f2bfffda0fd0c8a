import fc from 'fast-check';
import { expect, test } from 'vitest';
import { TermTable } from './term-table.ts';

function check(texts: readonly (readonly string[])[]): void {
  const table = new TermTable();
  const numbers: number[] = [];
  for (const terms of texts) {
    table.look(terms.join(''));
    let from = 0;
    for (const { length } of terms) {
      numbers.push(table.numberOf(from, length));
      from += length;
    }
  }
  expect(table.terms).toEqual([...new Set(texts.flat())]);
  expect(numbers.map((number) => table.terms[number])).toEqual(texts.flat());
}

test('equal terms have one number, and no others', () => {
  const term = fc.string({ unit: fc.constantFrom('\0', 'a', '\xff', 'long'.repeat(20)), maxLength: 6 });
  fc.assert(fc.property(fc.array(fc.array(term), { minLength: 30 }), check));
});

test('also terms that were made to have one hash', () => {
  const terms = Array.from({ length: 200 }, (_, n) => {
    // The second word takes back what the first has done to the hash.
    const product = Math.imul(8 ^ n, 0x9e3779b1);
    return Buffer.from(Int32Array.of(n, product ^ (product >>> 15)).buffer).toString('latin1');
  });
  check([terms, terms]);
});
