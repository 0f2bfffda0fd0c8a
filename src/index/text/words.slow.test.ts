import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { PIECE, WORD_LENGTH_MAX, wordsByPieces } from './words.ts';

/** The part of each word from which its term is made. */
const beginnings = (words: Iterable<readonly string[]>) =>
  [...words].flatMap((piece) => piece.map((word) => word.slice(0, WORD_LENGTH_MAX)));

/** Text parts that cannot be split, or whose words depend on the following characters. */
const PARTS = [
  ...[
    'ΟΔΟΣ',
    'Σ',
    'Σ.Α',
    'ΑΣ\u0301',
    'Σ’',
    'σς',
    '.',
    ':',
    "'",
    '’',
    "l'",
    "d'1",
    "x'y1",
    '1',
    '1.5',
    '^',
    '`',
  ],
  ...[
    'e\u0301\u0323',
    '\u0301',
    '=\u0338',
    'ﬁ',
    'Å',
    'İ',
    'ǅ',
    '½',
    '…',
    'ｆｕ',
    'ｶﾞ',
    'か\u3099',
    'が',
    'ー',
    'タ',
  ],
  ...[
    '漢',
    '々',
    '。',
    '한',
    '\u1112\u1161\u11ab',
    'ㅎㅏ',
    'ำ',
    'กำ',
    'ที่',
    'ـ',
    'مُ',
    'لا',
    'ﷺ',
    'क्षि',
    '\u200d',
    '\u00ad',
  ],
  ...[
    '👩‍👩‍👧',
    '❤️',
    '🇩🇪',
    '👍🏽',
    '𝚺',
    '𐐀',
    '𠀀',
    '\ud83d',
    '\ude00',
    'й',
    'Ж',
    '\n',
    ' ',
    '\u00a0',
    '\u3000',
  ],
];
/** Text parts with a safe split point, which any real text has now and then. */
const PLACES = [
  ', a',
  ' я',
  'ab',
  'жд',
  'ΑΒ',
  '漢字',
  'はな',
  'タワ',
  'กข',
  '한국',
  'بت',
  '😀😀',
  '12',
  ') ',
];
const LONG = ['a', 'Ж', 'ή', 'タ', '한', 'ก', 'ب', '漢', '😀', '𐐨', "a'b", 'a1'];

const stretch = fc
  .tuple(fc.array(fc.constantFrom(...PARTS), { maxLength: 5 }), fc.constantFrom(...PLACES))
  .map(([parts, place]) => parts.join('') + place);
const run = fc
  .tuple(fc.constantFrom(...LONG), fc.integer({ min: 1, max: 300 }))
  .map(([letters, count]) => letters.repeat(count));
const texts = fc.array(fc.oneof({ weight: 9, arbitrary: stretch }, run), { maxLength: 40 });

describe('a text read in pieces', () => {
  test('has the same words as when it is read whole', async () => {
    await fc.assert(
      fc.property(texts, fc.integer({ min: 48, max: 80 }), (parts, length) => {
        const text = parts.join('');
        expect(beginnings(wordsByPieces(text, length))).toEqual(beginnings(wordsByPieces(text, text.length)));
      }),
      { numRuns: runs(2_000) },
    );
  });

  test('splits off a digit after an apostrophe in a word of any length', () => {
    const text = `x'${'y'.repeat(500)}1 ${'z'.repeat(500)}1 z`;
    expect(beginnings(wordsByPieces(text, 50)).map((word) => word.length)).toEqual([128, 1, 128, 1]);
  });

  test.each([
    ['Chinese', '天地玄黃宇宙洪荒'],
    ['Japanese', 'いろはにほへとタワー'],
    ['Katakana alone', 'アイウエオ'],
    ['Cyrillic', 'съешь же ещё этих '],
    ['Greek in capitals', 'ΟΔΟΣ ΣΟΦΟΣ '],
    ['Thai', 'เป็นมนุษย์สุดประเสริฐ'],
    ['Korean', '다람쥐 헌 쳇바퀴에 '],
    ['Arabic', 'صِف خَلقَ خَودِ '],
    ['emoji', '👩‍👩‍👧😀❤️'],
    ['one word', 'a'],
    ['one word of sigmas', 'Σ'],
    ['marks alone', '\u0301\u0323'],
    ['no word', '.'],
    ['halves of pairs', '\ud83d'],
  ])('has pieces of bounded length: %s', (_, part) => {
    const text = part.repeat((20 * PIECE) / part.length);
    const pieces = [...wordsByPieces(text)];
    const characters = pieces.map((words) => words.reduce((sum, word) => sum + word.length, 0));
    expect(pieces.length).toBeGreaterThanOrEqual(10);
    expect(Math.max(...characters)).toBeLessThan(2 * PIECE + 3 * WORD_LENGTH_MAX);
    expect(beginnings(pieces)).toEqual(beginnings(wordsByPieces(text, text.length)));
  });
});
