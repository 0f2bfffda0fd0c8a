import { RE2JS } from 're2js';
import { describe, expect, test, vi } from 'vitest';
import { randomSource } from '../../test/kit/array-source.ts';
import { finish } from '../base/index.ts';
import { BacktrackingMatcher } from './backtracking-matcher.ts';
import { compileBacktracking } from './backtracking-program.ts';
import { parsePattern } from './pattern-tree.ts';

const programOf = (pattern, modifiers, isTest = false) =>
  compileBacktracking(parsePattern(pattern, modifiers), isTest);

const LETTERS = ['a', 'b', 'x', 'y', 'c', '1', ' ', '\n', 'ß', '😀', 'B'];

function textFrom(random: (below: number) => number): string {
  const few = 3 + random(LETTERS.length - 2);
  return Array.from({ length: random(24) }, () => LETTERS[random(few)]).join('');
}

/** All matches, each with its groups. */
function all(pattern: string, modifiers: string, text: string): (string | undefined)[][] {
  const tried = programOf(pattern, modifiers);
  const search = new BacktrackingMatcher(tried, text);
  const found: (string | undefined)[][] = [];
  for (let from = 0; ;) {
    const match = finish(search.find(from));
    if (match === undefined) return found;
    found.push(Array.from({ length: tried.groupCount + 1 }, (_, group) => search.group(group)));
    from = search.behind(match);
  }
}

function first(pattern: string, text: string, modifiers = ''): string | undefined {
  return all(pattern, modifiers, text)[0]?.[0];
}

describe('finds the same matches as the automaton, for patterns that have one', () => {
  test.each([
    '(a|b|ab)*c',
    '[a-z]+[0-9]',
    '(x+x+)+y',
    '\\bab\\b',
    '^a',
    'a\\z',
    '^(?:a|b)*\\z',
    'x*',
    '(?<=a)b+',
    '(?<!a)b(x|)',
    '(?m:^b.*$)',
    'a(?:a|b){2,4}x?',
    '😀.|ß',
    '[^a]{2,3}?',
    '(?i)X[aB]+',
    '(?i:x)a|\\w\\s',
    '(a)|(b|x)+',
    '(?s).b.',
    '[[:alpha:]]+\\d',
    '\\x61\\x{62}|\\Qa.\\E|\\p{Lu}',
  ])('/%s/', (pattern) => {
    const random = randomSource(pattern.length);
    const regex = RE2JS.compile(pattern, RE2JS.LOOKBEHINDS);
    for (let i = 0; i < 300; i++) {
      const text = textFrom(random);
      const matcher = regex.matcher(text);
      const expected: (string | undefined)[][] = [];
      while (matcher.find())
        expected.push(
          Array.from({ length: regex.groupCount() + 1 }, (_, group) => matcher.group(group) ?? undefined),
        );
      expect(all(pattern, '', text), text).toEqual(expected);
    }
  });
});

describe('finds the same matches as JavaScript, where the syntax agrees', () => {
  test.each([
    'a(?=b)',
    'a(?!b)',
    '(?=.*1)(?=.*a).+',
    '^(?!.*x)[^\\n]*b',
    '(a|b)\\1',
    '(a+)(b)?x?\\1',
    '(?<n>[ab])y?\\k<n>',
    '(?=(a+))a*b\\1',
    '(?<=(?=a)..)b',
    '(?:(?!ab).)+',
    '(?<![ab])(?=[ab]).{2}',
    '(.)(.)\\2\\1',
    '\\b(?=\\w)a?(?!c)',
    '(?=a)*b',
    '(?=.*a)(?!.*x)[b1]',
    '(?=.+1)b',
    '(?=[^x]*1)(?=.*(a|b))y?',
    '(?:(?=.*1)[ab]|(?!.+b)a)+',
    '(?=.*?(a)).\\1',
    '(?<=(?=.*1)b)a',
    '.*b(?=1)',
    '.+?b(?=a)',
    '(?=.*a.*b)[^a]',
  ])('/%s/', (pattern) => {
    const random = randomSource(pattern.length + 7);
    // With `u`, JavaScript refuses to repeat a lookahead.
    const theirs = new RegExp(pattern.replace('(?=a)*', ''), 'gu');
    for (let i = 0; i < 400; i++) {
      const text = textFrom(random);
      const expected = [...text.matchAll(theirs)].map(([whole]) => whole);
      expect(
        all(pattern, '', text).map(([whole]) => whole),
        text,
      ).toEqual(expected);
      const isFound = finish(new BacktrackingMatcher(programOf(pattern, '', true), text).test());
      expect(isFound, text).toBe(expected.length > 0);
    }
  });
});

test.each<[pattern: string, text: string, found: string | undefined, modifiers?: string]>([
  ['(?>a+)ab', 'aaab', undefined],
  ['(?>a+)b', 'aaab', 'aaab'],
  ['a++a', 'aaa', undefined],
  ['a*+b', 'aab', 'aab'],
  ['(?>a|ab)c', 'abc', undefined],
  ['(?:(?>a+)|b)+c', 'aabaac', 'aabaac'],
  ['(a)\\g1', 'aa', 'aa'],
  ['(a)(b)\\g{-1}', 'abb', 'abb'],
  ["(?'x'a)(?P=x)", 'aa', 'aa'],
  ['(a)\\1', 'aA', 'aA', 'i'],
  ['x(𐐀+)\\1x', `x${'𐐀'.repeat(40)}${'𐐨'.repeat(40)}x`, `x${'𐐀'.repeat(40)}${'𐐨'.repeat(40)}x`, 'i'],
  ['(.ΑΣ) \\1', 'αας ΑΑΣ', 'αας ΑΑΣ', 'i'],
  ['(a+)b\\1b', `${'a'.repeat(40)}b${'a'.repeat(39)}b`, `${'a'.repeat(39)}b${'a'.repeat(39)}b`],
  ['(b)?a\\1', 'a', undefined],
  ['a (?=b) # then', 'ab', 'a', 'x'],
  ['(?x) a (?=b)', 'ab', 'a'],
  ['(?=a)a + b {2}', 'aabb', 'aabb', 'x'],
  ['(?=a)a(?#as often as there are)+b', 'aab', 'aab'],
  ['a(?=\\R)', 'a\r\n', 'a'],
  ['(?=a).\\Z', 'a\n', 'a'],
  ['^(?!x)b', 'a\nb', 'b', 'm'],
  ['(?=a)a{2}{2}', 'aaaaa', 'aaaa'],
  ['(?=a)a{,2}', 'a{,2}', 'a{,2}'],
])('/%s/ in %j: %s', (pattern, text, found, modifiers) => {
  expect(first(pattern, text, modifiers)).toBe(found);
});

test.each([
  '(?=a',
  '(a)\\2',
  '\\k<no>',
  '(?=a)*?+*[',
  '(?=a))',
  '(?=a)a{2,1}',
  '(?=a)[b',
  '(?=a)\\p{No_such}',
])('/%s/ is a syntax error', (pattern) => {
  expect(() => programOf(pattern, '')).toThrow(SyntaxError);
});

test.each(['(?=a)(?:(?:(?:){9999}){9999}){9999}', '(?=a)(?:(?:(?:a?){0}){99999999}){99999999}'])(
  '/%s/ is compiled without unrolling its trillion or more empty repetitions',
  (pattern) => {
    expect(first(pattern, 'a')).toBe('');
  },
);

test('a pattern that unrolls to a million instructions is refused', () => {
  expect(() => first('(?=a)(?:a{1000}){1000}', 'a')).toThrow('too many repetitions');
});

test('empty groups are repeated at no cost', () => {
  for (const nothing of ['()', '(()(?:){0})', '((?:))'])
    expect(
      finish(new BacktrackingMatcher(programOf(`(?=a)${nothing}{999999999}`, '', true), 'xa').test()),
    ).toBe(true);
});

test('a search yields midway, and ends at the backtracking limit', () => {
  const search = new BacktrackingMatcher(programOf('^(?=(a+)+$)', ''), `${'a'.repeat(60)}b`);
  const steps = search.test();
  let pieces = 0;
  expect(() => {
    while (steps.next().done !== true) pieces++;
  }).toThrow('backtracking limit');
  expect(pieces).toBeGreaterThan(100);
  expect(finish(new BacktrackingMatcher(programOf('(?=.*z)', ''), 'a'.repeat(1_000)).test())).toBe(false);
});

/** The number of slices that a search for the pattern takes. */
function piecesOf(pattern: string, text: string): number {
  const steps = new BacktrackingMatcher(programOf(pattern, ''), text).test();
  let pieces = 1;
  while (steps.next().done !== true) pieces++;
  return pieces;
}

test('comparing a backreference counts as work by its length', () => {
  const lower = String.prototype.toLowerCase;
  let lowered = 0;
  const spy = vi.spyOn(String.prototype, 'toLowerCase').mockImplementation(function (this: string) {
    lowered += this.length;
    return lower.call(this);
  });
  try {
    const steps = new BacktrackingMatcher(programOf('(a+)\\1b', 'i'), 'aA'.repeat(10_000)).test();
    let most = 0;
    for (let piece = 0; piece < 40; piece++) {
      lowered = 0;
      steps.next();
      most = Math.max(most, lowered);
    }
    expect(most).toBeGreaterThan(0);
    expect(most).toBeLessThan(300_000);
  } finally {
    spy.mockRestore();
  }
});

test('discarding the backtrack points of atomic groups counts as work', () => {
  const nested = (levels: number) => `${'(?>'.repeat(levels)}(a)*${')'.repeat(levels)}`;
  const text = 'a'.repeat(20_000);
  expect(piecesOf(nested(150), text)).toBeGreaterThan(2 * piecesOf(nested(1), text));
});

test('groups that did not participate cost nothing at each start position', () => {
  const fill = vi.spyOn(Array.prototype, 'fill');
  try {
    expect(piecesOf(`${'(b)'.repeat(1_300)}(?=b)`, 'a'.repeat(2_000))).toBe(1);
    expect(fill.mock.calls.length).toBeLessThan(10);
  } finally {
    fill.mockRestore();
  }
});

test.each([
  ['(?=.*happy)(?=.*zebra)', false],
  ['(?=.*(happy|sad))(?=.*(zebra|gnu))', false],
  ['(?=.*happy)(?=.*lion)#', false],
  ['(?=\\D*happy)(?!.*lion)', true],
  ['.*zebra(?!s)', false],
  ['(?=.*happy)(?=.*lion)', true],
])('/%s/ is sought in ordinary texts: %s', (pattern, isFound) => {
  const text = `${'the quick brown fox and the lion '.repeat(300)}are happy `.repeat(2);
  expect(finish(new BacktrackingMatcher(programOf(pattern, 'i', true), text).test())).toBe(isFound);
});
