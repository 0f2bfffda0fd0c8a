/** The built-in aggregates. Sums and averages have the type of their argument. */
import type { Json } from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { floatOf, integerOf, isFloating, shiftDigits } from '../types/arithmetic.ts';
import { type CqlType, isNumeric, TYPES } from '../types/cql-type.ts';
import { joinDecimal, type Numeric, splitDecimal } from '../types/numbers.ts';
import { compareValues } from '../types/values.ts';

/** Receives the values of one group, without nulls. */
export interface Accumulator {
  add(value: Json): void;
  result(): Json;
}

export const AGGREGATE_NAMES = ['count', 'min', 'max', 'sum', 'avg'];

export function aggregateOf(name: string, type: CqlType): { returns: CqlType; start(): Accumulator } {
  if (name === 'count') return { returns: TYPES.bigint, start: counter };
  if (name === 'min' || name === 'max')
    return { returns: type, start: () => extreme(type, name === 'max' ? 1 : -1) };
  if (!isNumeric(type)) refuse(`Invalid call to function ${name}, none of its type signatures match`);
  return { returns: type, start: () => (isFloating(type) ? floatSum : exactSum)(type, name === 'avg') };
}

function counter(): Accumulator {
  let count = 0;
  return { add: () => count++, result: () => count };
}

function extreme(type: CqlType, sign: number): Accumulator {
  let best: Json = null;
  return {
    add(value) {
      if (best === null || sign * compareValues(type, value, best) > 0) best = value;
    },
    result: () => best,
  };
}

/** Kahan summation. */
function floatSum(type: CqlType, isAverage: boolean): Accumulator {
  let [sum, error, count] = [0, 0, 0];
  return {
    add(value) {
      const term = Number(value) - error;
      const next = sum + term;
      error = Number.isFinite(next) ? next - sum - term : 0;
      sum = next;
      count++;
    },
    result: () => floatOf(type, isAverage && count > 0 ? sum / count : sum),
  };
}

function exactSum(type: CqlType, isAverage: boolean): Accumulator {
  let [sum, scale, count] = [0n, 0, 0];
  // Safe integers are summed as a number, which avoids creating a bigint for each value.
  let small = 0;
  return {
    add(value) {
      count++;
      if (typeof value === 'number' && Number.isSafeInteger(value) && Number.isSafeInteger(small + value)) {
        small += value;
        return;
      }
      const term = splitDecimal(value as Numeric);
      const common = Math.max(scale, term.scale);
      sum = shiftDigits(sum, common - scale) + shiftDigits(term.unscaled, common - term.scale);
      scale = common;
    },
    result() {
      const divisor = isAverage && count > 0 ? BigInt(count) : 1n;
      const total = sum + shiftDigits(BigInt(small), scale);
      return type.kind === 'decimal'
        ? joinDecimal(divideHalfEven(total, divisor), scale)
        : integerOf(type, total / divisor);
    },
  };
}

function divideHalfEven(dividend: bigint, divisor: bigint): bigint {
  if (dividend < 0n) return -divideHalfEven(-dividend, divisor);
  const quotient = dividend / divisor;
  return 2n * (dividend % divisor) + (quotient % 2n) > divisor ? quotient + 1n : quotient;
}
