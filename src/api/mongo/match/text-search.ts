/**
 * The `$text` operator: matches a document's indexed strings against a search, and computes MongoDB's score.
 */

import { StepCounter, type Steps } from '../../../base/index.ts';
import { type Doc, fail, isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import {
  type Context,
  inSteps,
  needBoolean,
  needString,
  optionsOf,
  TEXT_SCORES,
} from '../expression/index.ts';
import type { ValueTest } from './path-walk.ts';
import { folded, INSENSITIVE, isTextLanguage, termSteps, termsIn } from './text-terms.ts';

/** The strings of a document that one step reads. */
const PARTS_PER_STEP = 32;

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
export function* indexedTermSteps(
  root: Doc,
  weights: Weights,
  index: { readonly language: string; readonly override: string },
): Steps<string[]> {
  const terms = new Set<string>();
  const parts = new StepCounter(PARTS_PER_STEP);
  for (const { value, language = index.language } of partsOf(root, weights, index.override)) {
    parts.add();
    if (parts.isDue()) yield;
    if (typeof value === 'string')
      yield* termSteps(value, termsIn(language, INSENSITIVE), (term) => terms.add(term));
  }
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
function* scoreSteps(text: string, language: MaybeValue, wanted: ReadonlySet<string>): Steps<number> {
  const counts = new Map<string, number>();
  let total = 0;
  yield* termSteps(text, termsIn(language, INSENSITIVE), (term) => {
    total++;
    if (wanted.has(term)) counts.set(term, (counts.get(term) ?? 0) + 1);
  });
  const lower = text.toLowerCase();
  let score = 0;
  for (const [term, count] of counts)
    score += (2 - 2 ** (1 - count)) * (0.5 + (0.5 * count) / total) * (term === lower ? 1.1 : 1);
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
  function* matchSteps(root: MaybeValue, weights: Weights): Steps<boolean> {
    const parts = new StepCounter(PARTS_PER_STEP);
    let hasBanned = false;
    const texts: string[] = [];
    let score = 0;
    let hasWanted = !isSensitive;
    for (const { value, weight, language = textLanguage } of partsOf(root, weights, String(textOverride))) {
      parts.add();
      if (parts.isDue()) yield;
      if (typeof value !== 'string') continue;
      if (!hasWanted || banned.size > 0)
        yield* termSteps(value, termsIn(language, exactly), (term) => {
          hasBanned ||= banned.has(term);
          hasWanted ||= wanted.has(term);
        });
      if (hasBanned) return false;
      score += weight * (yield* scoreSteps(value, language, indexed));
      if (phrases.length > 0) texts.push(folded(value, sensitivity));
    }
    TEXT_SCORES.set(root as Doc, score);
    return (
      score > 0 &&
      hasWanted &&
      phrases.every(({ phrase, isWanted }) => texts.some((text) => text.includes(phrase)) === isWanted)
    );
  }
  return (root) => inSteps(matchSteps(root, textFields));
}
