import { RE2JS, RE2JSSyntaxException } from 're2js';
import { describe, expect, test } from 'vitest';
import { randomSource } from '../../test/kit/array-source.ts';
import { finish, type Steps } from '../base/index.ts';
import { compilePattern } from './compiled-pattern.ts';
import { compileAutomaton } from './library-pattern.ts';
import { NfaSearch } from './nfa-search.ts';
import { InvalidPattern, parsePattern } from './pattern-tree.ts';

type Random = (below: number) => number;

const LETTERS = [...'abxyc1 \nß😀B.-[]{}K\u212a', '\ud83d'];
const ATOMS =
  String.raw`a a a b b x ab B 1 . ß 😀 k \. \n \x61 \x{62} \0 \d \w \W \s \pL \p{Lu} \PL [ab] [^a] []a]
  [a-c] [^]] [[:alpha:]] [\d-] [\]x] \Qa.\E
  { {,2} } ] ^ $ \A \z \b \B (?i) (?-i) (?m) (?s) (?U) (?:)`.split(/\s+/);
const OPENINGS = ['(', '(', '(?:', '(?:', '(?i:', '(?ms-i:', '(?<=', '(?<!'];
const COUNTS = ['*', '+', '?', '{2}', '{0}', '{1,}', '{2,}', '{0,2}', '{1,3}'];

const pick = <T>(random: Random, values: readonly T[]) => values[random(values.length)] as T;

function patternFrom(random: Random, depth: number): string {
  const part = () => {
    const isGroup = depth > 0 && random(3) === 0;
    const atom = isGroup
      ? `${pick(random, OPENINGS)}${patternFrom(random, depth - 1)})`
      : pick(random, random(2) === 0 ? ATOMS.slice(0, 7) : ATOMS);
    return random(3) === 0 ? atom + pick(random, COUNTS) + pick(random, ['', '', '?']) : atom;
  };
  const option = () => Array.from({ length: random(4) }, part).join('');
  return Array.from({ length: pick(random, [1, 1, 2, 3]) }, option).join('|');
}

function textFrom(random: Random): string {
  const few = pick(random, [2, 3, LETTERS.length]);
  return Array.from({ length: random(16) }, () => LETTERS[random(few)]).join('');
}

const FLAGS = { '': 0, i: RE2JS.CASE_INSENSITIVE, ms: RE2JS.MULTILINE | RE2JS.DOTALL };
const compile = (pattern: string, modifiers = '') =>
  compileAutomaton(parsePattern(pattern, modifiers).root, modifiers === 'i');
/** The pattern as our parser reads it, and as the library's own does. */
const bothOf = (pattern: string, modifiers = '') => ({
  library: RE2JS.compile(pattern, RE2JS.LOOKBEHINDS | FLAGS[modifiers]),
  regex: compile(pattern, modifiers),
});

/** Each match's start, followed by its groups. */
function matchesOfSearch(regex: RE2JS, text: string) {
  const search = new NfaSearch(regex, text, regex.groupCount());
  const found = [];
  for (let match = finish(search.find(0)); match; match = finish(search.find(search.behind(match))))
    found.push([match[0], ...Array.from({ length: regex.groupCount() + 1 }, (_, at) => search.group(at))]);
  return found;
}

function matchesOfLibrary(regex: RE2JS, text: string) {
  const found = [];
  for (const matcher = regex.matcher(text); matcher.find();) {
    const groups = Array.from({ length: regex.groupCount() + 1 }, (_, at) => matcher.group(at) ?? undefined);
    found.push([matcher.start(), ...groups]);
  }
  return found;
}

function expectSameAsLibrary({ regex, library }: ReturnType<typeof bothOf>, given: string): void {
  // Next to a final line feed the search follows PCRE, and not the library.
  const text = given.endsWith('\n') && /[$^]/.test(regex.pattern()) ? `${given}a` : given;
  const title = `/${library.pattern()}/ with flags ${library.flags()} in ${JSON.stringify(text.slice(0, 80))}`;
  expect(matchesOfSearch(regex, text), title).toEqual(matchesOfLibrary(library, text));
  expect(matchesOfLibrary(regex, text), title).toEqual(matchesOfLibrary(library, text));
  expect(finish(new NfaSearch(regex, text).test()), title).toBe(library.test(text));
}

function piecesOf<T>(steps: Steps<T>): { pieces: number; value: T } {
  for (let pieces = 1; ; pieces++) {
    const step = steps.next();
    if (step.done === true) return { pieces, value: step.value };
  }
}

function randomLetters(length: number): string {
  const random = randomSource(1);
  return Array.from({ length }, () => 'ab'[random(1_000) < 500 ? 0 : 1]).join('');
}

describe('finds the matches and groups that the library finds', () => {
  test.each([
    '(a|b|ab)*c',
    '(x+x+)+y',
    '\\bab\\b',
    '^(?:a|b)*$',
    '',
    'ab',
    '(ab)',
    '(?<=a)(b+)(x)?',
    '(?<!a)b(x|)',
    '(?<=(?<!b)a+)b',
    '(?m:^b.*$)',
    'a(?:a|b){6}x',
    '😀.|ß',
    '(?i)X[aB]+',
    '(?P<one>a)|(?<two>b|x)+',
    '((a)b)*c?',
    '(a*)*b|(|a)+',
    'ab|abx|a|xa|xb|b|y',
    `${'(?:'.repeat(240)}a+${')'.repeat(240)}`,
    `${'('.repeat(240)}a+${')'.repeat(240)}`,
  ])('pattern %#', (pattern) => {
    const random = randomSource(pattern.length);
    const regex = bothOf(pattern);
    for (let round = 0; round < 100; round++) expectSameAsLibrary(regex, textFrom(random));
  });

  test('for random patterns', () => {
    const random = randomSource(7);
    let compared = 0;
    for (let round = 0; round < 4_000; round++) {
      const flags = pick(random, ['', '', 'i', 'ms']);
      let regex: ReturnType<typeof bothOf>;
      try {
        regex = bothOf(patternFrom(random, 3), flags);
      } catch (error) {
        // Unlike RE2, PCRE refuses to repeat a change of flags.
        if (error instanceof InvalidPattern) expect(error.message).toBe('it repeats a change of flags');
        else expect(error).toBeInstanceOf(RE2JSSyntaxException);
        continue;
      }
      for (let text = 0; text < 4; text++) expectSameAsLibrary(regex, textFrom(random));
      compared++;
    }
    expect(compared).toBeGreaterThan(2_000);
  });

  test('when the states of the DFA become too many', () => {
    const letters = randomLetters(30_000);
    for (const end of ['', 'c', `a${'b'.repeat(40)}c${letters}a${'b'.repeat(40)}d`])
      expectSameAsLibrary(bothOf('(a)[ab]{40}[cd]'), letters + end);
  });

  test('when searches of one pattern take turns', () => {
    const regex = compile('(?<!c)a[ab]{30}([cd])');
    const texts = ['c', 'd', 'e'].map((end) => `${randomLetters(20_000)}a${'b'.repeat(30)}${end}`);
    const searches = texts.map((text) => new NfaSearch(regex, text, 1));
    for (let open = searches.map((search) => search.find(0)); open.length > 0;)
      open = open.filter((steps) => steps.next().done !== true);
    expect(searches.map((search) => search.group(1))).toEqual(['c', 'd', undefined]);
  });
});

describe('work', () => {
  const text = `${'ab'.repeat(60_000)}ba1`;

  test.each(['(a|b)+[2-9]', '[ab]*a(?:a|b){12}[c2]', '(?<=1)[ab]+z?1', '^(?:ab)*[cd]', '(a+b*)+$'])(
    '/%s/ yields, and reads each character once',
    (pattern) => {
      const { pieces, value } = piecesOf(new NfaSearch(compile(pattern), text).find(0));
      expect(value).toBeUndefined();
      expect(pieces).toBeGreaterThan(25);
      expect(pieces).toBeLessThan(40);
    },
  );

  test('a long match yields', () => {
    const { pieces, value } = piecesOf(new NfaSearch(compile('[a-z]+1'), text).find(0));
    expect(value).toEqual([0, text.length]);
    expect(pieces).toBeGreaterThan(100);
  });

  test.each(['^b', '[ab]+needle', 'needle'])('/%s/ is answered without reading each character', (pattern) => {
    expect(piecesOf(new NfaSearch(compile(pattern), text).test()).pieces).toBeLessThan(5);
  });

  test('a list of thousands of names is searched for in a long text', () => {
    const names = Array.from({ length: 2_500 }, (_, at) => `user-${10_000 + at}`);
    const log = `${'user-99999 logged in; '.repeat(50_000)}user-12345 did not`;
    const found = compilePattern(names.join('|'), 'i', false)?.matches(log) ?? [];
    expect([...found].filter(Boolean)).toEqual([{ start: 1_100_000, groups: ['user-12345'] }]);
  });

  test('the longest counted repeat stays in the DFA', () => {
    const search = new NfaSearch(compile('\\w{1,1000}@'), `${'0123456789abcdef'.repeat(20_000)} @`);
    const { pieces, value } = piecesOf(search.test());
    expect(value).toBe(false);
    // The NFA would take 2,000 steps for each character, or 150,000 pieces.
    expect(pieces).toBeLessThan(2_000);
  });

  test('a large pattern pays for all threads of each character', () => {
    const search = new NfaSearch(compile(`${'(?:a?){1000}'.repeat(10)}[cd]`), `${'a'.repeat(100)}c`);
    const { pieces, value } = piecesOf(search.find(0));
    expect(value).toEqual([0, 101]);
    expect(pieces).toBeGreaterThan((100 * 20_000) / 4_096);
  });

  test('all matches in one text share a budget', () => {
    const pattern = compilePattern('a.*b|a', '', false);
    expect([...(pattern?.matches('a'.repeat(400)) ?? [])].filter(Boolean)).toHaveLength(400);
    expect(() => [...(pattern?.matches('a'.repeat(8_000)) ?? [])]).toThrow('it takes too long');
  });
});
