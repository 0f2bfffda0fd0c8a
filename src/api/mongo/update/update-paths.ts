import { type Steps, sortSteps } from '../../../base/index.ts';
import {
  type CodeName,
  compareStrings,
  type Doc,
  fail,
  isDoc,
  isIndex,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import { type Context, childOf, gathered, needDoc, splitPath } from '../expression/index.ts';
import { compileFilter, type ValueTest } from '../match/index.ts';

/** The tests of `arrayFilters`, by the part of a path that names them, such as `$[x]`. */
export type ArrayFilters = ReadonlyMap<string, ValueTest>;

export const isArrayPart = (part: string): boolean => part.startsWith('$[') && part.endsWith(']');
export const isPositional = (part: string): boolean => part === '$' || isArrayPart(part);

/** Splits and checks the path of an update operator. */
export function updatePath(path: string, filters: ArrayFilters): string[] {
  const parts = splitPath(path);
  if (parts.includes(''))
    fail('EmptyFieldName', `The update path '${path}' contains an empty field name, which is not allowed.`);
  if (isPositional(parts[0] as string))
    fail('BadValue', `Cannot have a positional element in the first position in path '${path}'`);
  if (parts.indexOf('$') !== parts.lastIndexOf('$'))
    fail('BadValue', `Too many positional (i.e. '$') elements found in path '${path}'`);
  const unknown = parts.find((part) => isArrayPart(part) && part !== '$[]' && !filters.has(part));
  if (unknown)
    fail('BadValue', `No array filter found for identifier '${unknown.slice(2, -1)}' in path '${path}'`);
  return parts;
}

function identifiersOf(filter: Doc): string[] {
  return [...filter].flatMap(([name, operand]) => {
    if (!name.startsWith('$')) return name.split('.', 1);
    return Array.isArray(operand) ? operand.filter(isDoc).flatMap(identifiersOf) : [];
  });
}

/** Compiles the `arrayFilters` option. */
export function compileArrayFilters(specs: readonly Value[], context: Context): ArrayFilters {
  const filters = new Map<string, ValueTest>();
  for (const spec of specs) {
    const filter = needDoc(spec, 'arrayFilters', 14);
    const { test } = compileFilter(filter, context, true);
    const [name, other] = new Set(identifiersOf(filter));
    if (name === undefined || other !== undefined)
      fail('FailedToParse', 'An array filter needs a single top-level field name');
    if (!/^[a-z][a-zA-Z\d]*$/.test(name))
      fail('BadValue', `An array filter's name must be alphanumeric and begin in lower case: '${name}'`);
    if (filters.has(`$[${name}]`))
      fail('FailedToParse', `Found multiple array filters with the same top-level field name ${name}`);
    filters.set(`$[${name}]`, (element) => test(new Map([[name, element as Value]])));
  }
  return filters;
}

/**
 * The plain paths that a path with positional parts stands for in a document. Adds the elements that `$[]`
 * and array filters select to `selected`, by the dotted path of their array.
 */
export function expandPath(
  root: Doc,
  parts: readonly string[],
  filters: ArrayFilters,
  position: number | undefined,
  selected: Map<string, Set<number>>,
): (readonly string[])[] {
  const at = parts.findIndex(isPositional);
  if (at < 0) return [parts];
  const withIndex = (index: number) =>
    expandPath(root, parts.with(at, `${index}`), filters, position, selected);
  if (parts[at] === '$')
    return withIndex(
      position ?? fail('BadValue', 'The positional operator did not find the match needed from the query.'),
    );
  const prefix = parts.slice(0, at);
  const array = prefix.reduce<MaybeValue>(childOf, root);
  if (!Array.isArray(array))
    fail('BadValue', `The path '${prefix.join('.')}' must exist and be an array to apply array updates.`);
  const test = filters.get(parts[at] as string);
  const indexes = selected.get(prefix.join('.')) ?? new Set();
  selected.set(prefix.join('.'), indexes);
  return gathered(array, (element, index) => {
    if (test?.(element) === false) return [];
    indexes.add(index);
    return withIndex(index);
  });
}

/** The first parts in which two paths differ; a path that has ended gives undefined. */
function forkOf(a: readonly string[], b: readonly string[]): [string | undefined, string | undefined] {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return [a[at], b[at]];
}

export const compareParts = (a: string, b: string): number =>
  (isIndex(a) && isIndex(b) && a.length - b.length) || compareStrings(a, b);

interface Located {
  readonly parts: readonly string[];
}

/** Sorts into the order in which MongoDB adds fields, and refuses overlapping paths with `code`. */
export function inPathOrder<T extends Located>(
  steps: T[],
  code: CodeName = 'ConflictingUpdateOperators',
): T[] {
  return steps.sort(pathOrder(code));
}

export function pathOrderSteps<T extends Located>(steps: T[]): Steps<T[]> {
  return sortSteps<T>(steps, pathOrder('ConflictingUpdateOperators'));
}

/** A sort compares every pair that ends up adjacent, so it meets every overlap. */
function pathOrder(code: CodeName): (first: Located, second: Located) => number {
  return (first, second) => {
    const [a, b] = forkOf(first.parts, second.parts);
    if (a === undefined || b === undefined || isArrayPart(a) !== isArrayPart(b)) {
      const [shorter, longer] = [first, second].map(({ parts }) => parts.join('.')).sort();
      fail(code, `Updating the path '${longer}' would create a conflict at '${shorter}'`);
    }
    return compareParts(a, b);
  };
}
