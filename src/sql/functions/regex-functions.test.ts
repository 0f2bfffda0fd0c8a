import { expect, test } from 'vitest';
import { finish } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { EFFORT_AT_ONCE } from '../eval/long-work.ts';
import { findFunction } from './function-table.ts';

function call(name: string, ...operands: Value[]): Value {
  const found = findFunction(name);
  if (found?.volatility !== 'immutable') throw new TypeError(`${name} is no function of its arguments`);
  return found.bind()(...operands);
}

test('one evaluator handles changing patterns and modifiers', () => {
  const found = findFunction('REGEXMATCH');
  if (found?.volatility !== 'immutable') throw new TypeError('it is a function of its arguments');
  const match = found.bind();
  expect(match('Ab', 'b')).toBe(true);
  expect(match('Ab', 'a')).toBe(false);
  expect(match('Ab', 'a', 'i')).toBe(true);
  expect(match('Ab', 'a', '')).toBe(false);
  expect(match('Ab', '(')).toBe(undefined);
  expect(match('Ab', 'A')).toBe(true);
});

test.each([
  ['b$', '', ['b']],
  ['\\w\\Z', '', ['b']],
  ['\\w\\Z', 'm', ['b']],
  ['\\w\\z', '', []],
  ['$', '', ['', '']],
  ['b$\\n', '', ['b\n']],
  ['\\s*$', '', ['\n', '']],
  ['(?m:^a)\\n\\w$', '', ['a\nb']],
  ['\\w$', 'm', ['a', 'b']],
  ['^', 'm', ['', '']],
  ['^$', 'm', []],
])('%j with modifiers %j treats a final line feed as PCRE does', (pattern, modifiers, matches) => {
  // The empty lookahead selects the backtracking matcher.
  for (const source of [pattern, `${pattern}(?=)`]) {
    expect(call('REGEXEXTRACTALL', 'a\nb\n', source, modifiers), source).toEqual(matches);
    expect(call('REGEXEXTRACT', 'a\nb\n', source, modifiers), source).toBe(matches[0]);
    expect(call('REGEXMATCH', 'a\nb\n', source, modifiers), source).toBe(matches.length > 0);
  }
});

test('a long text with a final line feed is searched in linear time', () => {
  expect(call('REGEXEXTRACT', `${'a'.repeat(50_000)} ab\n`, '(a+)+b$')).toBe('ab');
});

test('patterns on which backtracking would never end are answered', () => {
  const text = `${'a'.repeat(50_000)}b`;
  for (const pattern of ['^(a+)+$', '^(a|aa)+$', '(a*)*c', '(.*a.*a.*)+c']) {
    expect(call('REGEXMATCH', text, pattern), pattern).toBe(false);
  }
});

test('a search that would be slow even in linear time is refused', () => {
  const pattern = '[a-j]{1,400}[yz]';
  expect(call('REGEXMATCH', 'abc', pattern)).toBe(false);
  expect(() => call('REGEXMATCH', 'a'.repeat(100_000), pattern)).toThrow(/too large for a text that long/);
  expect(() => call('REGEXMATCH', 'a', '(a{400}){3}')).toThrow(/it is too large|it repeats too much/);
  expect(() => call('REGEXMATCH', 'a', '.{999}'.repeat(500))).toThrow('it repeats too much');
});

test('extracting all matches runs in steps if each match reads the rest of the text', () => {
  const found = findFunction('REGEXEXTRACTALL');
  if (found?.volatility !== 'immutable' || found.long === undefined)
    throw new TypeError('it has a long form');
  const { effort, steps } = found.long();
  const text = 'a'.repeat(600);
  expect(effort(text, 'a.*b|a')).toBeGreaterThan(EFFORT_AT_ONCE);
  expect([...steps(text, 'a.*b|a')].length).toBeGreaterThan(100);
  expect(finish(steps(text, 'a.*b|a'))).toEqual([...text]);

  expect(effort(text, 'aa?')).toBeLessThan(EFFORT_AT_ONCE);
  expect(steps(text, 'aa?').next()).toEqual({ done: true, value: Array(300).fill('aa') });
  expect(finish(steps(`b${text.slice(1)}`, 'aa?'))).toEqual([...Array(299).fill('aa'), 'a']);
});
