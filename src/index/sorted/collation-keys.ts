/**
 * Sort keys for strings under a MongoDB collation: byte strings that compare as the language orders the
 * texts. They come from a table that is stored with the index, so that they never depend on the ICU version
 * of a process.
 *
 * As in the Unicode Collation Algorithm, each character has three *weights*: primary for the letter,
 * secondary for the accent, and tertiary for the case. A key is all primary weights, then all secondary, then
 * all tertiary ones. So accents and case only break ties: `a` < `A` < `á` < `b`. A *contraction* is two
 * characters that sort as one letter, and an *expansion* is one that sorts as several.
 *
 * The table does not list every character. A key's `fit` says how far it can be trusted.
 */
import type { CollationTable, UnlistedCharacters } from '../../resource/index.ts';

/** What a character or contraction adds to each level of a key. */
interface Weights {
  readonly primary: string;
  readonly secondary: string;
  readonly tertiary: string;
  readonly isOrdered: boolean;
}

export interface CollationKey {
  /** One character for each byte. No key is a prefix of another. */
  readonly key: string;
  /** `unordered`: the key decides equality only. `unknown`: it decides nothing. */
  readonly fit: 'exact' | 'unordered' | 'unknown';
}

const chr = String.fromCharCode;
const COMMON = 2;
const LEVEL_END = '\x01';
/** Above the rank of every variant of a letter. */
const RARE = 0xc0;
const UNLISTED = '\xfe';
const IGNORED: Weights = { primary: '', secondary: '', tertiary: '', isOrdered: true };
/** Unicode blocks of compatibility characters. Unicode keeps their normal forms stable. */
const DECOMPOSABLE = new RegExp(
  '[\\u1d2c-\\u1dbf\\u1f00-\\u1ffe\\u2070-\\u209c\\u2100-\\u2189\\u2460-\\u24ea\\u3131-\\u318e' +
    '\\u3200-\\u33ff\\uf900-\\ufad9\\ufb13-\\ufdfc\\ufe30-\\ufefc\\uff61-\\uffee\\u{1d400}-\\u{1d7ff}]',
  'gu',
);
const NO_ACCENT = chr(COMMON);
const ASCII_LENGTH_MAX = 512;
const scratch = Buffer.alloc(3 * ASCII_LENGTH_MAX + 3);
const tertiaries = new Uint8Array(ASCII_LENGTH_MAX);
const PRINTABLE_ASCII = /^[ -~]*$/;

/** Two bytes, neither of which ends a level. */
const wide = (rank: number): string => chr(COMMON + Math.floor(rank / 250), COMMON + (rank % 250));
const narrow = (rank: number): string => chr(Math.min(0xfd, COMMON + rank));

export class CollationKeys {
  readonly #table: CollationTable;
  readonly #weights = new Map<string, Weights>();
  readonly #tokens: RegExp;
  readonly #distinct: RegExp;
  /** By character code; empty if a token can have several ASCII characters. */
  readonly #ascii: readonly (Weights | undefined)[];
  readonly #contractions: RegExp | undefined;
  readonly #withEquals: (text: string) => string;

  constructor(table: CollationTable) {
    this.#table = table;
    this.#distinct = new RegExp(`^[${table.distinct}]$`, 'u');
    this.#withEquals = table.unlisted ? substitutionOf(table.unlisted) : (text) => text;
    const contractions = this.#readLetters(table);
    if (contractions.length > 0) this.#contractions = new RegExp(contractions.join('|'), 'g');
    this.#tokens = new RegExp(
      [...contractions, ...(table.isNumeric ? ['[0-9]+'] : []), '[^]'].join('|'),
      'gu',
    );
    for (const character of table.ignored) this.#weights.set(character, IGNORED);
    const isSimple = contractions.length === 0 && !table.isNumeric;
    this.#ascii = Array.from({ length: isSimple ? 0x80 : 0 }, (_, code) => this.#weights.get(chr(code)));
    for (const [rank, marks] of table.marks.entries()) {
      const weights = { ...IGNORED, secondary: `\xfe${wide(rank)}`, isOrdered: false };
      for (const mark of marks) this.#weights.set(mark, weights);
    }
    for (const [character, target, secondary, tertiary] of table.expansions) {
      const whole = this.#joined([...target]);
      const varied = (level: string, rank: number) =>
        rank === 0 ? level : narrow(RARE + rank) + level.slice(1);
      this.#weights.set(character, {
        ...whole,
        isOrdered: !table.isBackwards,
        secondary: varied(whole.secondary, secondary),
        tertiary: varied(whole.tertiary, tertiary),
      });
    }
  }

  /** A fast path for ASCII strings, which need no normalization and no intermediate strings. */
  #asciiKeyOf(text: string): string | undefined {
    const { length } = text;
    if (length > ASCII_LENGTH_MAX) return undefined;
    let end = 0;
    let count = 0;
    for (let at = 0; at < length; at++) {
      const weights = this.#ascii[text.charCodeAt(at)];
      if (weights === undefined) return undefined;
      if (weights === IGNORED) continue;
      if (weights.primary.length !== 2 || weights.secondary !== NO_ACCENT) return undefined;
      scratch[end++] = weights.primary.charCodeAt(0);
      scratch[end++] = weights.primary.charCodeAt(1);
      tertiaries[count++] = weights.tertiary.charCodeAt(0);
    }
    while (tertiaries[count - 1] === COMMON) count--;
    scratch[end++] = 1;
    scratch[end++] = 1;
    for (let at = 0; at < count; at++) scratch[end++] = tertiaries[at] as number;
    scratch[end++] = 0;
    return scratch.toString('latin1', 0, end);
  }

  /** Returns the contractions. */
  #readLetters({ letters, steps, unordered }: CollationTable): string[] {
    const contractions: string[] = [];
    let [primary, secondary, tertiary] = [0, 0, 0];
    for (let at = 0; at < letters.length; at++) {
      const step = steps[at];
      if (step === '1') [primary, secondary, tertiary] = [primary + 1, 0, 0];
      else if (step === '2') [secondary, tertiary] = [secondary + 1, 0];
      else if (step === '3') tertiary++;
      const token = steps[at + 1] === '+' ? letters.slice(at, ++at + 1) : (letters[at] as string);
      if (token.length > 1) contractions.push(token);
      this.#weights.set(token, {
        primary: wide(primary),
        secondary: narrow(secondary),
        tertiary: narrow(tertiary),
        isOrdered: !unordered.includes(token),
      });
    }
    return contractions;
  }

  /** Whether the table has weights for the character. */
  lists(character: string): boolean {
    return this.#weights.has(character);
  }

  keyOf(text: string): CollationKey {
    const weighted = this.#weightedKeyOf(text);
    if (!this.#table.isIdentical) return weighted;
    // Adding 1 to each byte keeps the terminator below all of them.
    const points = Buffer.from(Buffer.from(text.normalize('NFD')).map((byte) => byte + 1));
    return { ...weighted, key: `${weighted.key}${points.toString('latin1')}\0` };
  }

  #weightedKeyOf(text: string): CollationKey {
    const plain = this.#asciiKeyOf(text);
    if (plain !== undefined) return { key: plain, fit: 'exact' };
    let variants = '';
    const decomposed = text.replace(DECOMPOSABLE, (character) => {
      if (this.#weights.has(character)) return character;
      const plain = character.normalize('NFKD');
      if (plain !== character.normalize('NFD')) variants += character.codePointAt(0)?.toString(36);
      return plain;
    });
    const folded = this.#withEquals(decomposed);
    if (folded === text) return this.#keyOf(text);
    // Close enough for a unique index to take a circled letter for the letter.
    const mark = this.#table.hasVariants && variants !== '' ? UNLISTED + variants : '';
    return { key: `${this.#keyOf(folded).key.slice(0, -1)}${mark}\0`, fit: 'unknown' };
  }

  #keyOf(text: string): CollationKey {
    // Unicode keeps the normal form of assigned characters stable, and the table lists only such characters.
    const isNormalized = !PRINTABLE_ASCII.test(text) && this.#isKnown(text);
    const normal = isNormalized ? text.normalize('NFC') : text;
    // Listed characters can compose to an unlisted one, as in polytonic Greek.
    const isUnlisted = isNormalized && !this.#isKnown(normal);
    const spelled = isUnlisted
      ? normal.replace(/./gsu, (one) => (this.#isKnown(one) ? one : one.normalize('NFD')))
      : normal;
    const { primary, secondary, tertiary, isOrdered } = this.#joined(spelled.match(this.#tokens) ?? []);
    const accents = this.#table.isBackwards ? [...secondary].reverse().join('') : secondary;
    const key = `${primary}${LEVEL_END}${trimmed(accents)}${LEVEL_END}${trimmed(tertiary)}\0`;
    if (isUnlisted || (isNormalized && this.#hidesContraction(normal))) return { key, fit: 'unknown' };
    if (isOrdered) return { key, fit: 'exact' };
    return { key, fit: this.#isKnown(normal) ? 'unordered' : 'unknown' };
  }

  /** Whether a contraction ends in a letter with an accent, as Danish `aa` does in `aá`. */
  #hidesContraction(text: string): boolean {
    const countIn = (form: string) => form.match(this.#contractions as RegExp)?.length ?? 0;
    return this.#contractions !== undefined && countIn(text.normalize('NFD')) > countIn(text);
  }

  #isKnown(text: string): boolean {
    for (const character of text)
      if (!this.#weights.has(character) && !this.#distinct.test(character)) return false;
    return true;
  }

  #joined(tokens: readonly string[]): Weights {
    let [primary, secondary, tertiary, isOrdered] = ['', '', '', true];
    for (const token of tokens) {
      const weights = this.#weightsOf(token);
      primary += weights.primary;
      secondary += weights.secondary;
      tertiary += weights.tertiary;
      isOrdered &&= weights.isOrdered;
    }
    return { primary, secondary, tertiary, isOrdered };
  }

  #weightsOf(token: string): Weights {
    const point = token.codePointAt(0) as number;
    if (this.#table.isNumeric && point >= 0x30 && point <= 0x39) {
      const zero = this.#weights.get('0') as Weights;
      const digits = token.replace(/^0+/, '');
      // ICU compares a longer run in pieces of this many digits.
      const isOrdered = digits.length <= 254;
      return { ...zero, primary: zero.primary + wide(Math.min(255, digits.length)) + digits, isOrdered };
    }
    const known = this.#weights.get(token);
    if (known !== undefined) return known;
    const primary = UNLISTED + narrow(point >> 14) + wide(point & 0x3fff);
    return { primary, secondary: narrow(0), tertiary: narrow(0), isOrdered: false };
  }
}

/** Replaces each unlisted character by the one that stands for all its equals. */
function substitutionOf({ decomposed, ignored, runs }: UnlistedCharacters): (text: string) => string {
  const equals = new Map<string, string>();
  for (const [first, count, stride, offset] of runs)
    for (let point = first; point < first + count * stride; point += stride)
      equals.set(String.fromCodePoint(point), String.fromCodePoint(point + offset));
  const [composed, silent, varied] = [decomposed, ignored, [...equals.keys()].join('')].map(
    (ranges) => new RegExp(`[${ranges}]`, 'gu'),
  ) as [RegExp, RegExp, RegExp];
  return (text) =>
    text
      .replace(composed, (character) => character.normalize('NFKD'))
      .replace(silent, '')
      .replace(varied, (character) => equals.get(character) as string);
}

/** Drops the trailing weights of the lowest rank, which decide nothing. */
function trimmed(level: string): string {
  let end = level.length;
  while (level.charCodeAt(end - 1) === COMMON) end--;
  return level.slice(0, end);
}

const compiled = new WeakMap<CollationTable, CollationKeys>();

/** The keys of a table, compiled once. */
export function collationKeys(table: CollationTable): CollationKeys {
  const keys = compiled.get(table) ?? new CollationKeys(table);
  compiled.set(table, keys);
  return keys;
}
