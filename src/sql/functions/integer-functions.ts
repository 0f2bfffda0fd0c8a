import { integerOfNumber, numberOfInteger } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { type BuiltInFunction, type FunctionFamily, pure, takingLongs } from './built-in-function.ts';

const BITS = 64;
const LIMIT = 2 ** (BITS - 1);

/** A unary operation gets 0 as `y`. A result that overflows 64 bits wraps around. */
type IntegerOperation = (x: bigint, y: bigint) => bigint | undefined;

/** The value as a 64-bit integer; undefined if it is not one. */
function toInteger(value: Value): bigint | undefined {
  const integer = integerOfNumber(value);
  if (integer === undefined || BigInt.asIntN(BITS, integer) === integer) return integer;
  // The ends of the range, as a client with doubles writes them.
  return value === LIMIT ? BigInt(LIMIT) - 1n : value === -LIMIT ? BigInt(value) : undefined;
}

function ofIntegers(signature: string, about: string, operation: IntegerOperation): BuiltInFunction {
  const evaluate = (...operands: Value[]) => {
    const [x, y] = operands.length < 2 ? [toInteger(operands[0]), 0n] : operands.map(toInteger);
    const result = x === undefined || y === undefined ? undefined : operation(x, y);
    return result === undefined ? undefined : numberOfInteger(BigInt.asIntN(BITS, result));
  };
  return takingLongs(pure(signature, about, evaluate));
}

function shiftLeft(x: bigint, bits: bigint): bigint | undefined {
  if (bits < 0n) return undefined;
  return bits > 63n ? 0n : x << bits;
}

function shiftRight(x: bigint, bits: bigint): bigint | undefined {
  if (bits < 0n) return undefined;
  return x >> (bits > 63n ? 63n : bits);
}

export const INTEGER_FUNCTIONS: FunctionFamily = {
  title: 'Integers of 64 bits',
  functions: [
    ofIntegers('INTADD(integer, integer)', 'sum', (x, y) => x + y),
    ofIntegers('INTBITAND(integer, integer)', 'bitwise AND', (x, y) => x & y),
    ofIntegers('INTBITLEFTSHIFT(integer, bits)', 'shifted left', shiftLeft),
    ofIntegers('INTBITNOT(integer)', 'all bits inverted', (x) => ~x),
    ofIntegers('INTBITOR(integer, integer)', 'bitwise OR', (x, y) => x | y),
    ofIntegers('INTBITRIGHTSHIFT(integer, bits)', 'shifted right, the sign stays', shiftRight),
    ofIntegers('INTBITXOR(integer, integer)', 'bitwise XOR', (x, y) => x ^ y),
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
