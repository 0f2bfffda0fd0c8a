/** The operators that treat arrays as sets. They work in steps, because a member's key is costly. */
import { type Steps, sortSteps } from '../../../base/index.ts';
import { compareValues, keyOf, type Value } from '../bson/index.ts';
import { concatenated, ofArrays } from './array-operators.ts';
import { listed, needArray, nullable, type Operators, type Scope } from './operator.ts';

const MEMBERS_PER_STEP = 256;

/** The distinct values whose keys pass a test, by key. */
function* setOf(
  values: Value[],
  scope: Scope,
  isWanted?: (key: string) => boolean,
): Steps<Map<string, Value>> {
  scope.charge(values);
  const members = new Map<string, Value>();
  for (let at = 0; at < values.length;) {
    const key = keyOf(values[at], scope.context.collation);
    if (!members.has(key) && isWanted?.(key) !== false) members.set(key, values[at] as Value);
    if (++at % MEMBERS_PER_STEP === 0) yield;
  }
  return members;
}

function* filtered(values: Value[], others: Value[], isShared: boolean, scope: Scope): Steps<Value[]> {
  const members = yield* setOf(others, scope);
  return [...(yield* setOf(values, scope, (key) => members.has(key) === isShared)).values()];
}

function* isSubset(a: Value[], b: Value[], scope: Scope): Steps<boolean> {
  return (yield* filtered(a, b, false, scope)).length === 0;
}

function* areEqual([first = [], ...others]: Value[][], scope: Scope): Steps<boolean> {
  for (const other of others)
    if (!(yield* isSubset(first, other, scope)) || !(yield* isSubset(other, first, scope))) return false;
  return true;
}

const ascending = (values: Value[], { context }: Scope): Steps<Value[]> =>
  sortSteps(values, (a, b) => compareValues(a, b, context.collation));

function* union(arrays: Value[][], scope: Scope): Steps<Value[]> {
  return yield* ascending([...(yield* setOf(concatenated(arrays), scope)).values()], scope);
}

function* intersection(arrays: Value[][], scope: Scope): Steps<Value[]> {
  let common = arrays[0] ?? [];
  for (const array of arrays) common = yield* filtered(common, array, true, scope);
  return yield* ascending(common, scope);
}

export const SET_OPERATORS: Operators = {
  $setUnion: ofArrays(17043, (arrays, scope) => scope.evaluation.finish(union(arrays, scope))),
  $setIntersection: ofArrays(17047, (arrays, scope) => scope.evaluation.finish(intersection(arrays, scope))),
  $setDifference: nullable(2, 2, ([a, b], name, scope) =>
    scope.evaluation.finish(filtered(needArray(a, name, 17048), needArray(b, name, 17049), false, scope)),
  ),
  $setIsSubset: listed(2, 2, ([a, b], name, scope) =>
    scope.evaluation.finish(isSubset(needArray(a, name, 17046), needArray(b, name, 17042), scope)),
  ),
  $setEquals: listed(2, Infinity, (values, name, scope) => {
    const arrays = values.map((value) => needArray(value, name, 17044));
    return scope.evaluation.finish(areEqual(arrays, scope));
  }),
};
