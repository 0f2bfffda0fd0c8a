import type { Value } from '../../scan/index.ts';
import {
  type BuiltInFunction,
  type FunctionFamily,
  type IntegerOperation,
  pure,
} from './built-in-function.ts';

const BITS = 64;
const LIMIT = 2 ** (BITS - 1);

/** The value as an integer of 64 bits; undefined when it is none. */
export function toInteger(value: Value): bigint | undefined {
  if (typeof value !== 'number' || !Number.isInteger(value) || Math.abs(value) > LIMIT) return undefined;
  // As a number, 2^63 is what the greatest integer of 64 bits becomes.
  return value === LIMIT ? BigInt(LIMIT) - 1n : BigInt(value);
}

/** Undefined when an operand is; what is too large wraps round, as documented. */
export function reckon(
  operation: IntegerOperation,
  x: bigint | undefined,
  y: bigint | undefined,
): bigint | undefined {
  const result = x === undefined || y === undefined ? undefined : operation(x, y);
  return result === undefined ? undefined : BigInt.asIntN(BITS, result);
}

/** The nearest number. */
export function toNumber(integer: bigint | undefined): number | undefined {
  return integer === undefined ? undefined : Number(integer);
}

function ofIntegers(signature: string, about: string, operation: IntegerOperation): BuiltInFunction {
  const evaluate = (...operands: Value[]) => {
    const [x, y] = operands.map(toInteger);
    return toNumber(reckon(operation, x, operands.length < 2 ? 0n : y));
  };
  return { ...pure(signature, about, evaluate), integers: operation };
}

function shiftLeft(x: bigint, bits: bigint): bigint | undefined {
  if (bits < 0n) return undefined;
  return bits > 63n ? 0n : x << bits;
}

function shiftRight(x: bigint, bits: bigint): bigint | undefined {
  if (bits < 0n) return undefined;
  return x >> (bits > 63n ? 63n : bits);
}

/** Exact among each other and with the literals of a query: see `whole-numbers.ts`. */
export const INTEGER_FUNCTIONS: FunctionFamily = {
  title: 'Integers of 64 bits',
  functions: [
    ofIntegers('INTADD(integer, integer)', 'sum', (x, y) => x + y),
    ofIntegers('INTBITAND(integer, integer)', 'bits that both have', (x, y) => x & y),
    ofIntegers('INTBITLEFTSHIFT(integer, bits)', 'shifted left', shiftLeft),
    ofIntegers('INTBITNOT(integer)', 'all bits inverted', (x) => ~x),
    ofIntegers('INTBITOR(integer, integer)', 'bits that either has', (x, y) => x | y),
    ofIntegers('INTBITRIGHTSHIFT(integer, bits)', 'shifted right, the sign stays', shiftRight),
    ofIntegers('INTBITXOR(integer, integer)', 'bits that one of them has', (x, y) => x ^ y),
    ofIntegers('INTDIV(integer, integer)', 'quotient, cut off towards zero', (x, y) =>
      y === 0n ? undefined : x / y,
    ),
    ofIntegers('INTMOD(integer, integer)', 'remainder, with the sign of the first', (x, y) =>
      y === 0n ? undefined : x % y,
    ),
    ofIntegers('INTMUL(integer, integer)', 'product', (x, y) => x * y),
    ofIntegers('INTSUB(integer, integer)', 'difference', (x, y) => x - y),
  ],
};
