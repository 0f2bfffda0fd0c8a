/** Compiles the arithmetic, comparison and concatenation operators. */
import { assert, isNumeric, type Json } from '../../base/index.ts';
import { compareRelational, deepEqual, isPrimitive, type Value } from '../../scan/index.ts';
import type { Binder, Evaluator, Frame } from '../binder/binder.ts';
import { copyingEffort, joined } from '../functions/built-in-function.ts';
import type { BinaryOperator } from '../syntax/syntax.ts';
import { effortOf, equalSteps } from './long-values.ts';

function not(value: Value): Value {
  return typeof value === 'boolean' ? !value : undefined;
}

export function negate(evaluator: Evaluator, isNegated: boolean): Evaluator {
  return isNegated ? (frame) => not(evaluator(frame)) : evaluator;
}

type Arithmetic = (x: number, y: number) => number;

const ARITHMETIC: Readonly<Partial<Record<BinaryOperator, Arithmetic>>> = {
  '*': (x, y) => x * y,
  '/': (x, y) => x / y,
  '%': (x, y) => x % y,
  '+': (x, y) => x + y,
  '-': (x, y) => x - y,
  '<<': (x, y) => x << y,
  '>>': (x, y) => x >> y,
  '>>>': (x, y) => x >>> y,
  '&': (x, y) => x & y,
  '^': (x, y) => x ^ y,
  '|': (x, y) => x | y,
};

const RELATIONAL: Readonly<Partial<Record<BinaryOperator, (difference: number) => boolean>>> = {
  '<': (difference) => difference < 0,
  '>': (difference) => difference > 0,
  '<=': (difference) => difference <= 0,
  '>=': (difference) => difference >= 0,
};

export function isArithmetic(operator: BinaryOperator): boolean {
  return ARITHMETIC[operator] !== undefined;
}

function calculated(arithmetic: Arithmetic, x: Value, y: Value): Value {
  if (typeof x === 'number' && typeof y === 'number') return arithmetic(x, y);
  return isNumeric(x) && isNumeric(y) ? arithmetic(Number(x), Number(y)) : undefined;
}

/**
 * Compiles `first + a - b …` to a loop, because nested closures for thousands of operators would be too deep.
 */
export function compileCalculation(
  first: Evaluator,
  rest: readonly { readonly operator: BinaryOperator; readonly operand: Evaluator }[],
): Evaluator {
  const steps = rest.map(({ operator, operand }) => {
    const arithmetic = ARITHMETIC[operator];
    assert(arithmetic !== undefined, 'only operators of numbers make a chain');
    return { arithmetic, operand };
  });
  return (frame) => {
    let value = first(frame);
    for (const { arithmetic, operand } of steps) value = calculated(arithmetic, value, operand(frame));
    return value;
  };
}

/** An operator between two values. */
export function compileBinary(
  operator: BinaryOperator,
  left: Evaluator,
  right: Evaluator,
  binder: Binder,
): Evaluator {
  const arithmetic = ARITHMETIC[operator];
  if (arithmetic !== undefined) return (frame) => calculated(arithmetic, left(frame), right(frame));
  const relational = RELATIONAL[operator];
  if (relational !== undefined) {
    return (frame) => {
      const difference = compared(left(frame), right(frame), frame);
      return difference === undefined ? undefined : relational(difference);
    };
  }
  switch (operator) {
    case '=':
      return compileEquals(left, right, binder);
    case '!=':
      return negate(compileEquals(left, right, binder), true);
    case '??':
      return (frame) => {
        const value = left(frame);
        return value === undefined ? right(frame) : value;
      };
    default:
      assert(operator === '||', 'the tables above hold all other operators');
      return compileJoin(left, right, binder);
  }
}

function compared(a: Value, b: Value, frame: Frame): number | undefined {
  noteComparison(a, b, frame);
  const difference = compareRelational(a, b);
  return Number.isNaN(difference) ? undefined : difference;
}

/**
 * Evaluates the operand only once. Evaluating it for each bound would double the work at each nested BETWEEN.
 */
export function compileBetween(operand: Evaluator, low: Evaluator, high: Evaluator): Evaluator {
  return (frame) => {
    const value = operand(frame);
    const aboveLow = compared(value, low(frame), frame);
    const belowHigh = compared(high(frame), value, frame);
    if ((aboveLow ?? 0) < 0 || (belowHigh ?? 0) < 0) return false;
    return aboveLow === undefined || belowHigh === undefined ? undefined : true;
  };
}

function compileJoin(left: Evaluator, right: Evaluator, binder: Binder): Evaluator {
  const site = binder.layout.newSite();
  return (frame) => {
    const x = left(frame);
    const y = right(frame);
    if (typeof x !== 'string' || typeof y !== 'string') return undefined;
    if (x.length + y.length <= SMALL_TEXTS) return x + y;
    return frame.work.valueOf(
      site,
      copyingEffort(x, y),
      () => joined([x, y]),
      function* steps() {
        yield;
        return joined([x, y]);
      },
    );
  };
}

/** Strings up to this length, in UTF-16 units, are cheap to copy and compare. */
const SMALL_TEXTS = 1_024;

/** Charges the effort of comparing long strings. One comparison never yields, but many in one row must. */
function noteComparison(a: Value, b: Value, { work }: Frame): void {
  if (typeof a === 'string' && a.length > SMALL_TEXTS && typeof b === 'string')
    work.effort += Math.min(copyingEffort(a), copyingEffort(b));
}

function compileEquals(left: Evaluator, right: Evaluator, binder: Binder): Evaluator {
  const site = binder.layout.newSite();
  return (frame) => {
    const a = left(frame);
    const b = right(frame);
    return a === undefined || b === undefined ? undefined : isEqual(a, b, site, frame);
  };
}

export function isEqual(a: Json, b: Json, site: number, frame: Frame): Value {
  if (isPrimitive(a) || isPrimitive(b)) {
    noteComparison(a, b, frame);
    return a === b;
  }
  if (a === b) return true;
  return frame.work.valueOf(
    site,
    Math.min(effortOf(a), effortOf(b)),
    () => deepEqual(a, b),
    () => equalSteps(a, b),
  );
}
