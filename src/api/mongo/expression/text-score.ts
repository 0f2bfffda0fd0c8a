import type { Doc } from '../bson/index.ts';

/** The score that `$text` gave to a document; `$meta` reads it. */
export const TEXT_SCORES = new WeakMap<Doc, number>();

/** Passes the text score of a document on to one made from it. */
export function inheritScore(from: Doc, to: Doc): Doc {
  const score = TEXT_SCORES.get(from);
  if (score !== undefined) TEXT_SCORES.set(to, score);
  return to;
}
