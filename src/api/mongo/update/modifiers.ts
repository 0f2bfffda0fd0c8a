import { forEachSteps, type Steps, sortSteps } from '../../../base/index.ts';
import {
  compareValues,
  DateTime,
  doc,
  fail,
  firstName,
  isDoc,
  isNumeric,
  keyOf,
  type MaybeValue,
  Regex,
  Timestamp,
  toNumber,
  typeName,
  type Value,
} from '../bson/index.ts';
import {
  add,
  bitwise,
  type Context,
  compileElementOrder,
  computedOnce,
  gathered,
  inSteps,
  isInteger,
  mismatch,
  multiply,
  type Named,
  needArray,
  needDoc,
  needInteger,
  needNumber,
  resumably,
  sliceOf,
} from '../expression/index.ts';
import { compileFilter, isValueCondition, memberOf, type ValueTest } from '../match/index.ts';

/** Gives the new value of a field from its old one; undefined removes the field, or leaves it missing. */
export type Modifier = (old: MaybeValue) => MaybeValue;
type ModifierBuilder = (operand: Value, path: string, context: Context) => Modifier;

const KEY_WORK = 256;

const arithmetic =
  (name: string, combine: typeof add): ModifierBuilder =>
  (operand, path) => {
    const number = needNumber(operand, name, 14);
    return (old) => {
      if (old === undefined) return combine === add ? number : combine(number, 0);
      if (!isNumeric(old))
        fail(
          'TypeMismatch',
          `Cannot apply ${name} to a value of non-numeric type: '${path}' is ${typeName(old)}`,
        );
      const result = combine(old, number);
      if (isInteger(old) && isInteger(number) && !isInteger(result))
        fail('BadValue', `Failed to apply ${name} to '${path}': the result does not fit a long`);
      return result;
    };
  };

const bounding =
  (sign: number): ModifierBuilder =>
  (operand, _, { collation }) =>
  (old) =>
    old === undefined || sign * compareValues(operand, old, collation) > 0 ? operand : old;

function arrayAt(path: string, old: Value, code = 2): Value[] {
  return Array.isArray(old)
    ? old
    : fail(code, `The field '${path}' must be an array but is of type ${typeName(old)}`);
}

const removing =
  (path: string, test: ValueTest): Modifier =>
  (old) => {
    if (old === undefined) return undefined;
    const array = arrayAt(path, old);
    // The journal keeps positions, because the result must hold the elements of this attempt's document.
    const removed = new Set(
      resumably(path, () => gathered(array, (element, at) => (test(element) ? [at] : []))),
    );
    return array.filter((_, at) => !removed.has(at));
  };

function clausesOf(operand: Value, name: string, allowed: string[]): Named {
  if (!isDoc(operand) || !operand.has('$each')) return { $each: [operand] };
  for (const clause of operand.keys())
    if (!allowed.includes(clause)) fail('BadValue', `Unrecognized clause in ${name}: ${clause}`);
  return Object.fromEntries(operand);
}

export const MODIFIERS: Readonly<Record<string, ModifierBuilder>> = {
  $set: (operand) => () => operand,
  $setOnInsert: (operand) => () => operand,
  $unset: () => () => undefined,
  $inc: arithmetic('$inc', add),
  $mul: arithmetic('$mul', multiply),
  $min: bounding(-1),
  $max: bounding(1),
  $currentDate: (operand, _, { nowMs, newTimestamp }) => {
    const type = isDoc(operand) && operand.size === 1 ? operand.get('$type') : undefined;
    if (type === 'timestamp') return () => newTimestamp?.() ?? new Timestamp(Math.floor(nowMs / 1000), 1);
    if (type === 'date' || typeof operand === 'boolean') return () => new DateTime(nowMs);
    return mismatch(2, '$currentDate', "a boolean, or a $type of 'date' or 'timestamp'", operand);
  },
  $bit: (operand, path) => {
    const steps = [...needDoc(operand, '$bit', 2)];
    if (steps.length === 0 || !steps.every(([kind, bits]) => /^(and|or|xor)$/.test(kind) && isInteger(bits)))
      mismatch(2, '$bit', "'and', 'or' or 'xor' with an integer", operand);
    return (old = 0) =>
      isInteger(old)
        ? steps.reduce<Value>((value, [kind, bits]) => bitwise(kind, value, bits), old)
        : mismatch(2, `$bit of '${path}'`, 'an integer', old);
  },
  $push: (operand, path, { collation }) => {
    const { $each, $position, $slice, $sort } = clausesOf(operand, '$push', [
      '$each',
      '$position',
      '$slice',
      '$sort',
    ]);
    const added = needArray($each, '$each', 2);
    const [position = Infinity, count = Infinity] = [$position, $slice].map((value) =>
      value === undefined ? undefined : needInteger(value, '$position or $slice', 2, -Infinity, Infinity),
    );
    const order = $sort === undefined ? undefined : compileElementOrder($sort, collation);
    return (old = []) => {
      const array = arrayAt(path, old);
      const result = computedOnce(array.length, () =>
        array.slice(0, position).concat(added, array.slice(position)),
      );
      return sliceOf(order ? inSteps(sortSteps(result, order)) : result, count);
    };
  },
  $addToSet: (operand, path, { collation }) => {
    const added = needArray(clausesOf(operand, '$addToSet', ['$each']).$each, '$each', 14);
    return (old = []) => inSteps(unionSteps(arrayAt(path, old), added, collation));
  },
  $pop: (operand, path) => {
    const end = toNumber(operand);
    if (Math.abs(end) !== 1) mismatch(9, '$pop', '1 or -1', operand);
    return (old) => (old === undefined ? undefined : arrayAt(path, old, 14).toSpliced(end === 1 ? -1 : 0, 1));
  },
  $pull: (operand, path, context) => {
    if (isDoc(operand) && (!isValueCondition(operand) || firstName(operand) === '$not')) {
      const { test } = compileFilter(operand, context, true);
      return removing(path, (element) => isDoc(element) && test(element));
    }
    if (!isDoc(operand) && !(operand instanceof Regex))
      return removing(path, memberOf([operand], context.collation));
    const { test } = compileFilter(doc({ element: operand }), context, true);
    return removing(path, (element) => test(doc({ element })));
  },
  $pullAll: (operand, path, { collation }) =>
    removing(path, memberOf(needArray(operand, '$pullAll', 2), collation)),
};

function* unionSteps(array: Value[], added: Value[], collation: Context['collation']): Steps<Value[]> {
  const [seen, result] = [new Set<string>(), [...array]];
  yield* forEachSteps(array, KEY_WORK, (element) => seen.add(keyOf(element, collation)));
  yield* forEachSteps(added, KEY_WORK, (element) => {
    if (seen.size < seen.add(keyOf(element, collation)).size) result.push(element);
  });
  return result;
}
