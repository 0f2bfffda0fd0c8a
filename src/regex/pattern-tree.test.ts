import { expect, test } from 'vitest';
import { compilePattern } from './compiled-pattern.ts';

const firstMatch = (pattern, modifiers, text) =>
  [...compilePattern(pattern, modifiers, false).matches(text)].find(Boolean)?.groups[0];

test.each([
  ['a{01}', '', 'aa', 'a'],
  ['ba{00,010}', '', 'baa', 'baa'],
  ['a{2}{2}', '', 'aaaaa', 'aaaa'],
  ['a{01', '', 'a{01', 'a{01'],
  ['[{01}]+', '', '{0}', '{0}'],
  ['a\\{01}', '', 'a{01}', 'a{01}'],
  ['a\\Q\\E+', '', 'aa', 'aa'],
  ['\\Qa.\\E+', '', 'a..', 'a..'],
  ['a+ ? # lazy', 'x', 'aa', 'a'],
  ['a{ 2}', 'x', 'aa a{2}', 'a{2}'],
  ['(?U)a+b+?', '', 'abb', 'abb'],
  ['[.-\\s]+', '', 'a. -b', '. -'],
  ['[]\\h]+', '', 'a] \tb', '] \t'],
  ['\\cj\\e\\N', '', '\n\x1bx', '\n\x1bx'],
  ['\\x9(?:a)', '', '\ta', '\ta'],
  ['a\\R', '', 'a\r\n', 'a\r\n'],
  ['a(?-i)b(?s).', 'i', 'AB\n Ab\n', 'Ab\n'],
])('every matcher reads /%s/%s alike', (pattern, modifiers, text, match) => {
  expect(firstMatch(pattern, modifiers, text), 'the library').toBe(match);
  expect(firstMatch(pattern, modifiers, '_'.repeat(30_000) + text), 'the NFA').toBe(match);
  expect(firstMatch(`(?!_)${pattern}`, modifiers, text), 'backtracking').toBe(match);
});

test.each(['{2}', 'a(?i)*', '(?<n>a)(?<n>b)', 'a{2,1}', '[]\\s', '[z-a]', 'a)', '(a', '\\y', '\\p(?:L)'])(
  'every matcher finds /%s/ invalid',
  (pattern) => {
    for (const one of [pattern, `(?!_)|${pattern}`]) expect(compilePattern(one, '', true)).toBeUndefined();
  },
);
