/**
 * The form of cluster version 2, which the addresses of tracking.ts have replaced.
 *
 * When regions merge, they replay updates in a common order, and a concurrent update may have moved the array
 * element that a positional `$` matched. An anchor describes that element, so that replay can find it again.
 */
import { type Doc, doc, fail, isDoc, isIdentical, type MaybeValue, type Value } from '../bson/index.ts';
import { childOf } from '../expression/index.ts';
import type { Path } from './edits.ts';

interface Anchor {
  readonly array: Path;
  readonly index: number;
  readonly length: number;
  /** The element's fields that identify it. If there are none, its whole value does. */
  readonly names: string[];
  readonly identity: Value[];
}

/**
 * Describes the element at `index` of the array at a path, as a document for `positionOf`. The fields that
 * the filter fixes, at `fixedPaths`, identify it. Undefined if there is no such element.
 */
export function anchorOf(
  root: Doc,
  array: Path,
  index: number,
  fixedPaths: readonly Path[],
): Doc | undefined {
  const elements = array.reduce<MaybeValue>(childOf, root);
  if (!Array.isArray(elements)) return undefined;
  const element = elements[index];
  if (element === undefined) return undefined;
  const names = fixedNames(element, array, fixedPaths);
  const identity = identityOf(element, names) as Value[];
  return doc({ array: [...array], index, length: elements.length, names, identity });
}

/**
 * The anchored element's current index. If no element matches the anchor and none can have moved, the element
 * was changed in place and keeps its index.
 * @throws MongoError if it may have been removed.
 */
export function positionOf(anchor: Doc, root: Doc, isDisplaced: boolean): number {
  const { array, index, length, names, identity } = Object.fromEntries(anchor) as unknown as Anchor;
  const elements = array.reduce<MaybeValue>(childOf, root);
  if (Array.isArray(elements)) {
    const isIt = (element: MaybeValue): boolean =>
      identityOf(element, names).every((value, at) => isIdentical(value, identity[at]));
    const found = isIt(elements[index]) ? index : elements.findIndex(isIt);
    if (found >= 0) return found;
    if (!isDisplaced && elements.length >= length) return index;
  }
  return fail('BadValue', 'The element of the positional operator has been removed.');
}

export const isInside = (path: Path, prefix: Path): boolean => prefix.every((part, at) => path[at] === part);

function identityOf(element: MaybeValue, names: readonly string[]): MaybeValue[] {
  return names.length === 0 ? [element] : names.map((name) => childOf(element, name));
}

/** The fields of an element of the array at a path that a filter fixes. */
export function fixedNames(element: MaybeValue, array: Path, fixedPaths: readonly Path[]): string[] {
  return fixedPaths
    .filter((path) => isInside(path, array))
    .flatMap((path) => path.slice(array.length, array.length + 1))
    .filter((name) => isDoc(element) && element.has(name));
}
