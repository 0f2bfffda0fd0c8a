/**
 * Derives the table from which an index builds collated sort keys. ICU compares strings but gives Node.js no
 * sort keys, so this file sorts a fixed set of characters with ICU and records their order.
 */
import type { CollationTable } from '../../../resource/index.ts';
import { deriveUnlisted } from './unlisted-characters.ts';

type Compare = (a: string, b: string) => number;
type Expansion = CollationTable['expansions'][number];

/** Latin, Greek, Cyrillic, Armenian, Hebrew, Arabic, Devanagari, Thai, kana, punctuation and currencies. */
const RANGES = [
  ...[0x0, 0x6ff, 0x900, 0x97f, 0xe00, 0xe7f, 0x1e00, 0x1eff, 0x2000, 0x206f, 0x20a0, 0x20bf],
  ...[0x2122, 0x2122, 0x3000, 0x3002, 0x3041, 0x3096, 0x30a1, 0x30fc, 0xfb00, 0xfb06, 0xfe0f, 0xfe0f],
  ...[0xfeff, 0xfeff, 0xff01, 0xff5e],
];
const SYMBOLS = '\\u2600-\\u2767\\u{1f300}-\\u{1f3fa}\\u{1f400}-\\u{1faff}';
const HAN_AND_HANGUL = '\\u3400-\\u9fff\\uac00-\\ud7a3\\u{20000}-\\u{2ebef}';
/** ICU sorts this character after all others. */
const LAST = '\uffff';
const LATIN = [...'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ'];
/** These Thai vowels sort behind the consonant that follows them. */
const PREVOWELS = [...'เแโใไ'];
const EXPANSION_MAX = 4;

function charactersOf(language: string): string[] {
  const characters: string[] = [];
  for (let at = 0; at < RANGES.length; at += 2)
    for (let point = RANGES[at] as number; point <= (RANGES[at + 1] as number); point++)
      characters.push(String.fromCharCode(point));
  // In Japanese, the length mark takes the weight of the vowel before it.
  return characters.filter((one) => !/\p{Cn}/u.test(one) && !(language === 'ja' && one === 'ー'));
}

/** Builds the table for the locale `tag`. Takes about 100 ms. */
export function deriveTable(name: string, tag: string, options: Intl.CollatorOptions): CollationTable {
  const { sensitivity, numeric: isNumeric = false } = options;
  const at = (level: Intl.CollatorOptions['sensitivity']): Compare =>
    new Intl.Collator(tag, { ...options, numeric: false, sensitivity: level }).compare;
  const [base, whole] = [at('base'), at(sensitivity)];
  const accent = sensitivity === 'accent' || sensitivity === 'variant' ? at('accent') : base;
  const levels = [base, accent, whole];
  const compare: Compare = (a, b) => base(a, b) || accent(a, b) || whole(a, b) || (a < b ? -1 : 1);
  const language = tag.slice(0, 2);
  const isOtherDigit = (one: string) => one > '9' && /\p{N}/u.test(one);
  const characters = charactersOf(language).filter((one) => !(isNumeric && isOtherDigit(one)));
  const contractions = LATIN.flatMap((first) =>
    [...LATIN, 'ž', 'Ž'].map((second) => first + second).filter((pair) => !startsWith(pair, first, base)),
  );
  const heard = characters.filter((one) => whole(one, '') !== 0);
  const weighted = [...heard.filter((one) => base(one, '') !== 0), ...contractions].sort(compare);
  const letters: string[][] = [];
  const longer: string[][] = [];
  for (const variants of classesOf(weighted, base)) {
    const before = letters.at(-1)?.[0];
    (before !== undefined && startsWith(variants[0] as string, before, base) ? longer : letters).push(
      variants,
    );
  }
  const heads = letters.map(([head]) => head as string);
  const all = letters.flat();
  // Hungarian writes a doubled contraction with only its first letter doubled.
  const isDoubled = contractions.some((pair) => base(pair[0] + pair, pair + pair) === 0);
  return {
    name,
    letters: all.join(''),
    steps: all.map((one, place) => stepOf(all[place - 1], one, levels) + '+'.repeat(one.length - 1)).join(''),
    expansions: longer.flatMap((variants) => expansionsOf(variants, heads, levels)),
    marks: classesOf(heard.filter((one) => base(one, '') === 0).sort(compare), whole).map((one) =>
      one.join(''),
    ),
    ignored: characters.filter((one) => whole(one, '') === 0).join(''),
    unordered: [...PREVOWELS, ...(isDoubled ? contractions : [])],
    // Korean sorts Han characters as variants of Hangul syllables.
    distinct: SYMBOLS + (language === 'ko' && accent === base ? '' : HAN_AND_HANGUL),
    unlisted: deriveUnlisted(characters, whole),
    hasVariants: sensitivity === 'variant',
    isNumeric,
    isBackwards: accent('côte', 'coté') < 0,
  };
}

/** Whether the primary weights of `text` start with those of `prefix`. */
function startsWith(text: string, prefix: string, base: Compare): boolean {
  return base(text, prefix) >= 0 && base(text, prefix + LAST) < 0;
}

function classesOf(sorted: readonly string[], compare: Compare): string[][] {
  const classes: string[][] = [];
  for (const text of sorted) {
    const last = classes.at(-1);
    if (last !== undefined && compare(last[0] as string, text) === 0) last.push(text);
    else classes.push([text]);
  }
  return classes;
}

function stepOf(before: string | undefined, text: string, levels: readonly Compare[]): string {
  const level = before === undefined ? 0 : levels.findIndex((compare) => compare(before, text) !== 0);
  return level < 0 ? '=' : `${level + 1}`;
}

/**
 * Finds the letter sequence that these equivalent characters sort as (ß as ss). If there is none, the
 * characters stay out of the table.
 */
function expansionsOf(variants: string[], heads: readonly string[], levels: readonly Compare[]): Expansion[] {
  const [base, accent, whole] = levels as [Compare, Compare, Compare];
  const first = variants[0] as string;
  let target = '';
  for (let length = 0; length < EXPANSION_MAX && base(first, target) !== 0; length++) {
    let low = 0;
    for (let high = heads.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (base(target + heads[middle], first) <= 0) low = middle + 1;
      else high = middle;
    }
    target += heads[low - 1] ?? '';
  }
  if (base(first, target) !== 0 || variants.some((one) => one.length > 1)) return [];
  const lower = target.toLowerCase();
  const spellings = [target, lower, target.toUpperCase(), lower.replace(/^./, (one) => one.toUpperCase())];
  let [second, third] = [accent(first, target) === 0 ? 0 : 1, 1];
  return variants.map((character, place): Expansion => {
    const step = place === 0 ? '=' : stepOf(variants[place - 1], character, levels);
    if (step === '2') [second, third] = [second + 1, 1];
    else if (step === '3') third++;
    const equal = spellings.find((spelling) => whole(spelling, character) === 0);
    return equal === undefined ? [character, target, second, third] : [character, equal, 0, 0];
  });
}
