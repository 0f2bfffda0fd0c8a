import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { differingTerms } from './term-difference.ts';
import { TermList } from './term-list.ts';

function listOf(terms: string[]): TermList {
  const list = new TermList();
  for (const term of terms) list.addText(term);
  const copy = new TermList();
  copy.addText('left over');
  copy.copyFrom(list);
  return copy;
}

test('the differing terms are those that only one list has, wherever they stand', async () => {
  const term = fc.string({ unit: fc.constantFrom('a', '\0', '\xff'), maxLength: 6 });
  const terms = fc.uniqueArray(term, { maxLength: 60, size: 'max' });
  await fc.assert(
    fc.property(terms, terms, fc.nat(60), (old, others, kept) => {
      const now = [...new Set([...old.slice(0, kept), ...others])];
      const [gone, fresh] = differingTerms(listOf(old), listOf(now));
      expect(gone.map((place) => old[place])).toEqual(old.filter((one) => !now.includes(one)));
      expect(fresh.map((place) => now[place])).toEqual(now.filter((one) => !old.includes(one)));
    }),
  );
});
