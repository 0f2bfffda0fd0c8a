import { fail, unsupported } from './mongo-error.ts';
import { isDoc, type MaybeValue, type Value, wholeNumber } from './values.ts';

/** Distinct strings that one command may group or deduplicate under a collation. */
const DISTINCT_MAX = 100_000;

/** A locale's order of strings. Make one for each command: it remembers the strings that it has keyed. */
export class Collation {
  readonly compare: (a: string, b: string) => number;
  readonly #seen: string[] = [];

  constructor(compare: (a: string, b: string) => number) {
    this.compare = compare;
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
  const tag = locale.replaceAll('_', '-');
  if (
    !/^[a-z]{2,3}(-[A-Z][a-z]{3})?(-[A-Z]{2})?$/.test(tag) ||
    Intl.Collator.supportedLocalesOf(tag).length === 0
  )
    fail('BadValue', `The collation locale '${locale}' is invalid or not supported`);
  const strength = wholeNumber(spec.get('strength')) ?? 3;
  const ignorePunctuation = spec.get('alternate') === 'shifted';
  if (spec.get('backwards') === true && tag !== 'fr-CA') throw unsupported('collation.backwards');
  if (ignorePunctuation && (strength > 3 || spec.get('maxVariable') === 'space'))
    throw unsupported("collation.alternate 'shifted' with maxVariable 'space' or a strength above 3");
  const levels = spec.get('caseLevel') === true ? (['case'] as const) : (['base', 'accent'] as const);
  const caseFirst = spec.get('caseFirst');
  return new Collation(
    new Intl.Collator(tag, {
      sensitivity: levels[strength - 1] ?? 'variant',
      numeric: spec.get('numericOrdering') === true,
      caseFirst: caseFirst === 'upper' || caseFirst === 'lower' ? caseFirst : 'false',
      ignorePunctuation,
    }).compare,
  );
}
