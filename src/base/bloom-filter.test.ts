import { expect, test } from 'vitest';
import { BloomFilter } from './bloom-filter.ts';

const texts = (name: string) => Array.from({ length: 50_000 }, (_, n) => `${name} é/${n}`);

test.each([1, 1_000, 50_000])('made for %i texts, it has all that were added and few others', (expected) => {
  const filter = new BloomFilter(expected);
  for (const text of texts('in')) filter.add(text);
  expect(texts('in').filter((text) => !filter.mayHave(text))).toEqual([]);
  expect(texts('out').filter((text) => filter.mayHave(text)).length).toBeLessThan(1_500);
});

test('a text that is added again takes no room', () => {
  const filter = new BloomFilter(10);
  for (const text of ['a', 'b', 'a', '', '']) filter.add(text);
  expect(filter.size).toBe(3);
});
