import { expect, test } from 'vitest';
import { translatePattern } from './pcre-pattern.ts';

test.each([
  ['a{01}', 'a{1}'],
  ['a{00,0100}', 'a{0,100}'],
  ['a{01', 'a{01'],
  ['[{01}]', '[{01}]'],
  ['a\\{01}', 'a\\{01}'],
])('only a count loses its leading zeros: %s', (pattern, source) => {
  expect(translatePattern(pattern, { isExtended: false })).toBe(source);
});
