import { expect, test } from 'vitest';
import { finish } from '../base/index.ts';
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

// The groups are those that mongod 7 gives.
test.each([
  ['^(\\()?\\d+(?(1)\\))$', '(12)', ['(12)', '(']],
  ['(?<n>a)?(?(<n>)b|c)', 'ac', ['c', undefined]],
  ["(?<n>a)?(?('n')b|c)", 'ab', ['ab', 'a']],
  ['(?<n>a)?(?(n)b|c)', 'ab', ['ab', 'a']],
  ['(a)?(?(-1)b|c)', 'ab', ['ab', 'a']],
  ['(?(+1)b|c)(a)', 'ca', ['ca', 'a']],
  ['(?(?=a)ab|c)', 'ac', ['c']],
  ['(?(?!a)c|ab)', 'ab', ['ab']],
  ['(?(?<=x)a|b)', 'xa', ['a']],
  ['(?(?<!x)b|a)', 'xa', ['a']],
  ['(?(?=(a))ab|c)', 'ab', ['ab', 'a']],
  ['(?(?!(a))c|ab)', 'ab', ['ab', 'a']],
  ['(?(DEFINE)(?<d>\\d+))x(?&d)', 'x12', ['x12', undefined]],
  ['(?(R)a|b(?R)?)', 'ba', ['ba']],
  ['((?(R1)a|b(?1)))', 'ba', ['ba', 'ba']],
  ['(?<n>(?(R&n)a|b(?&n)))', 'ba', ['ba', 'ba']],
  ['(?(R0)a|b(?R))', 'ba', ['ba']],
  ['(a(?(1)b|c))+', 'acab', ['acab', 'ab']],
  ['(?|(a)|(b))(c)', 'bc', ['bc', 'b', 'c']],
  ['(?|(a)(b)|(c))(d)\\3', 'cdd', ['cdd', 'c', undefined, 'd']],
  ['(?|(a)|(b))\\1', 'bb', ['bb', 'b']],
  ['(?|(abc)|(def))(?1)', 'defabc', ['defabc', 'def']],
  ['(?|(?<n>a)|(?<n>b))\\k<n>', 'bb', ['bb', 'b']],
  ['(?|(a)|(b))+', 'ab', ['ab', 'b']],
  ['(a)?(?(1)|b)*c', 'bbc', ['bbc', undefined]],
  ['(a\\1?){3}', 'aaaaaa', ['aaaaaa', 'aaa']],
  ['()(?(1)a|b)', 'a', ['a', '']],
  ['(?<=(a)?(?(1)b|c))d', 'abd', ['d', 'a']],
  ['(?<R>a)?(?(R)b|c)', 'ab', ['ab', 'a']],
])('a conditional or branch reset: /%s/', (pattern, text, groups) => {
  expect([...compilePattern(pattern, '', false).matches(text)].find(Boolean)?.groups).toEqual(groups);
  expect(finish(compilePattern(pattern, '', true).test(text))).toBe(true);
});

test.each(['(12', '12)'])('a conditional does not try its other branch: %s', (text) => {
  expect(finish(compilePattern('^(\\()?\\d+(?(1)\\))$', '', true).test(text))).toBe(false);
});

test.each([
  '(?(2)b|c)(a)',
  '(?(0)b|c)',
  '(a)(?(1)b|c|d)',
  '(?(DEFINE)a|b)',
  '(?|(?<n>a)|(?<m>b))',
  '(?|(?<n>a)|(b)(?<n>c))',
  '(?(?:a)b)',
  '(?(x)b)',
])('/%s/ is invalid', (pattern) => {
  expect(compilePattern(pattern, '', true)).toBeUndefined();
});
