import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SeenTerms } from './seen-terms.ts';

test('among few terms and many, each is new once', () => {
  const term = fc.string({ unit: fc.constantFrom('a', 'b', 'c'), minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.array(term, { minLength: 60 }), (terms) => {
      const seen = new SeenTerms();
      const sink = { bytes: Buffer.alloc(1_000), length: 0 };
      for (const text of terms) {
        const start = sink.length;
        sink.length += sink.bytes.write(text, start);
        if (seen.isRepeated(sink, start)) sink.length = start;
      }
      expect(sink.bytes.toString('latin1', 0, sink.length)).toBe([...new Set(terms)].join(''));
    }),
  );
});
