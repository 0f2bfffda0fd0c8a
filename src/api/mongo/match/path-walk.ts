import { type Doc, isDoc, isIndex, type MaybeValue, type Value } from '../bson/index.ts';
import { splitPath } from '../expression/index.ts';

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
  const index = array.findIndex(test);
  if (trace && index >= 0) trace.position = index;
  return index >= 0;
}

/**
 * Whether any value at a path passes. The path fans out through arrays, where a numeric part is also an
 * index. With `isExpanding`, the elements of an array at the end are tried before the array itself.
 */
export function alongPath(parts: readonly string[], test: Predicate, isExpanding: boolean): Predicate {
  if (parts.length === 0) return test;
  const indexes = parts.map((part) => (isIndex(part) ? Number(part) : -1));
  const testElement: ValueTest = (element) => test(element);
  const fanOut = (array: Value[], at: number, trace?: Trace): boolean => {
    if (someElement(array, (element) => isDoc(element) && walk(element, at), trace)) return true;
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
    return (
      (isExpanding && Array.isArray(value) && someElement(value, testElement, trace)) || test(value, trace)
    );
  };
  return (value, trace) => walk(value, 0, trace);
}

/** All values at a path; arrays at its end stay whole. */
export function valuesAlong(root: Doc, parts: readonly string[]): Value[] {
  const values: Value[] = [];
  const collect: ValueTest = (value) => {
    if (value !== undefined) values.push(value);
    return false;
  };
  alongPath(parts, collect, false)(root);
  return values;
}

/** What a document gives to `distinct`: the values at a path, with arrays replaced by their elements. */
export function distinctValues(root: Doc, path: string): Value[] {
  return valuesAlong(root, splitPath(path)).flat();
}
