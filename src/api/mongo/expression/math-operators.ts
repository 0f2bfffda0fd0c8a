/**
 * The numeric operators of aggregation expressions. decimal.js computes the real functions of Decimal128
 * values.
 */
import { Decimal } from 'decimal.js';
import {
  compareValues,
  DateTime,
  Decimal128,
  double,
  fail,
  fitsInt64,
  isNullish,
  isTruthy,
  type MaybeValue,
  type Numeric,
  type Rounding,
  show,
  toNumber,
  unsupported,
  type Value,
  WholeDouble,
} from '../bson/index.ts';
import {
  add,
  bitwise,
  divide,
  integerResult,
  isDecimal,
  isInteger,
  multiply,
  remainder,
  subtract,
  toDecimal,
  toInt64,
} from './arithmetic.ts';
import {
  listed,
  mismatch,
  needInteger,
  needNumber,
  nullable,
  type Operator,
  type Operators,
  optionsOf,
} from './operator.ts';

const Precise = Decimal.clone({ precision: 60, maxE: 20_000, minE: -20_000 });
const RADIANS_PER_DEGREE = Decimal128.parse('0.01745329251994329576923690768488613') as Decimal128;
const DEGREES_PER_RADIAN = Decimal128.parse('57.29577951308232087679815481410517') as Decimal128;

const precise = (value: Numeric): Decimal => new Precise(toDecimal(value).toString());
const fromPrecise = (value: Decimal): Decimal128 => Decimal128.parse(value.valueOf()) as Decimal128;
const isNotANumber = (value: Numeric): boolean => Number.isNaN(toNumber(value));
const isPositive = (value: Numeric): boolean => compareValues(value, 0) > 0;

const ofNumber = (evaluate: (value: Numeric, name: string) => Value): Operator =>
  nullable(1, 1, ([value], name) => evaluate(needNumber(value, name, 28765), name));
const ofNumbers = (codes: readonly [number, number], evaluate: (a: Numeric, b: Numeric) => Value): Operator =>
  nullable(2, 2, ([a, b], name) => evaluate(needNumber(a, name, codes[0]), needNumber(b, name, codes[1])));

type RealFunction = `${'' | 'a'}${'sin' | 'cos' | 'tan'}${'' | 'h'}` | 'exp' | 'sqrt' | 'log' | 'log10';

function decimalFunction(kind: RealFunction, x: Decimal): Decimal {
  if (kind === 'log' || kind === 'log10') return kind === 'log' ? x.ln() : x.log(10);
  if (kind === 'exp' || kind === 'sqrt' || !x.isFinite()) return x[kind]();
  // The series of decimal.js take too long for arguments far from 1.
  if (x.e < -40) return kind.includes('cos') ? new Precise(0)[kind]() : x;
  if (x.e >= 2 && kind === 'tanh') return new Precise(x.s);
  if (x.e >= 2 && (kind === 'sinh' || kind === 'cosh'))
    return x
      .abs()
      .exp()
      .div(kind === 'sinh' ? 2 * x.s : 2);
  if (x.e > 400) throw unsupported(`$${kind} of a decimal above 1E+400`);
  return x[kind]();
}

function real(kind: RealFunction, isInDomain?: (value: Numeric) => boolean, code = 50989): Operator {
  return ofNumber((value, name) => {
    if (isNotANumber(value)) return value;
    if (isInDomain?.(value) === false)
      fail(code, `cannot apply ${name} to ${show(value)}: the value is out of range`);
    return isDecimal(value)
      ? fromPrecise(decimalFunction(kind, precise(value)))
      : double(Math[kind](toNumber(value)));
  });
}

const within =
  (least: number, most: number) =>
  (value: Numeric): boolean =>
    compareValues(value, least) >= 0 && compareValues(value, most) <= 0;
const isBounded = (value: Numeric): boolean => toDecimal(value).special === undefined;

function shiftedDate(date: DateTime, by: Numeric): DateTime {
  let whole = by;
  if (isDecimal(by)) whole = by.quantize(0, 'even');
  else if (typeof by === 'number') whole = Math.sign(by) * Math.round(Math.abs(by));
  const shift = toInt64(whole);
  if (shift === undefined || !fitsInt64(BigInt(date.exact) + shift)) fail('Overflow', 'date overflow');
  return new DateTime(BigInt(date.exact) + shift);
}

function addAll(values: MaybeValue[], name: string): Value {
  let date: DateTime | undefined;
  let sum: Numeric = 0;
  for (const value of values) {
    if (isNullish(value)) return null;
    if (!(value instanceof DateTime)) sum = add(sum, needNumber(value, name, 14));
    else if (date) fail(16612, 'only one date allowed in an $add expression');
    else date = value;
  }
  return date ? shiftedDate(date, sum) : sum;
}

function power(base: Numeric, exponent: Numeric): Value {
  const [x, y] = [toNumber(base), toNumber(exponent)];
  if (!isTruthy(base) && y < 0) fail(28764, '$pow cannot take a base of 0 and a negative exponent');
  if (isDecimal(base) || isDecimal(exponent)) {
    // MongoDB pads the result of `$pow` to all 34 digits.
    const result = compareValues(base, 1) === 0 ? precise(1) : precise(base).pow(precise(exponent));
    return result.isZero() || y === 0
      ? fromPrecise(result)
      : (Decimal128.parse(result.toPrecision(34)) as Decimal128);
  }
  if (isInteger(base) && isInteger(exponent) && (Math.abs(x) <= 1 || (y >= 0 && y < 64))) {
    const times = BigInt(exponent as number);
    // For a base of -1, 0 or 1, only the parity of the exponent matters.
    return integerResult(
      BigInt(base as number) ** (y >= 0 && y < 64 ? times : 2n + (times & 1n)),
      base,
      exponent,
    );
  }
  return double(x === 1 || (x === -1 && Math.abs(y) === Infinity) ? 1 : x ** y);
}

function toPlaces(rounding: Rounding): Operator {
  return listed(1, 2, (values, name) => {
    if (isNullish(values[0])) return null;
    const value = needNumber(values[0], name, 51081);
    if (values.some(isNullish)) return null;
    const exponent = -needInteger(values[1] ?? 0, name, 51083, -20, 100);
    if (isDecimal(value)) return value.quantize(exponent, rounding);
    const result = Decimal128.exact(typeof value === 'bigint' ? value : toNumber(value)).quantize(
      exponent,
      rounding,
    );
    if (!isInteger(value)) return double(toNumber(result));
    return integerResult(toInt64(result) ?? fail(51080, `The result of ${name} does not fit a long`), value);
  });
}

const toWhole = (rounding: 'ceil' | 'floor'): Operator =>
  ofNumber((value) => {
    if (isDecimal(value)) return value.quantize(0, rounding);
    return isInteger(value) ? value : double(Math[rounding](toNumber(value)));
  });
const scaledBy = (factor: Decimal128): Operator =>
  ofNumber((value) => multiply(value, isDecimal(value) ? factor : toNumber(factor)));
const needBits = (value: MaybeValue, name: string): MaybeValue =>
  isInteger(value) ? value : mismatch(14, name, 'an int or a long', value);
const overBits = (kind: string, start: Numeric): Operator =>
  nullable(0, Infinity, (values, name) =>
    values.reduce((bits, value) => bitwise(kind, bits, needBits(value, name)), start),
  );

export const MATH_OPERATORS: Operators = {
  $add: listed(0, Infinity, addAll),
  $subtract: nullable(2, 2, ([a, b], name) => {
    if (!(a instanceof DateTime)) return subtract(needNumber(a, name, 14), needNumber(b, name, 14));
    return b instanceof DateTime
      ? subtract(BigInt(a.exact), BigInt(b.exact))
      : shiftedDate(a, subtract(0, needNumber(b, name, 14)));
  }),
  $multiply: listed(0, Infinity, (values, name) =>
    values.reduce<Numeric | null>(
      (product, value) =>
        product === null || isNullish(value) ? null : multiply(product, needNumber(value, name, 14)),
      1,
    ),
  ),
  $divide: ofNumbers([14, 14], (a, b) =>
    isTruthy(b) ? divide(a, b) : fail('BadValue', "can't $divide by zero"),
  ),
  // MongoDB 7 treats a whole double as an integer when it is the divisor of an integer.
  $mod: ofNumbers([16611, 16611], (a, b) =>
    isTruthy(b)
      ? remainder(a, isInteger(a) && b instanceof WholeDouble ? b.value : b)
      : fail(16610, "can't $mod by zero"),
  ),
  $abs: ofNumber((value) => {
    if (value === -(2n ** 63n)) fail(28680, "can't take $abs of long long min");
    if (isDecimal(value)) return value.isNegative ? value.negated() : value;
    return toNumber(value) <= 0 ? subtract(0, value) : value;
  }),
  $ceil: toWhole('ceil'),
  $floor: toWhole('floor'),
  $round: toPlaces('even'),
  $trunc: toPlaces('trunc'),
  $pow: ofNumbers([28762, 28763], power),
  $exp: real('exp'),
  $sqrt: real('sqrt', within(0, Infinity), 28714),
  $ln: real('log', isPositive, 28766),
  $log10: real('log10', isPositive, 28761),
  $log: ofNumbers([28756, 28757], (value, base) => {
    if (!isPositive(value) && !isNotANumber(value)) fail(28758, "$log's argument must be a positive number");
    if ((!isPositive(base) && !isNotANumber(base)) || compareValues(base, 1) === 0)
      fail(28759, "$log's base must be a positive number not equal to 1");
    if (isDecimal(value) || isDecimal(base))
      return fromPrecise(precise(value).ln()).dividedBy(fromPrecise(precise(base).ln()));
    return double(Math.log(toNumber(value)) / Math.log(toNumber(base)));
  }),
  $sin: real('sin', isBounded),
  $cos: real('cos', isBounded),
  $tan: real('tan', isBounded),
  $asin: real('asin', within(-1, 1)),
  $acos: real('acos', within(-1, 1)),
  $atan: real('atan'),
  $sinh: real('sinh'),
  $cosh: real('cosh'),
  $tanh: real('tanh'),
  $asinh: real('asinh'),
  $acosh: real('acosh', within(1, Infinity)),
  $atanh: real('atanh', within(-1, 1)),
  $atan2: ofNumbers([51044, 51045], (y, x) =>
    isDecimal(y) || isDecimal(x)
      ? fromPrecise(Precise.atan2(precise(y), precise(x)))
      : double(Math.atan2(toNumber(y), toNumber(x))),
  ),
  $degreesToRadians: scaledBy(RADIANS_PER_DEGREE),
  $radiansToDegrees: scaledBy(DEGREES_PER_RADIAN),
  $bitAnd: overBits('and', -1),
  $bitOr: overBits('or', 0),
  $bitXor: overBits('xor', 0),
  $bitNot: nullable(1, 1, ([value], name) => bitwise('xor', needBits(value, name), -1)),
  $rand: (spec, scope, name) => {
    if (!Array.isArray(spec) || spec.length > 0) optionsOf(spec, name, '');
    return () => double(scope.context.random());
  },
};
