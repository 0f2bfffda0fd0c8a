/**
 * The `$text` operator: matches a document's indexed strings against a search, and computes MongoDB's score.
 */
import { type Doc, fail, isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import { type Context, needBoolean, needString, optionsOf, TEXT_SCORES } from '../expression/index.ts';
import type { ValueTest } from './path-walk.ts';
import { folded, INSENSITIVE, isTextLanguage, termsIn } from './text-terms.ts';

type Weights = ReadonlyMap<string, number>;

/** A string that the text index covers, or a subdocument that may contain one. */
interface Part {
  readonly value: string | Doc;
  readonly weight: number;
  /** From the `override` field of the nearest enclosing document that has one; undefined if it is unknown. */
  readonly language: string | undefined;
}

function* partsOf(
  value: MaybeValue,
  weights: Weights,
  override: string,
  path = '',
  inherited?: string,
): Generator<Part> {
  const weight = weights.get(path) ?? weights.get('$**');
  if (typeof value === 'string' && weight !== undefined) yield { value, weight, language: inherited };
  if (Array.isArray(value))
    for (const element of value) yield* partsOf(element, weights, override, path, inherited);
  if (!isDoc(value)) return;
  const prefix = path && `${path}.`;
  if (weight === undefined && ![...weights.keys()].some((field) => field.startsWith(prefix))) return;
  const own = value.has(override) ? value.get(override) : inherited;
  const language = typeof own === 'string' && isTextLanguage(own) ? own : undefined;
  yield { value, weight: 0, language };
  for (const [name, field] of value)
    if (name !== override || !weights.has('$**'))
      yield* partsOf(field, weights, override, prefix + name, language);
}

/** The values of the `override` fields that a text index reads in a document. */
export function* ownLanguagesOf(root: Doc, weights: Weights, override: string): Generator<MaybeValue> {
  for (const { value } of partsOf(root, weights, override))
    if (isDoc(value) && value.has(override)) yield value.get(override);
}

/** The terms under which a text index holds a document. */
export function indexedTermsOf(
  root: Doc,
  weights: Weights,
  index: { readonly language: string; readonly override: string },
): string[] {
  const terms = new Set<string>();
  for (const { value, language = index.language } of partsOf(root, weights, index.override))
    if (typeof value === 'string') for (const term of termsIn(language, INSENSITIVE)(value)) terms.add(term);
  return [...terms];
}

/** A word or a quoted phrase of a search, which a minus sign may negate. */
const CLAUSE = /(-?)(?:"([^"]*)"|([^\s"]+))/g;

/** The indexed terms of which every match of a valid `$text` has one. */
export function searchedTermsOf(operand: Doc, language: string): string[] {
  const texts = [...(operand.get('$search') as string).matchAll(CLAUSE)].flatMap(
    ([, minus, phrase, word = '']) => (minus ? [] : (phrase ?? word)),
  );
  return texts.flatMap(termsIn(operand.get('$language') ?? language, INSENSITIVE));
}

/** MongoDB's score: each repeat of a term counts half as much, and short fields count more. */
function scoreOf(text: string, terms: string[], wanted: ReadonlySet<string>): number {
  const counts = new Map<string, number>();
  for (const term of terms) if (wanted.has(term)) counts.set(term, (counts.get(term) ?? 0) + 1);
  let score = 0;
  for (const [term, count] of counts)
    score += (2 - 2 ** (1 - count)) * (0.5 + (0.5 * count) / terms.length) * (term === text ? 1.1 : 1);
  return score;
}

/** Compiles `$text`. The score of a matching document is noted for `$meta`. */
export function textTest(operand: Value, context: Context): ValueTest {
  const { textFields, textLanguage = 'en', textOverride = 'language' } = context;
  const {
    $search,
    $language = textLanguage,
    $caseSensitive = false,
    $diacriticSensitive = false,
  } = optionsOf(operand, '$text', '$search $language? $caseSensitive? $diacriticSensitive?');
  const sensitivity = {
    keepsCase: needBoolean($caseSensitive, '$text', 14),
    keepsMarks: needBoolean($diacriticSensitive, '$text', 14),
  };
  const termsOf = termsIn($language, sensitivity);
  const [wanted, banned] = [new Set<string>(), new Set<string>()];
  const phrases: { phrase: string; isWanted: boolean }[] = [];
  for (const [, minus, phrase, word = ''] of needString($search, '$search', 14).matchAll(CLAUSE)) {
    if (phrase) phrases.push({ phrase: folded(phrase, sensitivity), isWanted: !minus });
    for (const term of termsOf(minus ? word : (phrase ?? word))) (minus ? banned : wanted).add(term);
  }
  if (textFields === undefined) fail('IndexNotFound', 'text index required for $text query');
  const indexed = new Set(searchedTermsOf(operand as Doc, $language as string));
  const isSensitive = sensitivity.keepsCase || sensitivity.keepsMarks;
  // MongoDB scores the indexed terms. It then looks for exact and negated ones, also among the stop words.
  const exactly = { ...sensitivity, keepsStopWords: true };
  return (root) => {
    const texts: string[] = [];
    let score = 0;
    let hasWanted = !isSensitive;
    for (const { value, weight, language = textLanguage } of partsOf(
      root,
      textFields,
      String(textOverride),
    )) {
      if (typeof value !== 'string') continue;
      const exact = hasWanted && banned.size === 0 ? [] : termsIn(language, exactly)(value);
      if (exact.some((term) => banned.has(term))) return false;
      hasWanted ||= exact.some((term) => wanted.has(term));
      score += weight * scoreOf(value.toLowerCase(), termsIn(language, INSENSITIVE)(value), indexed);
      if (phrases.length > 0) texts.push(folded(value, sensitivity));
    }
    TEXT_SCORES.set(root as Doc, score);
    return (
      score > 0 &&
      hasWanted &&
      phrases.every(({ phrase, isWanted }) => texts.some((text) => text.includes(phrase)) === isWanted)
    );
  };
}
