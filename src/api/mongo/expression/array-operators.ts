/** The array operators of aggregation expressions. */

import { type Steps, sortSteps } from '../../../base/index.ts';
import {
  type Collation,
  compareValues,
  type Doc,
  doc,
  fail,
  heapSize,
  isDoc,
  isIndex,
  isNullish,
  isTruthy,
  type MaybeValue,
  noteHeapSize,
  toNumber,
  type Value,
} from '../bson/index.ts';
import { SEARCH_OPERATORS } from './array-search.ts';
import { readsVariable } from './dependencies.ts';
import {
  type Cell,
  checkValueSize,
  type Expression,
  listed,
  metered,
  type Named,
  needArray,
  needBoolean,
  needInteger,
  nullable,
  type Operator,
  type Operators,
  optionsOf,
  type Scope,
  splitPath,
} from './operator.ts';

/** The order of array elements that `$sortArray` and `$push` take: 1, -1, or paths with either. */
export function compileElementOrder(spec: MaybeValue, collation?: Collation): (a: Value, b: Value) => number {
  const keys = isDoc(spec)
    ? [...spec].map(([path, sign]) => ({ parts: splitPath(path), sign: toNumber(sign) }))
    : [{ parts: [] as string[], sign: toNumber(spec) }];
  if (keys.length === 0 || keys.some(({ parts, sign }) => Math.abs(sign) !== 1 || parts.includes('')))
    fail('BadValue', 'A sort of array elements must be 1, -1, or an object of fields with 1 or -1');
  return (a, b) => {
    for (const { parts, sign } of keys) {
      const order = compareValues(
        parts.reduce(childOf, a) ?? null,
        parts.reduce(childOf, b) ?? null,
        collation,
      );
      if (order !== 0) return sign * order;
    }
    return 0;
  };
}

/** A field of a document, or an element of an array by its index. */
export function childOf(parent: MaybeValue, name: string): MaybeValue {
  if (isDoc(parent)) return parent.get(name);
  return Array.isArray(parent) && isIndex(name) ? parent[Number(name)] : undefined;
}

/** The first or last `count` elements or, with `skip`, those from a position that may count from the end. */
export function sliceOf(array: Value[], count: number, skip?: number): Value[] {
  if (skip !== undefined) return array.slice(skip).slice(0, count);
  return count < 0 ? array.slice(count) : array.slice(0, count);
}

/**
 * Builds an operator that evaluates an expression for each element of `input`. `cell` holds the current
 * element.
 */
function iterating(
  signature: string,
  code: number,
  build: (
    options: Named,
    inner: Scope,
    cell: Cell,
    outer: Scope,
  ) => (array: Value[], root: Doc) => MaybeValue,
): Operator {
  return (spec, scope, name) => {
    const options = optionsOf(spec, name, signature);
    const cell: Cell = { value: undefined };
    const input = metered(scope.compile(options.input), scope, name);
    const run = build(options, scope.bind(options.as ?? 'this', cell), cell, scope);
    return (root) => {
      const array = input(root);
      return isNullish(array) ? null : run(needArray(array, name, code), root);
    };
  };
}

/** More arrays than this do not fit the arguments of one call. */
const SPREAD_MAX = 1_024;

/** `concat` copies blocks of memory, whereas `flat` visits each element. */
export const concatenated = (arrays: Value[][]): Value[] =>
  arrays.length > SPREAD_MAX ? arrays.flat() : ([] as Value[]).concat(...arrays);

function* sortedCopy(array: Value[], order: (a: Value, b: Value) => number): Steps<Value[]> {
  return yield* sortSteps([...array], order);
}

/** An operator on arrays, which together take `bytes` of memory. */
export function ofArrays(
  code: number,
  evaluate: (arrays: Value[][], scope: Scope, bytes: number) => Value,
): Operator {
  return listed(0, Infinity, (values, name, scope) => {
    const arrays: Value[][] = [];
    for (const value of values) {
      if (isNullish(value)) return null;
      arrays.push(needArray(value, name, code));
    }
    return evaluate(arrays, scope, scope.charge(arrays) - arrays.length * heapSize([]));
  });
}

const zip: Operator = (spec, scope, name) => {
  const {
    inputs,
    useLongestLength = false,
    defaults = [],
  } = optionsOf(spec, name, 'inputs useLongestLength? defaults?');
  const width =
    needArray(inputs, name, 34461).length || fail(34465, '$zip requires at least one input array');
  const pick = needBoolean(useLongestLength, name, 34463) ? Math.max : Math.min;
  const fillers = needArray(defaults, name, 34462).map((filler) => scope.compile(filler));
  if (fillers.length > 0 && !useLongestLength)
    fail(34466, 'cannot specify defaults unless useLongestLength is true');
  if (fillers.length > 0 && fillers.length !== width)
    fail(34467, 'defaults and inputs must have the same length');
  const columns = ofArrays(34468, (arrays) => arrays)(inputs as Value, scope, name);
  return (root) => {
    const arrays = columns(root) as Value[][] | null;
    if (arrays === null) return null;
    const length = arrays.map((array) => array.length).reduce((a, b) => pick(a, b));
    const filling = arrays.map((_, column) => fillers[column]?.(root) ?? null);
    checkValueSize(length * scope.charge(filling));
    return Array.from({ length }, (_, row) =>
      arrays.map((array, column) => (row < array.length ? array[row] : filling[column]) as Value),
    );
  };
};

/** What the body of a `$reduce` appends to `$$value`, if it does nothing else with that variable. */
function appendedBy(body: MaybeValue): Doc | undefined {
  const operands = isDoc(body) ? body.get('$concatArrays') : undefined;
  if (!Array.isArray(operands) || operands[0] !== '$$value') return undefined;
  const appended = doc({ $concatArrays: operands.slice(1) });
  return readsVariable(appended, ['value']) ? undefined : appended;
}

export const ARRAY_OPERATORS: Operators = {
  $size: listed(1, 1, ([array], name) => needArray(array, name, 17124).length),
  $arrayElemAt: nullable(2, 2, ([array, index], name) =>
    needArray(array, name, 28689).at(needInteger(index, name, 28690)),
  ),
  $first: nullable(1, 1, ([array], name) => needArray(array, name, 28689)[0]),
  $last: nullable(1, 1, ([array], name) => needArray(array, name, 28689).at(-1)),
  $concatArrays: ofArrays(28664, (arrays, _, bytes) => noteHeapSize(concatenated(arrays), bytes)),
  $reverseArray: nullable(1, 1, ([array], name) => needArray(array, name, 34435).toReversed()),
  $slice: nullable(2, 3, ([array, second, third], name) => {
    const [elements, number] = [needArray(array, name, 28724), needInteger(second, name, 28725)];
    return third === undefined
      ? sliceOf(elements, number)
      : sliceOf(elements, needInteger(third, name, 28729, 1), number);
  }),
  $range: listed(2, 3, (values, name, scope) => {
    const [start = 0, end = 0, step = 1] = values.map((value, at) =>
      needInteger(value, name, 34443 + 2 * at),
    );
    if (step === 0) fail(34449, '$range requires a non-zero step value');
    const length = Math.ceil((end - start) / step);
    checkValueSize(length * heapSize(0));
    const numbers: number[] = [];
    for (let at = 0; at < length; at++) numbers.push(start + at * step);
    scope.charge(noteHeapSize(numbers, length * heapSize(0)));
    return numbers;
  }),
  ...SEARCH_OPERATORS,
  $zip: zip,
  $sortArray: iterating('input sortBy', 2942504, ({ sortBy }, scope) => {
    const order = compileElementOrder(sortBy, scope.context.collation);
    return (array) => scope.evaluation.finish(sortedCopy(array, order));
  }),
  $map: iterating('input as? in', 16883, (options, scope, cell) => {
    const body = scope.compile(options.in);
    return (array, root) => {
      const loop = scope.evaluation.loop<Value[]>([]);
      for (; loop.at < array.length; loop.at++) {
        cell.value = array[loop.at];
        const result = scope.evaluation.iterate(loop, body, root) ?? null;
        loop.bytes = checkValueSize(loop.bytes + scope.charge(result));
        loop.result.push(result);
      }
      return noteHeapSize(loop.result, loop.bytes);
    };
  }),
  $filter: iterating('input as? cond limit?', 28651, (options, scope, cell, outer) => {
    const [condition, limit] = [scope.compile(options.cond), outer.compile(options.limit)];
    return (array, root) => {
      const room = needInteger(limit(root) ?? array.length + 1, '$filter: limit', 327392, 1);
      const loop = scope.evaluation.loop<Value[]>([]);
      for (; loop.at < array.length && loop.result.length < room; loop.at++) {
        const element = array[loop.at] as Value;
        cell.value = element;
        if (isTruthy(scope.evaluation.iterate(loop, condition, root))) loop.result.push(element);
        scope.charge(null);
      }
      return loop.result;
    };
  }),
  $reduce: iterating('input initialValue in', 40080, (options, scope, cell, outer) => {
    const total: Cell = { value: undefined };
    const [initial, body] = [
      outer.compile(options.initialValue),
      scope.bind('value', total).compile(options.in),
    ];
    const appended = appendedBy(options.in);
    // Compiled on first use: otherwise each nested `$reduce` would double the work of compiling.
    let tailOf: Expression | undefined;
    return (array, root) => {
      const loop = scope.evaluation.loop(initial(root));
      for (; loop.at < array.length; loop.at++) {
        cell.value = array[loop.at];
        total.value = loop.result;
        // After one iteration the array is the loop's own. Copying it each time would take quadratic time.
        if (appended && loop.at > 0 && Array.isArray(loop.result)) {
          tailOf ??= scope.compile(appended);
          const tail = scope.evaluation.iterate(loop, tailOf, root) as Value[] | null;
          const bytes = checkValueSize(heapSize(loop.result) + heapSize(tail) - heapSize([]));
          for (const element of tail ?? []) loop.result.push(element);
          loop.result = tail && noteHeapSize(loop.result, bytes);
        } else loop.result = scope.evaluation.iterate(loop, body, root);
        scope.charge(null);
      }
      return loop.result;
    };
  }),
  $anyElementTrue: listed(1, 1, ([array], name) => needArray(array, name, 17041).some(isTruthy)),
  $allElementsTrue: listed(1, 1, ([array], name) => needArray(array, name, 17040).every(isTruthy)),
};
