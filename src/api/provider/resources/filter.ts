/** The `$filter` of the generic lists: comparisons joined by `and`. */
import type { JsonObject } from '../../../base/index.ts';
import { badRequest } from '../http/errors.ts';
import { sameName } from '../http/paths.ts';

export const TAG_TERMS = ['tagname eq', 'tagname startswith', 'tagvalue eq'];
const TERM = /\s*(?:(\w+) (\w+) |startswith\((\w+), ?)(?:'((?:[^']|'')*)'|([^\s')]+))\)?(?:\s+and\s|\s*$)/giy;

/**
 * The value of each term, by its lower-case field and operator, such as `name eq` or `tagname startswith`.
 * @throws ProviderError 400 for a term that `known` lacks.
 */
export function readFilter(query: URLSearchParams, known: readonly string[]): Map<string, string> {
  const filter = (query.get('$filter') ?? '').trim();
  const terms = new Map<string, string>();
  let length = 0;
  for (const [whole, field, operator, prefixed, quoted, bare = ''] of filter.matchAll(TERM)) {
    const term = (prefixed ? `${prefixed} startswith` : `${field} ${operator}`).toLowerCase();
    if (!known.includes(term)) break;
    terms.set(term, quoted?.replaceAll("''", "'") ?? bare);
    length += whole.length;
  }
  if (length === filter.length) return terms;
  throw badRequest(`The $filter may join these with 'and': ${known.join(', ')}.`);
}

/** True also if the filter lacks the term. */
export function meetsTerm(filter: ReadonlyMap<string, string>, term: string, actual: unknown): boolean {
  return sameName(filter.get(term) ?? `${actual}`, `${actual}`);
}

/** Whether one tag meets all of the filter's `TAG_TERMS`, if it has any. */
export function meetsTagTerms(filter: ReadonlyMap<string, string>, tags: JsonObject = {}): boolean {
  if (!TAG_TERMS.some((term) => filter.has(term))) return true;
  const prefix = (filter.get('tagname startswith') ?? '').toLowerCase();
  return Object.entries(tags).some(
    ([name, value]) =>
      meetsTerm(filter, 'tagname eq', name) &&
      name.toLowerCase().startsWith(prefix) &&
      meetsTerm(filter, 'tagvalue eq', value),
  );
}
