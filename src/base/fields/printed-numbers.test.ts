import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { endOfPrintedNumber } from './printed-numbers.ts';

const agrees = (text: string) =>
  endOfPrintedNumber(Buffer.from(`[${text}]`), 1) === (String(Number(text)) === text ? 1 + text.length : -1);

test('a number counts as printed only in the spelling of JSON.stringify', () => {
  const texts =
    '0 -0 0.0 -0.0 0e1 1.50 1E2 1e21 1e+21 0.000001 0.0000001 1e-7 9007199254740993 0.30000000000000004';
  expect(texts.split(' ').filter((text) => !agrees(text))).toEqual([]);
});

test('of the long decimals near a double, only its own text counts as printed', async () => {
  const random = fc.noBias(fc.tuple(fc.maxSafeNat(), fc.integer({ min: -24, max: 56 }), fc.nat(3)));
  const wrong = (await fc.sample(random, runs(8_000))).flatMap(([fraction, exponent, way]) => {
    const value = (1 + (way === 0 ? fraction % 3 : fraction) / 2 ** 53) * 2 ** exponent;
    const spellings = [15, 16, 17, 18].map((digits) => value.toPrecision(digits));
    const near = spellings.flatMap((text) => [...'0123456789'].map((last) => text.slice(0, -1) + last));
    return [String(value), String(-value), ...near].filter((text) => !agrees(text));
  });
  expect(wrong).toEqual([]);
});
