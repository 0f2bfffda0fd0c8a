/** The `$filter` of the generic lists: comparisons joined by `and`. */
import { badRequest } from '../http/errors.ts';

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
