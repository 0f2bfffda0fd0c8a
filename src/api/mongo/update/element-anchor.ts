/**
 * Reads the anchors in log entries of cluster version 2. Later entries have the addresses of tracking.ts.
 *
 * When regions merge, they replay updates in a common order, and a concurrent update may have moved the array
 * element that a positional `$` matched. An anchor describes that element, so that replay can find it again.
 */
import { type Doc, fail, isIdentical, type MaybeValue, type Value } from '../bson/index.ts';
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

function identityOf(element: MaybeValue, names: readonly string[]): MaybeValue[] {
  return names.length === 0 ? [element] : names.map((name) => childOf(element, name));
}
