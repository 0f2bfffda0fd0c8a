/**
 * Extra full-text terms for MongoDB's text search. The analyzer keeps `dell’arte` as one word, but MongoDB
 * splits it at the typographic apostrophe, so a search for `arte` must find it. The indexes of MongoDB
 * collections therefore also hold such *word parts*, marked so that other searches do not match them.
 */

import type { Steps } from '../../base/index.ts';
import type { TextAnalyzer } from './text-analyzer.ts';

const APOSTROPHES = /[’＇]/g;

/** The term of a part. No word starts with an apostrophe, so searches for words do not find it. */
export const partTerm = (term: string): string => `'${term}`;

/** The terms that a text has only if it is split at typographic apostrophes, each once. */
export function* partTermSteps(analyzer: TextAnalyzer, text: string): Steps<string[]> {
  const split = text.replace(APOSTROPHES, ' ');
  if (split === text) return [];
  const words = new Set(yield* analyzer.analyzeSteps(text));
  return [...new Set(yield* analyzer.analyzeSteps(split))].flatMap((term) =>
    term === undefined || words.has(term) ? [] : partTerm(term),
  );
}
