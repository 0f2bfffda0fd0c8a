import { type Doc, isDoc, isIndex, type MaybeValue, type Value } from '../bson/index.ts';
import { indexWhere, splitPath } from '../expression/index.ts';

export type ValueTest = (value: MaybeValue) => boolean;

/** Receives the index of the array element that matched, for the positional `$`. */
export interface Trace {
  position?: number | undefined;
}

export type Predicate = (value: MaybeValue, trace?: Trace) => boolean;

/** Whether an element passes; its index goes to the trace. */
export function someElement(
  array: Value[],
  test: (element: Value, index: number) => boolean,
  trace?: Trace,
): boolean {
  const index = indexWhere(array, test);
  if (trace && index >= 0) trace.position = index;
  return index >= 0;
}

/**
 * Whether any value at a path passes. The path fans out through arrays, where a numeric part is also an
 * index. With `isExpanding`, the elements of an array at the end are tried before the array itself.
 */
export function alongPath(
  parts: readonly string[],
  test: Predicate,
  isExpanding: boolean,
  some = someElement,
): Predicate {
  if (parts.length === 0) return test;
  const indexes = parts.map((part) => (isIndex(part) ? Number(part) : -1));
  const testElement: ValueTest = (element) => test(element);
  const fanOut = (array: Value[], at: number, trace?: Trace): boolean => {
    if (some(array, (element) => isDoc(element) && walk(element, at), trace)) return true;
    const element = array[indexes[at] as number];
    if (element === undefined) return false;
    if (at + 1 === parts.length) return test(element, trace);
    return (isDoc(element) || Array.isArray(element)) && walk(element, at + 1, trace);
  };
  const walk = (start: MaybeValue, from: number, trace?: Trace): boolean => {
    let value = start;
    for (let at = from; at < parts.length; at++) {
      if (Array.isArray(value)) return fanOut(value, at, trace);
      value = isDoc(value) ? value.get(parts[at] as string) : undefined;
    }
    return (isExpanding && Array.isArray(value) && some(value, testElement, trace)) || test(value, trace);
  };
  return (value, trace) => walk(value, 0, trace);
}

function collector(parts: readonly string[], isExpanding: boolean): (root: Doc) => MaybeValue[] {
  let values: MaybeValue[] = [];
  // This walk is never suspended: it would lose its values.
  const walk = alongPath(
    parts,
    (value) => values.push(value) < 0,
    isExpanding,
    (array, test) => array.some(test),
  );
  return (root) => {
    values = [];
    walk(root);
    return values;
  };
}

/** Reads all that a condition on a path is tested with: missing values, arrays, and their elements. */
export const comparedValues = (parts: readonly string[]): ((root: Doc) => MaybeValue[]) =>
  collector(parts, true);

/** All values at a path; arrays at its end stay whole. */
export function valuesAlong(root: Doc, parts: readonly string[]): Value[] {
  return collector(parts, false)(root).filter((value) => value !== undefined);
}

/**
 * Reads what a document gives to `distinct`: the values at a path, with arrays replaced by their elements.
 */
export function distinctValuesAt(path: string): (root: Doc) => Value[] {
  const collect = collector(splitPath(path), false);
  return (root) => {
    const values = collect(root).filter((value) => value !== undefined);
    return values.some(Array.isArray) ? values.flat() : values;
  };
}

export const distinctValues = (root: Doc, path: string): Value[] => distinctValuesAt(path)(root);
