/** The Snowball English stemmer ("Porter2"), in the revision that version 3 of MongoDB's text index uses. */

const pairsOf = (text: string): ReadonlyMap<string, string> =>
  new Map(
    text.split(' ').map((pair) => {
      const [from = '', to = ''] = pair.split(':');
      return [from, to];
    }),
  );

const EXCEPTIONS = pairsOf(
  'skis:ski skies:sky dying:die lying:lie tying:tie idly:idl gently:gentl ugly:ugli early:earli only:onli ' +
    'singly:singl sky:sky news:news howe:howe atlas:atlas cosmos:cosmos bias:bias andes:andes',
);
const INVARIANT = /^(?:inning|outing|canning|herring|earring|proceed|exceed|succeed)$/;
const DERIVATIONS = pairsOf(
  'tional:tion enci:ence anci:ance abli:able entli:ent izer:ize ization:ize ational:ate ation:ate ator:ate ' +
    'alism:al aliti:al alli:al fulness:ful ousli:ous ousness:ous iveness:ive iviti:ive biliti:ble bli:ble ' +
    'ogi:og fulli:ful lessli:less li',
);
const QUALITIES = pairsOf('tional:tion ational:ate alize:al icate:ic iciti:ic ical:ic ful ness ative');
const ENDINGS = pairsOf('al ance ence er ic able ible ant ement ment ent ism ate iti ous ive ize ion');
/** The letters that must precede these suffixes for their rule to apply. */
const PRECEDING: Readonly<Record<string, RegExp>> = { ogi: /l$/, li: /[cdeghkmnrt]$/, ion: /[st]$/ };
const VOWEL = /[aeiouy]/;
const SHORT_SYLLABLE = /(?:[^aeiouy][aeiouy][^aeiouywxY]|^[aeiouy][^aeiouy])$/;

/** The position after the first consonant that follows a vowel. */
function regionAfter(word: string, from: number): number {
  const at = word.slice(from).search(/[aeiouy][^aeiouy]/);
  return at < 0 ? word.length : from + at + 2;
}

function withoutPlural(word: string): string {
  if (word.endsWith('sses')) return word.slice(0, -2);
  if (/ie[ds]$/.test(word)) return word.slice(0, word.length > 4 ? -2 : -1);
  return /[^us]s$/.test(word) && VOWEL.test(word.slice(0, -2)) ? word.slice(0, -1) : word;
}

function withoutTense(word: string, region: number): string {
  const match = /(?:eed|ed|ing)(?:ly)?$/.exec(word);
  if (match === null) return word;
  const base = word.slice(0, match.index);
  if (match[0].startsWith('eed')) return base.length >= region ? `${base}ee` : word;
  if (!VOWEL.test(base)) return word;
  if (/([bdfgmnprt])\1$/.test(base)) return base.slice(0, -1);
  const isShort = base.length === region && SHORT_SYLLABLE.test(base);
  return isShort || /(?:at|bl|iz)$/.test(base) ? `${base}e` : base;
}

/** Replaces the word's longest suffix in `rules`, if it starts at or after `first` (`second` for "ative"). */
function replaced(word: string, rules: ReadonlyMap<string, string>, first: number, second: number): string {
  for (let at = Math.max(0, word.length - 7); at < word.length; at++) {
    const [base, suffix] = [word.slice(0, at), word.slice(at)];
    const replacement = rules.get(suffix);
    if (replacement === undefined) continue;
    const applies = at >= (suffix === 'ative' ? second : first) && PRECEDING[suffix]?.test(base) !== false;
    return applies ? base + replacement : word;
  }
  return word;
}

/** The word has no possessive ending. Capital and accented letters count as consonants. */
export function stemEnglish(given: string): string {
  const exception = EXCEPTIONS.get(given);
  if (exception !== undefined || given.length < 3) return exception ?? given;
  // `Y` is a y that acts as a consonant.
  let word = given.replace(/(^|[aeiouy])y/g, '$1Y');
  const isMarked = word !== given;
  const first = /^(?:gener|commun|arsen)/.exec(word)?.[0].length ?? regionAfter(word, 0);
  const second = regionAfter(word, first);
  word = withoutPlural(word);
  if (INVARIANT.test(word)) return word;
  word = withoutTense(word, first).replace(/(?<=.[^aeiouy])[yY]$/, 'i');
  word = replaced(word, DERIVATIONS, first, second);
  word = replaced(word, QUALITIES, first, second);
  word = replaced(word, ENDINGS, second, second);
  const base = word.slice(0, -1);
  const dropsLast = word.endsWith('e')
    ? base.length >= second || (base.length >= first && !SHORT_SYLLABLE.test(base))
    : word.endsWith('ll') && base.length >= second;
  const stem = dropsLast ? base : word;
  return isMarked ? stem.replaceAll('Y', 'y') : stem;
}

/**
 * Translates a Porter2 stem into lookups in the engine's full-text index, which uses Porter's first
 * algorithm. Every word whose Porter2 stem is `stem` has a stem in that index that starts with `prefix` or is
 * in `terms`.
 */
export function porterStemsOf(stem: string): { prefix: string; terms: string[] } {
  // Both algorithms cut suffixes, and rewrite only these last letters.
  const prefix = stem.replace(/(?<=.)(?:ie|(?<=b)le?|[eiy])$/, '');
  const terms: string[] = [];
  for (let length = 1; length < prefix.length; length++) {
    const isSuffix = /^.(?:[aeiousy]|l[eil]|l$|me|ne|fu|ti|te?$)|^(.)\1/.test(stem.slice(length - 1));
    if (isSuffix) terms.push(...['', 'e', 'i', 'l'].map((last) => stem.slice(0, length) + last));
  }
  return { prefix, terms };
}
