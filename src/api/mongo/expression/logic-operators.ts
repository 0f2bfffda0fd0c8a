import {
  compareValues,
  fail,
  isDoc,
  isNullish,
  isTruthy,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import {
  type Expression,
  listed,
  needArray,
  needDoc,
  type Operator,
  type Operators,
  operandsOf,
  optionsOf,
} from './operator.ts';

const comparing = (result: (order: number) => Value): Operator =>
  listed(2, 2, ([a, b], _, { context }) => result(compareValues(a, b, context.collation)));

const connecting =
  (quantifier: 'every' | 'some'): Operator =>
  (spec, scope, name) => {
    const operands = operandsOf(spec, scope, name);
    return (root) => operands[quantifier]((operand) => isTruthy(operand(root)));
  };

export const LOGIC_OPERATORS: Operators = {
  $literal: (spec) => () => spec,
  $const: (spec) => () => spec,
  $cmp: comparing(Math.sign),
  $eq: comparing((order) => order === 0),
  $ne: comparing((order) => order !== 0),
  $gt: comparing((order) => order > 0),
  $gte: comparing((order) => order >= 0),
  $lt: comparing((order) => order < 0),
  $lte: comparing((order) => order <= 0),
  $and: connecting('every'),
  $or: connecting('some'),
  $not: listed(1, 1, ([value]) => !isTruthy(value)),
  $cond: (spec, scope, name) => {
    const options = isDoc(spec) ? optionsOf(spec, name, 'if then else') : undefined;
    const specs = options ? ([options.if, options.then, options.else] as Value[]) : spec;
    const [condition, whenTrue, whenFalse] = operandsOf(specs, scope, name, 3, 3) as [
      Expression,
      Expression,
      Expression,
    ];
    return (root) => (isTruthy(condition(root)) ? whenTrue(root) : whenFalse(root));
  },
  $ifNull: (spec, scope, name) => {
    const operands = operandsOf(spec, scope, name, 2);
    return (root) =>
      operands.reduce<MaybeValue>((value, operand) => (isNullish(value) ? operand(root) : value), null);
  },
  $switch: (spec, scope, name) => {
    const options = optionsOf(spec, name, 'branches default?');
    const branches = needArray(options.branches, name, 40061)
      .map((branch) => optionsOf(branch, name, 'case then'))
      .map((branch) => ({ condition: scope.compile(branch.case), result: scope.compile(branch.then) }));
    if (branches.length === 0) fail(40068, '$switch requires at least one branch');
    const otherwise =
      options.default === undefined
        ? () => fail(40066, '$switch found no matching branch, and no default was specified')
        : scope.compile(options.default);
    return (root) => (branches.find(({ condition }) => isTruthy(condition(root)))?.result ?? otherwise)(root);
  },
  $let: (spec, scope, name) => {
    const options = optionsOf(spec, name, 'vars in');
    const cells = [...needDoc(options.vars, name, 10065)].map(([variable, value]) => ({
      variable,
      evaluate: scope.compile(value),
      value: undefined as MaybeValue,
    }));
    const body = cells.reduce((inner, cell) => inner.bind(cell.variable, cell), scope).compile(options.in);
    return (root) => {
      for (const cell of cells) cell.value = cell.evaluate(root);
      return body(root);
    };
  },
};
