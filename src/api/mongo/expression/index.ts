/** Aggregation expressions and accumulators, compiled to closures. */
export {
  ACCUMULATORS,
  type Accumulation,
  type Accumulator,
  COUNTED_ACCUMULATORS,
  keepingBest,
  needCount,
  percentilePicker,
  percentiles,
} from './accumulators.ts';
export {
  add,
  bitwise,
  divide,
  isDecimal,
  isInteger,
  multiply,
  remainder,
  Sum,
  subtract,
  toDecimal,
  toInt64,
} from './arithmetic.ts';
export { childOf, compileElementOrder, sliceOf } from './array-operators.ts';
export { addUnits, UTC, unitOf } from './calendar.ts';
export { compileExpression, compileLet, evaluateLet, isOperatorName } from './compile-expression.ts';
export { callsScript, isRandom, readsVariable } from './dependencies.ts';
export {
  allPass,
  computedOnce,
  Deferred,
  deferrable,
  Evaluator,
  gathered,
  indexWhere,
  inSteps,
  keptAcrossAttempts,
  Postponed,
  passesInSteps,
  resumableSteps,
  resumably,
  somePass,
} from './evaluator.ts';
export {
  type Cell,
  type Context,
  checkValueSize,
  type Expression,
  entryOf,
  fieldPath,
  MEMORY_BYTES_MAX,
  mismatch,
  type Named,
  needArray,
  needBoolean,
  needDoc,
  needInteger,
  needNumber,
  needString,
  optionsOf,
  splitPath,
} from './operator.ts';
export { compileRegexTest, portableRegex } from './regex.ts';
export { compileAccumulator, compileWhere } from './script-operators.ts';
export { inheritScore, TEXT_SCORES } from './text-score.ts';
