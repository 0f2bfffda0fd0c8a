import { Decimal128, isDoc, type MaybeValue } from '../bson/index.ts';

/** Operators whose time does not grow with their operands. */
const CONSTANT = new Set([
  '$size',
  '$arrayElemAt',
  '$first',
  '$last',
  '$slice',
  '$concat',
  '$type',
  '$isArray',
]);
/** Operators that sum a series for a decimal operand. */
const SERIES = /^\$(a?(sin|cos|tan)[h2]?|exp|ln|log|log10|pow|sqrt)$/;

/** Estimates an operator's work on one operand, in the unit of one character read. */
export function operandCost(name: string): (value: MaybeValue) => number {
  if (CONSTANT.has(name)) return () => 0;
  const perDecimal = SERIES.test(name) ? 500_000 : 1000;
  return (value) => {
    if (typeof value === 'string') return value.length;
    if (Array.isArray(value)) return 8 * value.length;
    if (isDoc(value)) return 32 * value.size;
    return value instanceof Decimal128 ? perDecimal + 100 * Math.abs(value.exponent) : 0;
  };
}
