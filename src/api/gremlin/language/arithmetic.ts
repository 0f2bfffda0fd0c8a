/** Sums, differences and products. As in TinkerPop, the result has the wider of the operands' types. */
import { integerOfNumber, isSharedDouble, numberOfInteger } from '../../../base/index.ts';
import {
  type AnyNumber,
  atScale,
  bigNumber,
  type Decimal,
  decimalOf,
  INTEGER_TYPES,
  isTimeType,
  type NumberType,
  numberType,
  typed,
} from './typed-number.ts';
import { numberOf, plainValue, type Value } from './values.ts';

/** A result that involves a float is inexact, so floats rank above BigDecimal. */
const WIDENING: readonly NumberType[] = [...INTEGER_TYPES, 'BigDecimal', 'Float', 'Double'];
const FITS_FLOAT: readonly NumberType[] = ['Byte', 'Short', 'Int32', 'Float'];

/** Dates and times count as milliseconds. */
function operandType(value: Value): NumberType {
  const type = value instanceof Date ? 'Int64' : numberType(value as AnyNumber);
  return isTimeType(type) ? 'Int64' : type;
}

function resultType(a: Value, b: Value): NumberType {
  const [left, right] = [operandType(a), operandType(b)];
  const wider = WIDENING.indexOf(left) >= WIDENING.indexOf(right) ? left : right;
  return wider === 'Float' && !(FITS_FLOAT.includes(left) && FITS_FLOAT.includes(right)) ? 'Double' : wider;
}

const operandDecimal = (value: Value): Decimal =>
  decimalOf(value instanceof Date ? value.getTime() : (value as AnyNumber));

/** Integers of up to 64 bits, BigInteger and BigDecimal are combined exactly; other numbers as doubles. */
function arithmetic(
  ofDoubles: (a: number, b: number) => number,
  ofDecimals: (a: Decimal, b: Decimal) => Decimal,
): (a: Value, b: Value) => AnyNumber {
  return (a, b) => {
    const [x, y] = [numberOf(a), numberOf(b)];
    const result = ofDoubles(x, y);
    const type = resultType(a, b);
    if (type === 'Double' || type === 'Float') return typed(type, result);
    if (type === 'BigDecimal' || type === 'BigInteger')
      return bigNumber(type, ofDecimals(operandDecimal(a), operandDecimal(b)));
    if (!isSharedDouble(Math.max(Math.abs(x), Math.abs(y), Math.abs(result)))) return typed(type, result);
    const whole = (value: Value): Decimal => ({
      unscaled: integerOfNumber(plainValue(value)) ?? 0n,
      scale: 0,
    });
    return typed(type, numberOfInteger(ofDecimals(whole(a), whole(b)).unscaled));
  };
}

function addDecimals(a: Decimal, b: Decimal): Decimal {
  const scale = Math.max(a.scale, b.scale);
  return { unscaled: atScale(a, scale) + atScale(b, scale), scale };
}

export const add = arithmetic((a, b) => a + b, addDecimals);

export const subtract = arithmetic(
  (a, b) => a - b,
  (a, { unscaled, scale }) => addDecimals(a, { unscaled: -unscaled, scale }),
);

export const multiply = arithmetic(
  (a, b) => a * b,
  (a, b) => ({ unscaled: a.unscaled * b.unscaled, scale: a.scale + b.scale }),
);

/** Unlike TinkerPop, integers are divided without dropping the fraction; such a quotient is a Double. */
export function divide(a: Value, b: Value): AnyNumber {
  const quotient = numberOf(a) / numberOf(b);
  const type = resultType(a, b);
  const keepsType = type === 'Float' || (Number.isSafeInteger(quotient) && !type.startsWith('Big'));
  return typed(keepsType ? type : 'Double', quotient);
}
