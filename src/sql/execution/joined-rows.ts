/**
 * Estimates the array elements that Azure visits to join one item. It forms the whole product of the joined
 * arrays before it tests WHERE, while a subquery filters its array first. Orrery tests each term as early as
 * it can, so its own work does not tell the two apart.
 */
import { finishInTurns, type Json } from '../../base/index.ts';
import { ARRAY_ELEMENT, type PathSegment } from '../../index/index.ts';
import { memberOf, type SourceItem } from '../../scan/index.ts';
import { itemAliases, itemQuery } from '../binder/block.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { isSamePath } from '../binder/document-path.ts';
import { itemPathNames, namesWithin } from '../planner/element-condition.ts';
import type { Query } from '../syntax/syntax.ts';
import { parseItemSteps } from './item-reader.ts';

type Path = readonly PathSegment[];

export interface JoinedArray {
  /** That of the elements. */
  readonly path: Path;
  /** Whether each of its elements is joined with the arrays that follow. */
  readonly multiplies: boolean;
}

/** In the order of FROM. */
export function joinedArrays({ filtering, tree }: CompiledQuery): JoinedArray[] {
  const plain = elementPaths(itemQuery(tree));
  return elementPaths(filtering).map((path) => ({
    path,
    multiplies: plain.some((other) => isSamePath(other, path)),
  }));
}

function elementPaths({ from = [] }: Query): Path[] {
  const container = from[0]?.collection;
  if (container?.kind !== 'path') return [];
  const names = namesWithin(from, itemPathNames([...itemAliases({ from }), container.root]));
  return [...names.values()].filter((path) => path.at(-1) === ARRAY_ELEMENT);
}

/** The mean over some items; 0 without any. */
export async function visitsPerItem(
  arrays: readonly JoinedArray[],
  items: readonly SourceItem[],
  pause: () => Promise<void> = async () => {},
): Promise<number> {
  let visits = 0;
  for (const stored of items) {
    const item = await finishInTurns(parseItemSteps(stored), pause);
    let rows = 1;
    for (const { path, multiplies } of arrays) {
      // An array within an element is joined once for each of those elements.
      const outer = valuesAt(item, path.slice(0, path.lastIndexOf(ARRAY_ELEMENT, -2) + 1)).length;
      const length = valuesAt(item, path).length / Math.max(1, outer);
      visits += rows * length;
      if (multiplies) rows *= length;
    }
  }
  return visits / Math.max(1, items.length);
}

function valuesAt(item: Json, path: Path): Json[] {
  let values = [item];
  for (const step of path)
    values = values.flatMap((value) => {
      const inner = typeof step === 'string' ? memberOf(value, step) : value;
      if (typeof step === 'string') return inner === undefined ? [] : [inner];
      return Array.isArray(inner) ? inner : [];
    });
  return values;
}
