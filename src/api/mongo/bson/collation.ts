import type { CollationTable } from '../../../resource/index.ts';
import { deriveTable } from './collation-table.ts';
import { deriveEquals } from './equal-characters.ts';
import { fail, unsupported } from './mongo-error.ts';
import { type Doc, doc, isDoc, type MaybeValue, type Value, wholeNumber } from './values.ts';

/** Distinct strings that one command may group or deduplicate under a collation. */
const DISTINCT_MAX = 100_000;

/** The most locales whose collator and tables are cached. */
const LOCALES_MAX = 64;
/** MongoDB's names of collation variants, where BCP 47 has others. */
const VARIANTS = new Map([
  ['phonebook', 'phonebk'],
  ['traditional', 'trad'],
  ['dictionary', 'dict'],
  ['gb2312han', 'gb2312'],
]);

/** The only locale that compares accents backwards. */
const CANADIAN_FRENCH = /^fr[_-]CA$/;
/** Apart from that, these locales have the same order, so it can stand in for them. */
const UNTAILORED = /^(de|en|fr|ga|id|it|ms|nl|pt)([_-][A-Z]{2})?$/;

interface Locale {
  /** Equal for two collations exactly if their locale and options are. */
  readonly name: string;
  readonly tag: string;
  readonly options: Intl.CollatorOptions;
  readonly compare: (a: string, b: string) => number;
  /** Set at strength 5. */
  readonly isIdentical?: true;
  table?: CollationTable;
  uniqueTable?: CollationTable;
}

const locales = new Map<string, Locale>();

/**
 * A locale's order of strings. Make one for each command: it keeps the strings that `representative` has
 * seen.
 */
export class Collation {
  readonly compare: (a: string, b: string) => number;
  readonly name: string;
  /** The option that `parseCollation` read. */
  readonly spec: Doc;
  readonly #locale: Locale;
  readonly #seen: string[] = [];

  constructor(locale: Locale, spec: Doc) {
    this.spec = spec;
    this.compare = locale.compare;
    this.name = locale.name;
    this.#locale = locale;
  }

  /** With the locale's defaults filled in. */
  get options(): Intl.CollatorOptions {
    return this.#locale.options;
  }

  /** This order as an index stores it. */
  get table(): CollationTable {
    const { tag, options, isIdentical } = this.#locale;
    this.#locale.table ??= { ...deriveTable(this.name, tag, options), ...(isIdentical && { isIdentical }) };
    return this.#locale.table;
  }

  /**
   * `table` plus the equivalences of all Unicode characters, which a unique index needs. The first call takes
   * about a second, and awaits `turn` regularly to yield to other work.
   */
  async uniqueTable(turn: () => Promise<void>): Promise<CollationTable> {
    const { tag, options } = this.#locale;
    const { table } = this;
    // At strength 5, only canonically equivalent strings are equal.
    if (table.isIdentical) return table;
    this.#locale.uniqueTable ??= { ...table, equals: await deriveEquals(table, tag, options, turn) };
    return this.#locale.uniqueTable;
  }

  /** The first string seen that equals this one. `Intl` offers no sort keys. */
  representative(text: string): string {
    let [low, high] = [0, this.#seen.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const order = this.compare(text, this.#seen[middle] as string);
      if (order === 0) return this.#seen[middle] as string;
      if (order < 0) high = middle;
      else low = middle + 1;
    }
    if (this.#seen.length >= DISTINCT_MAX)
      fail('ExceededMemoryLimit', `A collation can group at most ${DISTINCT_MAX} distinct strings`);
    this.#seen.splice(low, 0, text);
    return text;
  }
}

const CHOICES = new Map<string, Value[]>([
  ['strength', [1, 2, 3, 4, 5]],
  ['caseLevel', [true, false]],
  ['caseFirst', ['upper', 'lower', 'off']],
  ['numericOrdering', [true, false]],
  ['alternate', ['non-ignorable', 'shifted']],
  ['maxVariable', ['punct', 'space']],
  ['normalization', [true, false]],
  ['backwards', [true, false]],
]);

/** Whether a `collation` option compares accents in the other direction than its locale does. */
function reversesAccents(spec: MaybeValue): boolean {
  return isDoc(spec) && spec.get('backwards') === !CANADIAN_FRENCH.test(String(spec.get('locale')));
}

/** Reads a `collation` option; undefined means the order of bytes. */
export function parseCollation(spec: MaybeValue): Collation | undefined {
  if (spec === undefined) return undefined;
  if (!isDoc(spec)) fail('TypeMismatch', 'collation must be an object');
  if (spec.size === 0) return undefined;
  for (const [name, value] of spec) {
    if (name === 'locale' || name === 'version') continue;
    const choices = CHOICES.get(name) ?? fail(40415, `BSON field 'collation.${name}' is an unknown field.`);
    if (!choices.includes(wholeNumber(value) ?? value))
      fail('BadValue', `collation.${name} must be one of ${choices.join(', ')}`);
  }
  const locale = spec.get('locale');
  if (typeof locale !== 'string') fail(40414, "BSON field 'collation.locale' must be given as a string");
  if (locale === 'simple') return undefined;
  const strength = wholeNumber(spec.get('strength')) ?? 3;
  const ignorePunctuation = spec.get('alternate') === 'shifted';
  const isReversed = reversesAccents(spec);
  if (isReversed && !UNTAILORED.test(locale))
    throw unsupported(`collation.backwards with the locale '${locale}'`);
  const language = isReversed ? (CANADIAN_FRENCH.test(locale) ? 'fr' : 'fr_CA') : locale;
  if (ignorePunctuation && (strength > 3 || spec.get('maxVariable') === 'space'))
    throw unsupported("collation.alternate 'shifted' with maxVariable 'space' or a strength above 3");
  const levels = spec.get('caseLevel') === true ? (['case'] as const) : (['base', 'accent'] as const);
  const caseFirst = spec.get('caseFirst');
  const options: Intl.CollatorOptions = {
    sensitivity: levels[strength - 1] ?? 'variant',
    numeric: spec.get('numericOrdering') === true,
    // Without these two options, the locale decides.
    caseFirst: caseFirst === 'off' ? 'false' : (caseFirst as 'upper' | 'lower' | undefined),
    ignorePunctuation: spec.has('alternate') ? ignorePunctuation : undefined,
  };
  // In Japanese the fourth level tells hiragana from katakana. `Intl` lacks it, so the fifth stands in.
  const isIdentical = strength === 5 || (strength === 4 && /^ja\b/.test(locale.replace('_', '-')));
  const given = `${Object.values(options).join()},${isIdentical},${language}`;
  if (locales.size >= LOCALES_MAX && !locales.has(given)) locales.clear();
  const known = locales.get(given) ?? withStrength(localeOf(language, options), isIdentical ? 5 : strength);
  locales.set(given, known);
  return new Collation(known, spec);
}

/** MongoDB's releases name this version of ICU, and refuse to restore a collation with another. */
const LISTED_VERSION = '57.1';

/** A `collation` option with all its fields, as MongoDB lists it; undefined for the order of bytes. */
export function expandCollation(spec: MaybeValue): Doc | undefined {
  const options = parseCollation(spec)?.options;
  if (options === undefined || !isDoc(spec)) return undefined;
  const locale = String(spec.get('locale'));
  return doc({
    locale,
    caseLevel: spec.get('caseLevel') ?? false,
    caseFirst: options.caseFirst === 'false' ? 'off' : options.caseFirst,
    strength: wholeNumber(spec.get('strength')) ?? 3,
    numericOrdering: spec.get('numericOrdering') ?? false,
    alternate: options.ignorePunctuation ? 'shifted' : 'non-ignorable',
    maxVariable: spec.get('maxVariable') ?? 'punct',
    normalization: spec.get('normalization') ?? false,
    backwards: spec.get('backwards') ?? CANADIAN_FRENCH.test(locale),
    version: LISTED_VERSION,
  });
}

/** `Intl` ends at strength 3. Strength 5 also compares the code points of the canonical decompositions. */
function withStrength(locale: Locale, strength: number): Locale {
  if (strength < 5) return locale;
  const compare = (a: string, b: string) =>
    locale.compare(a, b) || Buffer.compare(Buffer.from(a.normalize('NFD')), Buffer.from(b.normalize('NFD')));
  return { ...locale, name: `${locale.name} identical`, isIdentical: true, compare };
}

function localeOf(locale: string, given: Intl.CollatorOptions): Locale {
  const refuse = () => fail('BadValue', `The collation locale '${locale}' is invalid or not supported`);
  const [, language, variant = 'standard'] =
    /^([a-z]{2,3}(?:-[A-Z][a-z]{3})?(?:-[A-Z]{2})?)(?:@collation=([a-z\d]{3,11}))?$/.exec(
      locale.replaceAll('_', '-'),
    ) ?? [];
  if (language === undefined || Intl.Collator.supportedLocalesOf(language).length === 0) return refuse();
  const type = ['standard', 'search'].includes(variant) ? undefined : (VARIANTS.get(variant) ?? variant);
  if (type !== undefined && type.length > 8) return refuse();
  const tag = type === undefined ? language : `${language}-u-co-${type}`;
  const collator = new Intl.Collator(tag, { ...given, usage: variant === 'search' ? 'search' : 'sort' });
  const { collation, usage, sensitivity, numeric, caseFirst, ignorePunctuation } = collator.resolvedOptions();
  if (type !== undefined && collation !== type) return refuse();
  const options = { usage, sensitivity, numeric, caseFirst, ignorePunctuation } as Intl.CollatorOptions;
  return { name: JSON.stringify([tag, options]), tag, options, compare: collator.compare };
}
