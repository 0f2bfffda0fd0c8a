/** Evaluates a Filter on a parsed item, with the same results as the indexes give. */
import { isJsonObject, type Json } from '../base/index.ts';
import {
  ANY_ELEMENT,
  type Bound,
  type Filter,
  type FilterPath,
  type TextFilter,
  type ValueFilter,
} from '../resource/index.ts';
import { type RegexCompiler, textPredicate } from './text-match.ts';
import { compareForOrder } from './values.ts';

type Predicate = (value: Json) => boolean;

/** Word and spatial conditions count as satisfied: see `isDecidable`. */
export function filterPredicate(filter: Filter, compileRegex?: RegexCompiler): Predicate {
  switch (filter.kind) {
    case 'and':
    case 'or': {
      const terms = filter.terms.map((term) => filterPredicate(term, compileRegex));
      if (filter.kind === 'and') return (item) => terms.every((term) => term(item));
      return (item) => terms.some((term) => term(item));
    }
    case 'words':
    case 'near':
      return () => true;
    default: {
      const holds = valuePredicate(filter, compileRegex);
      const isNegated = filter.kind === 'missing';
      return (item) => someValue(item, filter.path, 0, holds) !== isNegated;
    }
  }
}

/** The paths that `filterPredicate` reads, each up to its first array. */
export function filterPaths(filter: Filter): string[][] {
  const paths = new Map<string, string[]>();
  const note = (term: Filter): void => {
    if ('terms' in term) term.terms.forEach(note);
    else if (term.kind !== 'words' && term.kind !== 'near') {
      const end = term.path.indexOf(ANY_ELEMENT);
      const path = term.path.slice(0, end < 0 ? undefined : end) as string[];
      paths.set(JSON.stringify(path), path);
    }
  };
  note(filter);
  return [...paths.values()];
}

/** Whether `filterPredicate` accepts only items that match. */
export function isDecidable(filter: Filter): boolean {
  if ('terms' in filter) return filter.terms.every(isDecidable);
  return filter.kind !== 'words' && filter.kind !== 'near' && filter.kind !== 'regex';
}

function valuePredicate(
  filter: ValueFilter | TextFilter,
  compileRegex: RegexCompiler | undefined,
): Predicate {
  switch (filter.kind) {
    case 'equals':
      return (value) => value === filter.value;
    case 'in': {
      const values = new Set<Json>(filter.values);
      return (value) => values.has(value);
    }
    case 'range':
      return (value) => isWithin(value, filter.from, 1) && isWithin(value, filter.to, -1);
    case 'prefix':
      return (value) => typeof value === 'string' && value.startsWith(filter.prefix);
    case 'substring':
    case 'regex':
      return textPredicate(filter, compileRegex);
    case 'type':
      return (value) => typeOf(value) === filter.type;
    default:
      return () => true;
  }
}

/** Whether the value is above (`side` 1) or below (-1) a bound of its own type. */
export function isWithin(value: Json, bound: Bound | undefined, side: 1 | -1): boolean {
  if (bound === undefined) return true;
  if (typeOf(value) !== typeOf(bound.value) || Number.isNaN(bound.value)) return false;
  const order = side * compareForOrder(value, bound.value);
  return order > 0 || (order === 0 && bound.isInclusive);
}

function typeOf(value: Json): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

function someValue(value: Json, path: FilterPath, depth: number, holds: Predicate): boolean {
  const step = path[depth];
  if (step === undefined) return holds(value);
  if (step === ANY_ELEMENT)
    return Array.isArray(value) && value.some((element) => someValue(element, path, depth + 1, holds));
  if (!isJsonObject(value) || !Object.hasOwn(value, step)) return false;
  return someValue(value[step] as Json, path, depth + 1, holds);
}
