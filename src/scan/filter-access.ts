/**
 * Turns a `Filter`, the condition in which the APIs other than NoSQL ask for items, into an `Access`: a tree
 * of index lookups that finds at least the matching items. A condition that no index can answer becomes
 * `UNKNOWN`, which allows every item, so that the caller tests the items themselves.
 */
import { isDeepStrictEqual } from 'node:util';
import { finish, StepCounter, type Steps } from '../base/index.ts';
import {
  ARRAY_ELEMENT,
  analyzePhraseSteps,
  analyzerFor,
  anchoredText,
  definedRange,
  EARTH,
  equalRange,
  GEOMETRY_CELLS,
  type IndexRange,
  intersectRanges,
  type PathSegment,
  PLANE,
  partTerm,
  prefixRange,
  rangeAbove,
  rangeBelow,
  readShapeSteps,
  spellingsOf,
  TEXT_WORDS,
  typeRange,
} from '../index/index.ts';
import {
  ANY_ELEMENT,
  type Filter,
  type FilterPath,
  type SearchFilter,
  type SearchPolicies,
  type TextFilter,
  type ValueFilter,
} from '../resource/index.ts';
import { type Access, intersection, UNKNOWN, union, unionSteps } from './access.ts';
import { equalTo, equalToAny, equalToManySteps, scanPath } from './equal-access.ts';
import { type IndexCoverage, type IndexedPath, indexedPath } from './indexed-path.ts';
import { nearShape, termScan } from './term-access.ts';
import { type RegexCompiler, textPredicate } from './text-match.ts';

/** The conditions, or values of a list, that one step plans. */
const TERMS_PER_STEP = 256;

/** What binding needs to know of a container. */
export interface FilterTarget {
  readonly indexes: IndexCoverage;
  readonly search: SearchPolicies;
  readonly isEarth: boolean;
  readonly compileRegex: RegexCompiler;
}

export interface FilterPlan {
  readonly access: Access;
  /** The paths whose indexes `access` reads. */
  readonly paths: readonly FilterPath[];
}

/** The index lookups that find at least the items that match. */
export function planFilter(filter: Filter, target: FilterTarget): FilterPlan {
  return finish(planFilterSteps(filter, target));
}

/** Like `planFilter`, but a long filter takes many steps. */
export function* planFilterSteps(
  filter: Filter,
  target: FilterTarget,
  steps = new StepCounter(TERMS_PER_STEP),
): Steps<FilterPlan> {
  steps.add();
  if (steps.isDue()) yield;
  if (filter.kind === 'in' && filter.values.length > TERMS_PER_STEP) {
    const { path, values } = filter;
    return planOf(yield* equalToManySteps(pathOf(path), values, { indexes: target.indexes, steps }), [path]);
  }
  if (!('terms' in filter)) return planOf(leafAccess(filter, target), [filter.path]);
  const isAnd = filter.kind === 'and';
  const terms = isAnd ? pairBounds(conjuncts(filter)) : filter.terms;
  const plans: FilterPlan[] = [];
  for (const term of terms) plans.push(yield* planFilterSteps(term, target, steps));
  const accesses = plans.map((plan) => plan.access);
  const access = isAnd ? intersection(accesses) : yield* unionSteps(accesses);
  return planOf(
    access,
    plans.flatMap((plan) => plan.paths),
  );
}

function planOf(access: Access, paths: readonly FilterPath[]): FilterPlan {
  return { access, paths: access.kind === 'everything' ? [] : paths };
}

/** The conditions that must all hold, with nested `and`s flattened. */
export function conjuncts(filter: Filter): Filter[] {
  const isTransparent = filter.kind === 'and' || (filter.kind === 'or' && filter.terms.length === 1);
  return isTransparent ? filter.terms.flatMap(conjuncts) : [filter];
}

/** Turns `a > x AND a < y` into one range. Below an array, different elements may satisfy the two bounds. */
function pairBounds(terms: readonly Filter[]): Filter[] {
  const others: Filter[] = [];
  const ranges = new Map<string, Extract<Filter, { kind: 'range' }>>();
  for (const term of terms) {
    if (term.kind !== 'range' || term.path.includes(ANY_ELEMENT)) {
      others.push(term);
      continue;
    }
    const name = JSON.stringify(term.path);
    const { from, to } = ranges.get(name) ?? {};
    if ((from && term.from) || (to && term.to)) others.push(term);
    else ranges.set(name, { ...term, from: from ?? term.from, to: to ?? term.to });
  }
  return [...others, ...ranges.values()];
}

/** The index values that satisfy a condition; undefined if they are not one interval of defined values. */
export function valueRangeOf(filter: Filter): IndexRange | undefined {
  switch (filter.kind) {
    case 'equals':
      return equalRange(filter.value);
    case 'range': {
      const { from, to } = filter;
      return intersectRanges(
        from === undefined ? definedRange() : rangeAbove(from.value, from.isInclusive),
        to === undefined ? definedRange() : rangeBelow(to.value, to.isInclusive),
      );
    }
    case 'prefix':
      return prefixRange(filter.prefix);
    case 'type':
      return typeRange(filter.type);
    case 'defined':
      return definedRange();
    default:
      return undefined;
  }
}

function pathOf(path: FilterPath, ...suffix: PathSegment[]): IndexedPath {
  return indexedPath([...path.map((step): PathSegment => step ?? ARRAY_ELEMENT), ...suffix]);
}

function leafAccess(filter: ValueFilter | SearchFilter | TextFilter, target: FilterTarget): Access {
  if (filter.kind === 'words') return wordsAccess(filter, target);
  if (filter.kind === 'near') return nearAccess(filter, target);
  if (filter.kind === 'substring' || filter.kind === 'regex') return textAccess(filter, target);
  const { indexes } = target;
  const path = pathOf(filter.path);
  if (filter.kind === 'equals') return equalTo(path, filter.value, indexes);
  if (filter.kind === 'in') return equalToAny(path, filter.values, indexes);
  if (filter.kind !== 'missing') return scanPath(path, valueRangeOf(filter), indexes, { isPoint: false });
  const { indexed, explicit } = indexes.coverage(path.segments);
  if (!indexed || filter.path.includes(ANY_ELEMENT)) return UNKNOWN;
  if (explicit) return scanPath(path, equalRange(undefined), indexes, { isPoint: true });
  return { kind: 'except', pathId: path.id, range: definedRange(), isExact: true };
}

function textAccess(filter: TextFilter, { indexes, compileRegex }: FilterTarget): Access {
  const { id, segments } = pathOf(filter.path);
  if (!indexes.coverage(segments).indexed) return UNKNOWN;
  const holds = textPredicate(filter, compileRegex);
  const start = filter.kind === 'regex' ? anchoredText(filter.pattern, filter.flags) : undefined;
  const spellings = spellingsOf(start ?? '', false);
  return { kind: 'filter', pathId: id, range: typeRange('string'), holds, spellings, isExact: true };
}

function wordsAccess(filter: Extract<Filter, { kind: 'words' }>, { indexes, search }: FilterTarget): Access {
  const path = pathOf(filter.path, TEXT_WORDS);
  const { indexed, hasParts } = indexes.coverage(path.segments);
  if (!indexed || (filter.findsParts && !hasParts)) return UNKNOWN;
  const formsOf = (term: string) => (filter.findsParts ? [term, partTerm(term)] : [term]);
  const policy = search.textPaths.find((each) => isDeepStrictEqual(each.path, filter.path));
  const analyzer = analyzerFor(policy?.language ?? search.defaultLanguage, policy?.analysis);
  const words = [...new Set(finish(analyzePhraseSteps(analyzer, filter.text)))];
  const scans = words
    .filter((word) => word !== undefined)
    .map((word) =>
      union(
        formsOf(word).flatMap((term) => [
          termScan(path, equalRange(term), true),
          ...(filter.ignoresDiacritics ? accentedScans(path, term) : []),
        ]),
      ),
    );
  const found = filter.match === 'any' ? union(scans) : intersection(scans);
  if (filter.also === undefined) return found;
  return union([
    found,
    ...filter.also.terms.flatMap(formsOf).map((term) => termScan(path, equalRange(term), true)),
    ...filter.also.prefixes
      .flatMap(formsOf)
      .flatMap((prefix) => [
        termScan(path, prefixRange(prefix), false),
        ...(filter.ignoresDiacritics ? accentedScans(path, prefix) : []),
      ]),
  ]);
}

/** The terms that match `word` up to a non-ASCII character, and so may be an accented form of it. */
function accentedScans(path: IndexedPath, word: string): Access[] {
  const [ascii = ''] = /^[ -~]{0,32}/.exec(word) ?? [];
  return Array.from({ length: ascii.length + 1 }, (_, length) => {
    const prefix = ascii.slice(0, length);
    return termScan(path, intersectRanges(prefixRange(prefix), rangeAbove(`${prefix}\u0080`, true)), false);
  });
}

function nearAccess(filter: Extract<Filter, { kind: 'near' }>, { indexes, isEarth }: FilterTarget): Access {
  const parsed = finish(readShapeSteps(filter.geometry, isEarth ? EARTH : PLANE));
  if (parsed.kind !== 'shape') return UNKNOWN;
  const search = { shape: parsed.shape, reach: Math.max(0, filter.meters), isEarth };
  return nearShape(pathOf(filter.path, GEOMETRY_CELLS), search, indexes);
}
