import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { anchoredText, casesOf, Spellings } from './spellings.ts';

const LAYOUT = { tag: 'P', bytesMax: 200 };
const keyOf = (text: string) => `P${Buffer.from(text).toString('latin1')}`;

test('the cases of a character include its lower and upper case, and all that folding equates with it', () => {
  const cased: string[] = [];
  for (let point = 0; point <= 0x10_ffff; point++) {
    const character = String.fromCodePoint(point);
    if (character.toLowerCase() !== character || character.toUpperCase() !== character) cased.push(character);
  }
  const all = cased.join('');
  const missed = cased.flatMap((character) => {
    const changed = [character.toLowerCase(), character.toUpperCase()].filter((one) => [...one].length === 1);
    const folded = all.match(new RegExp(character, 'giu')) ?? [];
    return [...changed, ...folded].filter(
      (other) => !casesOf(character).includes(other) || !casesOf(other).includes(character),
    );
  });
  expect(missed).toEqual([]);
  expect(casesOf('k')).toEqual(['K', 'k', '\u212a']);
});

test('`from` finds the spelling at or above a key', async () => {
  const word = fc.array(fc.constantFrom(...'kK\u212asSſ1é𐐀𐐨'), { maxLength: 4 });
  await fc.assert(
    fc.property(word, word, (text, other) => {
      const all = text
        .reduce((starts, one) => starts.flatMap((start) => casesOf(one).map((next) => start + next)), [''])
        .map(keyOf)
        .sort();
      const key = keyOf(other.join(''));
      const expected = all.find((spelling) => key.startsWith(spelling) || spelling > key);
      expect(Spellings.of(text.join(''), LAYOUT).from(key)).toBe(expected);
    }),
    { numRuns: runs(2_000) },
  );
});

test.each([
  ['^abc', 'i', 'abc'],
  ['^Émile\\.z@x\\.org$', 'iu', 'Émile.z@x.org'],
  ['^abc?', 'i', 'ab'],
  ['^ab\\.*', 'i', 'a'],
  ['^abc{0}', '', 'ab'],
  ['^ab|c', 'i', undefined],
  ['^abc', 'im', undefined],
  ['^a b', 'ix', undefined],
  ['abc', 'i', undefined],
])('/%s/%s starts with %s', (pattern, flags, text) => {
  expect(anchoredText(pattern, flags)).toBe(text);
});
