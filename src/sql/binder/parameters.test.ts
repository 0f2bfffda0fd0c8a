import { expect, test } from 'vitest';
import type { Json } from '../../base/index.ts';
import { VALUE_DEPTH_MAX } from '../../scan/index.ts';
import { parameterSize, prepareParameters } from './parameters.ts';

const nested = (depth: number): Json => (depth === 0 ? 1 : [nested(depth - 1)]);
const sizeOf = (value: Json) => parameterSize({ name: '@p', value });

test('an out-of-range or too deeply nested parameter is refused, at any depth', () => {
  for (const value of [Infinity, [1, { a: [-Infinity] }]])
    expect(() => sizeOf(value)).toThrow("'@p' holds a number");
  expect(() => sizeOf(nested(VALUE_DEPTH_MAX + 1))).toThrow('nested too deeply');
  expect(sizeOf(nested(VALUE_DEPTH_MAX))).toBe(9);
  expect(sizeOf([['abc', null], { a: 'de', b: true }])).toBe(4 + 9 + 3 + 9);
});

test('checking a long list yields to other work, and is done only once', async () => {
  let turns = 0;
  const turn = async () => {
    turns++;
  };
  const value = Array.from({ length: 100_000 }, (_, i) => i);
  await prepareParameters([{ name: '@p', value }], turn);
  expect(turns).toBeGreaterThan(10);
  expect(prepareParameters([{ name: '@p', value }], turn)).toBeUndefined();
  expect(prepareParameters([{ name: '@p', value: 'text' }], turn)).toBeUndefined();
  value.push(Infinity);
  const changed = [{ name: '@p', value: [...value] }];
  await expect(prepareParameters(changed, turn)).rejects.toThrow('out of range');
});
