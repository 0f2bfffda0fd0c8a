import fc from 'fast-check';
import { expect, test } from 'vitest';
import { numberArrayIn } from './number-array.ts';

const read = (text: string) => numberArrayIn(Buffer.from(` ${text}`), 1);

test('it gives the doubles of JSON.parse', () => {
  const literal = fc
    .tuple(fc.double({ min: -1e6, max: 1e6, noNaN: true }), fc.integer({ min: 0, max: 9 }), fc.nat(12))
    .map(([x, decimals, exponent]) => x.toFixed(decimals) + (exponent > 0 ? `e-${exponent}` : ''));
  fc.assert(
    fc.property(fc.array(literal, { minLength: 1 }), (literals) => {
      const text = `[${literals.join(', ')}]`;
      expect(read(text)).toEqual(JSON.parse(text));
    }),
  );
});

test.each(['[]', '[1,null]', '[[1]]', '["1"]', '[1e5]', '[1e-30]', '[0.12345678901234567]', '[1 ]'])(
  'it leaves %s to JSON.parse',
  (text) => expect(read(text)).toBeUndefined(),
);
