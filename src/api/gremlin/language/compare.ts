/** The two orders of Gremlin values: the total order of `order()`, and the partial order of predicates. */
import { compareNumeric, isLong, isNumeric, rounded } from '../../../base/index.ts';
import { type AnyNumber, compareDecimals, decimalOf } from './typed-number.ts';
import {
  Edge,
  Element,
  isRounded,
  isScalar,
  isWrapped,
  Path,
  Property,
  plainValue,
  Token,
  textOf,
  unfold,
  type Value,
  ValueMap,
  ValueSet,
  Vertex,
  VertexProperty,
} from './values.ts';

const SCALAR_ORDER = ['boolean', 'number', 'string'];
const CLASS_ORDER = [Vertex, Edge, VertexProperty, Property, Path, ValueSet, Array, ValueMap];

function rankOf(value: Value): number {
  if (isWrapped(value)) return rankOf(plainValue(value));
  if (value === null || isScalar(value)) return SCALAR_ORDER.indexOf(typeof rounded(value));
  return SCALAR_ORDER.length + CLASS_ORDER.findIndex((type) => value instanceof type);
}

/** By code point, as the index orders strings. */
function compareText(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}

function partsOf(value: Value): Value[] {
  if (value instanceof Element || value instanceof VertexProperty) return [textOf(value)];
  if (value instanceof Property) return [value.key, value.value];
  return value instanceof ValueMap ? value.entries().flat() : unfold(value);
}

/** Breaks a tie between numbers that round to the same plain number, by their exact digits. */
function compareDigits(a: Value, b: Value): number {
  if (!isRounded(a) && !isRounded(b)) return 0;
  const digitsOf = (value: Value) => decimalOf(isRounded(value) ? value : (plainValue(value) as AnyNumber));
  return compareDecimals(digitsOf(a), digitsOf(b));
}

/** TinkerPop's total order: by type, then by value. */
export function compare(a: Value, b: Value): number {
  if (a === b) return 0;
  if (isWrapped(a) || isWrapped(b)) return compare(plainValue(a), plainValue(b)) || compareDigits(a, b);
  if (a instanceof Token) return compare(a.name, b);
  if (b instanceof Token) return compare(a, b.name);
  if (typeof a === 'string' && typeof b === 'string') return compareText(a, b);
  if ((isLong(a) || isLong(b)) && isNumeric(a) && isNumeric(b))
    return compareNumeric(a, b) || (Number.isNaN(a) ? 1 : -1);
  if (typeof a === typeof b && isScalar(a))
    return Number(a) - Number(b) || Number(Number.isNaN(a)) - Number(Number.isNaN(b));
  const byType = rankOf(a) - rankOf(b);
  if (byType !== 0) return byType;
  const [left, right] = [partsOf(a), partsOf(b)];
  for (let at = 0; at < left.length && at < right.length; at++) {
    const order = compare(left[at] ?? null, right[at] ?? null);
    if (order !== 0) return order;
  }
  return left.length - right.length;
}

/**
 * The order that predicates use. It is NaN for values of different types, so that every comparison is false.
 * The index holds rounded numbers, so a value's exact digits count only if the operand has extra digits too.
 */
export function compareAlike(value: Value, operand: Value): number {
  const [a, b] = [plainValue(value), plainValue(operand)];
  if (rankOf(a) !== rankOf(b) || Number.isNaN(a) || Number.isNaN(b)) return Number.NaN;
  return isRounded(operand) ? compare(value, operand) : compare(a, b);
}
