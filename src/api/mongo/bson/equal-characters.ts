/**
 * Derives from ICU which Unicode characters a collation treats as equal to other characters or sequences. A
 * unique index needs this for every character, so that strings that compare equal get the same key.
 *
 * JavaScript can compare strings by a collation, but cannot get their sort keys. So the equalities are found
 * by comparing:
 *
 * 1. Each character beyond ASCII is tested. It may equal the empty string (`ignored`), or the separate
 *    characters of its Unicode decomposition; `decomposed` lists those that need the compatibility form,
 *    NFKD. If it equals its decomposition only while the parts are adjacent, the collation has a
 *    *contraction*.
 * 2. The remaining characters are sorted together with ASCII. Neighbours that compare equal form a *class*,
 *    and each is mapped to the first of its class (`runs`).
 * 3. For the first of each class, binary searches look for an equal sequence of other characters: several
 *    letters, or a letter and a combining mark (`spellings`).
 *
 * `base` compares without accents and case; characters that it finds equal are *variants* of one letter.
 * `turn` yields to the event loop.
 */
import type { CollationTable, EqualCharacters } from '../../../resource/index.ts';
import { rangesOf, runsOf } from './unlisted-characters.ts';

type Compare = (a: string, b: string) => number;
type Turn = () => Promise<void>;

/** Beyond these planes and the variation selectors, characters equal only themselves. */
const BLOCKS = [
  [0x80, 0x2fa1f],
  [0xe0000, 0xe01ef],
] as const;
const UNUSED = /[\p{Cn}\p{Cs}\p{Co}]/u;
/** The combining grapheme joiner. It has no weight, and keeps its neighbours from forming a contraction. */
const JOINER = '\u034f';
/** How many preceding variants of a letter are tried when spelling a character as a variant plus a mark. */
const VARIANTS_MAX = 32;
/** ICU sorts this character after all others. */
const LAST = '\uffff';
const CHARACTERS_PER_TURN = 1_024;
/** The number of letters in Unicode's longest expansion, that of U+FDFA. */
const EXPANSION_MAX = 18;

const pointOf = (character: string): number => character.codePointAt(0) as number;
/** The table decides which ASCII characters are equal, and which of them form contractions. */
const isBeyondAscii = (character: string): boolean => character > '\x7f';

export async function deriveEquals(
  table: CollationTable,
  tag: string,
  options: Intl.CollatorOptions,
  turn: Turn,
): Promise<EqualCharacters> {
  const compare = new Intl.Collator(tag, options).compare;
  const base = new Intl.Collator(tag, { ...options, sensitivity: 'base' }).compare;
  const [assigned, decomposed, ignored, others]: [string[], string[], string[], string[]] = [[], [], [], []];
  const contractions = new Map<string, string>();
  for (const [first, last] of BLOCKS) {
    for (let point = first as number; point <= last; point++) {
      if (point % CHARACTERS_PER_TURN === 0) await turn();
      const character = String.fromCodePoint(point);
      if (UNUSED.test(character)) continue;
      assigned.push(character);
      const plain = [character.normalize('NFKD'), character.normalize('NFD')].find(
        (form) => form !== character && compare(form, character) === 0,
      );
      const equalsItsParts = plain !== undefined && compare([...plain].join(JOINER), character) === 0;
      if (plain !== undefined && !equalsItsParts && !contractions.has(plain))
        contractions.set(plain, character);
      if (compare(character, '') === 0) ignored.push(character);
      else if (!equalsItsParts) others.push(character);
      else if (plain !== character.normalize('NFD')) decomposed.push(character);
    }
  }
  // The sort is stable, so each class starts with an ASCII character if it has one, or else a listed one.
  const listed = new Set(table.letters);
  const ascii = Array.from({ length: 0x80 }, (_, code) => String.fromCharCode(code));
  const candidates = [
    ...ascii.filter((one) => compare(one, '') !== 0),
    ...others.filter((one) => listed.has(one)),
    ...others.filter((one) => !listed.has(one)),
  ];
  const classes = await classesOf(await sorted(candidates, compare, turn), compare, turn);
  const pairs = classes.flatMap(([head = '', ...equals]) =>
    equals.filter(isBeyondAscii).map((one): [number, number] => [pointOf(one), pointOf(head) - pointOf(one)]),
  );
  return {
    assigned: rangesOf(assigned),
    contractions: [...contractions],
    decomposed: rangesOf(decomposed),
    ignored: rangesOf(ignored),
    runs: runsOf(pairs),
    spellings: await spellingsOf(
      classes.map(([head]) => head as string),
      base,
      compare,
      turn,
    ),
  };
}

/**
 * A stable merge sort that yields between merges. The native sort detects the two sorted halves and only
 * merges them.
 */
async function sorted(texts: readonly string[], compare: Compare, turn: Turn): Promise<string[]> {
  const middle = texts.length >>> 1;
  const halves =
    texts.length <= CHARACTERS_PER_TURN
      ? texts
      : [
          ...(await sorted(texts.slice(0, middle), compare, turn)),
          ...(await sorted(texts.slice(middle), compare, turn)),
        ];
  await turn();
  return halves.toSorted(compare);
}

async function classesOf(ascending: readonly string[], compare: Compare, turn: Turn): Promise<string[][]> {
  const classes: string[][] = [];
  for (const [at, text] of ascending.entries()) {
    if (at % CHARACTERS_PER_TURN === 0) await turn();
    const last = classes.at(-1);
    if (last !== undefined && compare(last[0] as string, text) === 0) last.push(text);
    else classes.push([text]);
  }
  return classes;
}

/** The last of the sorted `choices` for which `isWithin` holds. */
function lastWithin<T>(choices: readonly T[], isWithin: (choice: T) => boolean): T | undefined {
  let low = 0;
  for (let high = choices.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (isWithin(choices[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return choices[low - 1];
}

/** Finds the characters that equal several others, as a circled ten equals a circled one and zero. */
async function spellingsOf(
  heads: readonly string[],
  base: Compare,
  compare: Compare,
  turn: Turn,
): Promise<[string, string][]> {
  const [marks, letters, longer]: [string[], string[][], string[]] = [[], [], []];
  for (const variants of await classesOf(heads, base, turn)) {
    const [first = ''] = variants;
    const before = letters.at(-1)?.[0];
    if (base(first, '') === 0) marks.push(...variants);
    else if (before !== undefined && base(first, before + LAST) < 0) longer.push(...variants);
    else letters.push(variants);
  }
  const spell = (character: string): string => {
    const places: string[][] = [];
    const plain = (from = 0) =>
      places
        .slice(from)
        .map(([head]) => head)
        .join('');
    while (places.length < EXPANSION_MAX && base(plain(), character) !== 0) {
      const prefix = plain();
      places.push(lastWithin(letters, ([head]) => base(prefix + head, character) <= 0) ?? ['']);
    }
    let text = '';
    for (const [place, variants] of places.entries()) {
      const rest = plain(place + 1);
      text += lastWithin(variants, (one) => compare(text + one + rest, character) <= 0) ?? variants[0];
    }
    return text;
  };
  const withMark = (character: string, at: number, variants: readonly string[]): string | undefined =>
    variants
      .slice(Math.max(0, at - VARIANTS_MAX), at)
      .map((one) => one + (lastWithin(marks, (mark) => compare(one + mark, character) <= 0) ?? ''))
      .find((text) => compare(text, character) === 0);
  const found: [string, string][] = [];
  const note = (character: string, text: string | undefined) => {
    if (text !== undefined && isBeyondAscii(character) && compare(text, character) === 0)
      found.push([character, text]);
  };
  for (const one of longer) note(one, spell(one));
  for (const variants of [marks, ...letters].filter(({ length }) => length > 1)) {
    await turn();
    for (const [at, one] of variants.entries()) note(one, withMark(one, at, variants));
  }
  return found;
}
