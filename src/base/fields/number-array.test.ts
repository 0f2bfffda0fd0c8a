import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { numberArrayIn } from './number-array.ts';

const read = (text: string) => numberArrayIn(Buffer.from(` ${text}`), 1);

test('it gives the doubles of JSON.parse', async () => {
  const literal = fc
    .tuple(fc.double({ min: -1e6, max: 1e6, noNaN: true }), fc.integer({ min: 0, max: 9 }), fc.nat(12))
    .map(([x, decimals, exponent]) => x.toFixed(decimals) + (exponent > 0 ? `e-${exponent}` : ''));
  await fc.assert(
    fc.property(fc.array(literal, { minLength: 1 }), (literals) => {
      const text = `[${literals.join(', ')}]`;
      expect(read(text)).toEqual(JSON.parse(text));
    }),
  );
});

test('it rounds long numbers as JSON.parse does, also next to a tie', async () => {
  const float = fc.float({ min: -8, max: 8, noNaN: true }).map(String);
  const long = fc.tuple(fc.nat(1e6), fc.stringMatching(/^\d{14,26}$/)).map((parts) => parts.join('.'));
  const ties = ['4503599627370496.5', '4503599627370497.5', '562949953421312.0625', '1E5', '-0.0', '1e-400'];
  await fc.assert(
    fc.property(fc.array(fc.oneof(float, long), { size: 'large' }), (literals) => {
      const text = `[${[...ties, ...literals]}]`;
      expect(read(text)).toEqual(JSON.parse(text));
    }),
  );
});

test.each(['[]', '[1,null]', '[[1]]', '["1"]', '[12345678901234567]', '[1 ]'])(
  'it leaves %s to JSON.parse',
  (text) => expect(read(text)).toBeUndefined(),
);
