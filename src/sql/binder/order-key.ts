/**
 * The terms of ORDER BY, and how rows compare by them. A continuation token stores the sort values of its
 * last row as *sort places*: bytes in the index's encoding, which sort like the values.
 */
import { ARRAY_ELEMENT, type PathStep } from '../../index/index.ts';
import { compareForOrder, type SortPosition, type Value } from '../../scan/index.ts';
import type { Expression } from '../syntax/syntax.ts';
import { orderError } from '../syntax/syntax-error.ts';
import type { Evaluator } from './binder.ts';
import { pathOf } from './document-path.ts';
import { isLiteral } from './literal.ts';

/** The path of a sort key as the indexing policy names it: `c.marks[2]` is `/marks/[]`. */
export type OrderPath = readonly PathStep[];

/** Undefined unless the expression is one of `aliases`, followed by members and constant array indexes. */
export function orderPathOf(expression: Expression, aliases: ReadonlySet<string>): OrderPath | undefined {
  const plain = pathOf(expression, aliases);
  if (plain !== undefined || (expression.kind !== 'member' && expression.kind !== 'element')) return plain;
  const above = orderPathOf(expression.object, aliases);
  if (above === undefined || above.length === 0) return undefined;
  if (expression.kind === 'member') return [...above, expression.name];
  const { index } = expression;
  return index.kind === 'constant' && Number.isInteger(index.value) ? [...above, ARRAY_ELEMENT] : undefined;
}

/** Whether the expression is the distance from a property of the item to a constant or another property. */
export function isDistanceOfItem(expression: Expression, aliases: ReadonlySet<string>): boolean {
  if (expression.kind !== 'call' || expression.isUserDefined) return false;
  if (expression.name.toUpperCase() !== 'ST_DISTANCE') return false;
  const varying = expression.operands.filter((operand) => !isLiteral(operand, 'parameters'));
  return varying.length > 0 && varying.every((operand) => orderPathOf(operand, aliases) !== undefined);
}

export const EXCLUDED_ORDER = 'The index path corresponding to the specified order-by item is excluded.';

/** One term of ORDER BY. */
export interface OrderKey {
  readonly evaluate: Evaluator;
  /** Undefined for anything but a property of the item. */
  readonly path: OrderPath | undefined;
  /** Whether the term is a computed property, which items do not store. */
  readonly isComputed: boolean;
  readonly isDescending: boolean;
  /** Whether the term is the only one, and a call of ST_DISTANCE on the item's properties. */
  readonly isDistance?: boolean;
  /** Whether the term is a property of a JOIN's alias. */
  readonly isCorrelated?: boolean;
}

/**
 * The properties by which rows are ordered.
 * @throws DatabaseError `BadRequest` when a term is something else.
 */
export function orderPaths(order: readonly OrderKey[]): { key: OrderKey; path: OrderPath }[] {
  return order.map((key) => {
    if (key.path === undefined)
      throw orderError(
        key.isCorrelated ? 'Order-by over correlated collections is not supported.' : undefined,
      );
    if (key.path.length === 0) throw orderError(EXCLUDED_ORDER);
    return { key, path: key.path };
  });
}

/** Negative if `a` sorts before `b`; zero if they tie on all terms. */
export function compareKeys(a: readonly Value[], b: readonly Value[], order: readonly OrderKey[]): number {
  for (let i = 0; i < order.length; i++) {
    const difference = compareForOrder(a[i], b[i]);
    if (difference !== 0) return order[i]?.isDescending === true ? -difference : difference;
  }
  return 0;
}

/** The next items in sort order. Unless `isAll` is set, more items follow them. */
export interface SortedRest {
  readonly items: readonly SortPosition[];
  readonly isAll: boolean;
  /** Their approximate size in memory, if it was computed. */
  readonly bytes?: number;
}

/** A row's encoded sort keys, as a continuation stores them: see `placesOf` in `index`. */
export type KeyPlaces = readonly Buffer[];

export function packPlaces(places: KeyPlaces): Buffer {
  return Buffer.concat(places.flatMap((place) => [Buffer.of(place.length), place]));
}

/** Undefined unless `packed` is the output of `packPlaces` for `count` keys. */
export function unpackPlaces(packed: Buffer, count: number): KeyPlaces | undefined {
  const places: Buffer[] = [];
  let at = 0;
  while (at < packed.length) {
    const length = packed[at] ?? 0;
    places.push(packed.subarray(at + 1, at + 1 + length));
    at += 1 + length;
  }
  return at === packed.length && places.length === count ? places : undefined;
}

/** Whether a page sorts items in memory, and so may carry sorted items over to the next page. */
export function isSortedInMemory(order: readonly OrderKey[]): boolean {
  return (
    order.length > 1 || order[0]?.isDistance === true || order[0]?.path?.includes(ARRAY_ELEMENT) === true
  );
}
