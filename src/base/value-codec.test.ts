import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteReader, ByteWriter } from './byte-codec.ts';
import { readValue, writeValue } from './value-codec.ts';

function encode(value) {
  const writer = new ByteWriter();
  writeValue(writer, value);
  return writer.finish();
}
const roundTrip = (value) => readValue(new ByteReader(encode(value)));

test('a value arrives as its structured clone would', async () => {
  const kinds = { withBigInt: true, withDate: true, withMap: true, withSet: true, withNullPrototype: true };
  await fc.assert(
    fc.property(fc.anything({ ...kinds, maxDepth: 2, stringUnit: 'grapheme-ascii' }), (value) => {
      expect(roundTrip(value)).toEqual(structuredClone(value));
    }),
  );
});

test.each([
  ['-0 and large numbers', [-0, 0, -1, 2 ** 53, 2 ** 53 - 1, Number.NaN]],
  ['lone surrogates', { '\ud800': 'a\udc00', pair: '\ud83d\ude00' }],
  ['a property named __proto__', JSON.parse('{"__proto__":{"a":1}}')],
  ['an undefined property', { a: undefined }],
  ['repeated names', [{ a: { a: 1, b: 2 } }, { b: 3, c: 4 }]],
  ['bytes', [Buffer.from('ab'), new Uint8Array([1]), new Float64Array([1.5, 2.5]).subarray(1)]],
])('it keeps %s', (_, value) => {
  expect(roundTrip(value)).toStrictEqual(value);
});

test('the bytes of the format are fixed, because nodes of two releases exchange them', () => {
  expect(encode([{ id: 300 }, { id: 'é' }, null]).toString('hex')).toBe(
    '0903' + '0a01000702696404ac02' + '0a01000702c3a9' + '01',
  );
});

test('functions, cycles and false lengths are refused', () => {
  const cycle = [];
  cycle.push(cycle);
  expect(() => encode({ call() {} })).toThrow(TypeError);
  expect(() => encode(cycle)).toThrow(RangeError);
  expect(() => readValue(new ByteReader(Buffer.from('09ffffffff0f00', 'hex')))).toThrow(RangeError);
});
