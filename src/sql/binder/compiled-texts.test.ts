import { expect, test } from 'vitest';
import { TEXT_AT_ONCE } from '../syntax/parser.ts';
import { CompiledTexts } from './compiled-texts.ts';

test('a text seen once is evicted soon, and one seen again stays cached', () => {
  const texts = new CompiledTexts<number>();
  const others = (from: number) => {
    for (let i = from; i < from + 100; i++) texts.set(`other ${i}`, i);
  };
  texts.set('once', 1);
  expect(texts.get('once')).toBe(1);
  others(0);
  expect(texts.get('once')).toBeUndefined();
  texts.set('once', 2);
  others(100);
  expect(texts.get('once')).toBe(2);
});

test('a long text is cached on first use', () => {
  const texts = new CompiledTexts<number>();
  const long = 'x'.repeat(TEXT_AT_ONCE + 1);
  texts.set(long, 1);
  for (let i = 0; i < 100; i++) texts.set(`other ${i}`, i);
  expect(texts.get(long)).toBe(1);
});
