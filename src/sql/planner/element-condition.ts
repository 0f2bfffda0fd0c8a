/**
 * Turns conditions on array elements into index conditions: `EXISTS` over an array, and conditions on the
 * rows of a JOIN.
 *
 * The index files all elements of an array under one path, such as `/tags/[]/k`. It tells that an item has
 * some element with a value, but not which element. So for
 *
 *   EXISTS(SELECT VALUE t FROM t IN c.tags WHERE t.k = 'a' AND t.v = 1)
 *
 * it also finds an item whose tags are `[{k: 'a', v: 2}, {k: 'b', v: 1}]`. Such a condition is *inexact*, and
 * is returned as `opaque`: the index narrows the candidates, and the query tests each of them against the
 * original expression. An *exact* condition needs no such test.
 */
import type { Steps } from '../../base/index.ts';
import { ARRAY_ELEMENT, type PathSegment } from '../../index/index.ts';
import { indexedPath } from '../../scan/index.ts';
import { isAggregating } from '../binder/block.ts';
import type { Expression, Query, Source, SubqueryNode } from '../syntax/syntax.ts';
import { type Condition, elementDemands } from './condition.ts';
import { iteratesPath } from './unnesting.ts';

/** Maps aliases to their paths: the empty path for the item, and a path with `[]` for array elements. */
export type PathNames = ReadonlyMap<string, readonly PathSegment[]>;

const THE_ITEM: readonly PathSegment[] = [];

export function itemPathNames(aliases: Iterable<string>): PathNames {
  const names = new Map<string, readonly PathSegment[]>();
  for (const alias of aliases) names.set(alias, THE_ITEM);
  return names;
}

/** Adds the aliases of `sources` to `outer`. A source that is not an indexable path hides its name. */
export function namesWithin(sources: readonly Source[], outer: PathNames): PathNames {
  const names = new Map(outer);
  for (const { collection, alias, iterates } of sources) {
    if (collection.kind === 'subquery') {
      if (alias !== undefined) names.delete(alias);
      continue;
    }
    const { root, path } = collection;
    const last = path.at(-1) ?? root;
    const name = alias ?? (typeof last === 'string' ? last : undefined);
    const base = names.get(root);
    if (name === undefined) continue;
    if (base === undefined || !path.every((step) => typeof step === 'string')) names.delete(name);
    else names.set(name, [...base, ...path, ...(iterates ? [ARRAY_ELEMENT] : [])] as PathSegment[]);
  }
  return names;
}

/** Turns an expression into an index condition. `Steps` is a generator, so that planning can yield. */
type Finder = (expression: Expression, names: PathNames) => Steps<Condition>;

/**
 * The condition for `EXISTS(SELECT … FROM element IN array WHERE …)`; undefined if no index can help. It is
 * exact only with a single term on the element, because different elements may satisfy different terms.
 */
export function* existsSteps(
  { form, query }: SubqueryNode,
  outer: PathNames,
  find: Finder,
): Steps<Condition | undefined> {
  const { from = [], where } = query;
  if (form !== 'EXISTS' || !from.every(iteratesPath) || query.groupBy !== undefined || isAggregating(query))
    return undefined;
  const names = namesWithin(from, outer);
  const name = from[0]?.alias;
  const elements = name === undefined ? undefined : names.get(name);
  if (elements === undefined) return where && { kind: 'opaque', narrowed: yield* find(where, names) };
  const condition: Condition =
    where === undefined
      ? { kind: 'type', path: indexedPath(elements), type: 'defined', isNegated: false }
      : yield* find(where, names);
  const isExact = from.length === 1 && alwaysGives(query, name) && elementDemands(condition, elements) === 1;
  return isExact ? condition : { kind: 'opaque', narrowed: condition };
}

/** Whether the query's selection is defined for every row. */
function alwaysGives({ selection }: Query, element: string | undefined): boolean {
  if (selection.kind !== 'value') return true;
  const { expression } = selection;
  if (expression.kind === 'constant') return expression.value !== undefined;
  return expression.kind === 'name' && expression.name === element;
}
