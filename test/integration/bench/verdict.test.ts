import { expect, test } from 'vitest';
import { verdictOf } from '../../../bench/against/verdict.mjs';

/** The machine's speed differs between the pairs. */
const verdict = (...ratios) => verdictOf(ratios.map((ratio, at) => [ratio * 100 * (at + 1), 100 * (at + 1)]));

test('equal builds pass, within the noise', () => {
  const { ratio, noise, ...rest } = verdict(1.02, 1 / 1.02, 1.02, 1 / 1.02);
  expect(ratio).toBeCloseTo(1, 6);
  expect(noise).toBeCloseTo(0.0364, 3);
  expect(rest).toMatchObject({ isFailed: false, isClear: false });
});

test('a slowdown of 10 % fails, and a gain passes', () => {
  expect(verdict(1.08, 1.12, 1.1, 1.09)).toMatchObject({ isFailed: true, isClear: true });
  expect(verdict(0.9, 0.92, 0.91, 0.89)).toMatchObject({ isFailed: false, isClear: true });
});
