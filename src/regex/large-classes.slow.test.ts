import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { finish } from '../base/index.ts';
import { compilePattern } from './compiled-pattern.ts';
import { testsOf } from './large-classes.ts';
import { workOfAllClasses } from './pattern-size.ts';
import { parsePattern } from './pattern-tree.ts';
import { re2 } from './re2.ts';

const { RE2JS } = re2();

afterEach(() => vi.restoreAllMocks());

const CHARACTERS = [...'aAkK\u212asSſßẞıIiİµΜσςΣǅǆ\u0345ιⅷⅧⓐⒶ中𐐀𐐨1_-]^\\ \n\té'];
const MEMBERS =
  String.raw`\pL \p{Lu} \P{Ll} \p{^Greek} \pN \W \d [:^alpha:] [:upper:] B-Ā \x{100}-\x{2200} t-\x{17f}
  \x{2120}-\x{10410} \101-\x5a \t-\r k \] \- \\ \^ ς 𐐨 -`.split(/\s+/);

test('a large class has the characters that the library gives it', async () => {
  const members = fc.array(fc.constantFrom(...MEMBERS), { minLength: 1, maxLength: 4 });
  const starts = fc.constantFrom('[', '[^', '[]', '[^]');
  await fc.assert(
    fc.property(starts, members, fc.constantFrom('', 'i'), (start, inside, flags) => {
      const source = `${start}${inside.join('')}]`;
      const outcome = (make) => {
        try {
          return CHARACTERS.filter(make());
        } catch (error) {
          return error.name;
        }
      };
      const byLibrary = () => {
        const regex = RE2JS.compile(`(?${flags}:${source})`);
        return (character) => regex.testExact(character);
      };
      const byMembers = () => {
        const tests = testsOf([{ source, flags }]);
        return (character) => tests.some((has) => has(character));
      };
      expect(outcome(byMembers)).toEqual(outcome(byLibrary));
    }),
    { numRuns: 400 },
  );
});

test.each([
  ['[B-\u{1e900}]'.repeat(500), 'i', 'a'.repeat(500), 'a'.repeat(499)],
  [`(?i)(?=a)[${'\\x42-\\x{ffff}'.repeat(100)}]`, '', 'A', 'b'],
  [`^[${'\\pL'.repeat(1_300)}]$`, '', 'é', '1'],
  [`^(?:${'\\p{Lu}x|'.repeat(400)}(?i:[^B-\u{1e900}]))\\Q\\pL\\E`, '', 'Éx\\pL', 'a\\pL'],
])('the library never builds the large classes of a pattern: %#', (source, modifiers, match, other) => {
  const compile = vi.spyOn(RE2JS, 'compile');
  const pattern = compilePattern(source, modifiers, true);
  const searches = [pattern.test(match), pattern.test(other)];
  expect(searches.map((one) => (typeof one === 'boolean' ? one : finish(one)))).toEqual([true, false]);
  const works = compile.mock.calls.map(([text, flags]) =>
    workOfAllClasses(parsePattern(text, flags & RE2JS.CASE_INSENSITIVE ? 'i' : '').root),
  );
  expect(works.reduce((sum, work) => sum + work)).toBeLessThan(10_000);
});

test('a pattern with large classes keeps its groups and its errors', () => {
  const large = '[B-\u{1e900}]';
  const matches = [...compilePattern(`(${large}+)(\\pN)`, 'i', false).matches('1 aB2')].filter(Boolean);
  expect(matches).toEqual([{ start: 2, groups: ['aB2', 'aB', '2'] }]);
  for (const fault of ['\\p{Nothing}', '[z-a]', '(', '[a-\\pL]', '\\p'])
    expect(compilePattern(large + fault, 'i', true), fault).toBeUndefined();
});
