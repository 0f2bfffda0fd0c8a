import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { TermList } from './term-list.ts';

test('a term list keeps each term once, whether it is short or long', async () => {
  const term = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), minLength: 1, maxLength: 3 });
  const list = new TermList();
  await fc.assert(
    fc.property(fc.array(term, { minLength: 60 }), (terms) => {
      list.clear();
      for (const text of terms) {
        list.reserve(text.length);
        list.length += list.bytes.write(text, list.length);
        list.endOnce();
      }
      expect(list.texts()).toEqual([...new Set(terms)]);
    }),
  );
});
