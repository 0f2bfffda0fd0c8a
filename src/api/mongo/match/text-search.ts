import { type Doc, fail, isDoc, type MaybeValue, type Value } from '../bson/index.ts';
import { type Context, needBoolean, needString, optionsOf, TEXT_SCORES } from '../expression/index.ts';
import type { ValueTest } from './path-walk.ts';
import { folded, termsIn } from './text-terms.ts';

function* weightedTexts(
  value: MaybeValue,
  path: string,
  weights: ReadonlyMap<string, number>,
): Generator<[string, number]> {
  const weight = weights.get(path) ?? weights.get('$**');
  if (typeof value === 'string' && weight !== undefined) yield [value, weight];
  if (Array.isArray(value)) for (const element of value) yield* weightedTexts(element, path, weights);
  if (isDoc(value))
    for (const [name, field] of value) yield* weightedTexts(field, path ? `${path}.${name}` : name, weights);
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
export function textTest(operand: Value, { textFields, textLanguage }: Context): ValueTest {
  const {
    $search,
    $language = textLanguage ?? 'en',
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
  for (const [, minus, phrase, word = ''] of needString($search, '$search', 14).matchAll(
    /(-?)(?:"([^"]*)"|([^\s"]+))/g,
  )) {
    if (phrase) phrases.push({ phrase: folded(phrase, sensitivity), isWanted: !minus });
    for (const term of termsOf(minus ? word : (phrase ?? word))) (minus ? banned : wanted).add(term);
  }
  if (textFields === undefined) fail('IndexNotFound', 'text index required for $text query');
  return (root) => {
    const texts: string[] = [];
    let score = 0;
    for (const [original, weight] of weightedTexts(root, '', textFields)) {
      const text = folded(original, sensitivity);
      const terms = termsOf(original);
      if (terms.some((term) => banned.has(term))) return false;
      score += weight * scoreOf(text, terms, wanted);
      texts.push(text);
    }
    TEXT_SCORES.set(root as Doc, score);
    return (
      score > 0 &&
      phrases.every(({ phrase, isWanted }) => texts.some((text) => text.includes(phrase)) === isWanted)
    );
  };
}
