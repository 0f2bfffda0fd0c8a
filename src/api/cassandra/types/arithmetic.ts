/** Conversions between numeric types, and the operators on numbers, text and times. */
import type { Json } from '../../../base/index.ts';
import { jsonInteger } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import { type CqlType, isNumeric, TYPES } from './cql-type.ts';
import { DIGITS_MAX, joinDecimal, jsonFloat, type Numeric, splitDecimal } from './numbers.ts';
import { DAY_MS } from './temporal.ts';
import { formatValue, parseValue } from './values.ts';

type Decimal = ReturnType<typeof splitDecimal>;
type Operator = '+' | '-' | '*' | '/' | '%';

/** A decimal quotient has at least this many digits after the point, and as many significant ones. */
const QUOTIENT_DIGITS = 32;
const QUOTIENT_SCALE_MAX = 1000;

export const isFloating = ({ kind }: CqlType): boolean => kind === 'float' || kind === 'double';
export const isText = ({ kind }: CqlType): boolean => kind === 'text' || kind === 'ascii';
export const isInstant = ({ kind }: CqlType): boolean => kind === 'timestamp' || kind === 'date';

export function floatOf({ kind }: CqlType, value: number): Json {
  return jsonFloat(kind === 'float' ? Math.fround(value) : value);
}

/** Wraps around on overflow. */
export function integerOf({ scalar }: CqlType, value: bigint): Json {
  return jsonInteger(scalar?.size === undefined ? value : BigInt.asIntN(8 * scalar.size, value));
}

/** Multiplies by a power of ten, rounding towards zero. */
export function shiftDigits(value: bigint, digits: number): bigint {
  if (Math.abs(digits) > DIGITS_MAX) refuse(`Decimal arithmetic is limited to ${DIGITS_MAX} digits`);
  return digits < 0 ? value / 10n ** BigInt(-digits) : value * 10n ** BigInt(digits);
}

/** As in Java: NaN is 0, and the value saturates at the range of int or long. */
function truncateFloat(value: number, to: CqlType): bigint {
  const limit = (to.scalar?.size ?? 8) === 8 ? 2n ** 63n : 2n ** 31n;
  if (value >= limit) return limit - 1n;
  return value < -limit ? -limit : BigInt(Math.trunc(value) || 0);
}

export function castNumber(from: CqlType, to: CqlType, value: Json): Json {
  if (from === to) return value;
  if (isFloating(to)) return floatOf(to, Number(value));
  if (to.kind === 'decimal') {
    if (isFloating(from) && !Number.isFinite(Number(value)))
      refuse(`${value === 'NaN' ? 'A NaN' : 'An infinite number'} cannot be converted into a decimal`);
    return parseValue(to, formatValue(from, value));
  }
  if (isFloating(from)) return integerOf(to, truncateFloat(Number(value), to));
  const { unscaled, scale } = splitDecimal(value as Numeric);
  return integerOf(to, shiftDigits(unscaled, -scale));
}

/** The narrowest type that is as wide as both, and has fractions if either has. */
function widerOf(a: CqlType, b: CqlType): CqlType {
  const size = Math.max(...[a, b].map(({ scalar }) => scalar?.size ?? Number.POSITIVE_INFINITY));
  const { tinyint, smallint, int, bigint, varint, float, double, decimal } = TYPES;
  const hasFractions = [a, b].some((type) => isFloating(type) || type === decimal);
  const fixed = hasFractions ? [float, double] : [tinyint, smallint, int, bigint];
  return fixed.find(({ scalar }) => scalar?.size === size) ?? (hasFractions ? decimal : varint);
}

function calculate<T extends number | bigint>(operator: Operator, left: T, right: T): T {
  // The operators mean the same for two bigints, which the type checker cannot express.
  const [a, b] = [left as number, right as number];
  if (operator === '+') return (a + b) as T;
  if (operator === '-') return (a - b) as T;
  if (operator === '*') return (a * b) as T;
  return (operator === '/' ? a / b : a % b) as T;
}

const magnitude = (value: bigint) => (value < 0n ? -value : value);
const digitCount = (value: bigint) => String(magnitude(value)).length;

function bounded(value: bigint): bigint {
  return digitCount(value) > DIGITS_MAX ? refuse(`Arithmetic is limited to ${DIGITS_MAX} digits`) : value;
}

/** Rounds halves away from zero. */
function divideHalfUp(dividend: bigint, divisor: bigint): bigint {
  const quotient = (2n * magnitude(dividend) + magnitude(divisor)) / (2n * magnitude(divisor));
  return dividend < 0n === divisor < 0n ? quotient : -quotient;
}

export function roundDecimal(value: Numeric): string {
  const { unscaled, scale } = splitDecimal(value);
  return String(
    scale > 0 ? divideHalfUp(unscaled, shiftDigits(1n, scale)) : bounded(shiftDigits(unscaled, -scale)),
  );
}

function divideDecimals(a: Decimal, b: Decimal): Decimal {
  const firstDigit = digitCount(a.unscaled) - a.scale - (digitCount(b.unscaled) - b.scale);
  let scale = Math.min(
    QUOTIENT_SCALE_MAX,
    Math.max(QUOTIENT_DIGITS - Math.min(0, firstDigit), a.scale, b.scale),
  );
  const shift = scale - a.scale + b.scale;
  let unscaled = divideHalfUp(
    shiftDigits(a.unscaled, Math.max(0, shift)),
    shiftDigits(b.unscaled, Math.max(0, -shift)),
  );
  if (unscaled === 0n) return { unscaled, scale: 0 };
  for (; unscaled % 10n === 0n; scale--) unscaled /= 10n;
  return { unscaled, scale };
}

function calculateDecimals(operator: Operator, a: Decimal, b: Decimal): Decimal {
  if (operator === '/') return divideDecimals(a, b);
  if (operator === '*') return { unscaled: a.unscaled * b.unscaled, scale: a.scale + b.scale };
  const scale = Math.max(a.scale, b.scale);
  const aligned = (value: Decimal) => shiftDigits(value.unscaled, scale - value.scale);
  return { unscaled: calculate(operator, aligned(a), aligned(b)), scale };
}

function calculateNumbers(operator: Operator, type: CqlType, left: Json, right: Json): Json {
  if (isFloating(type)) return floatOf(type, calculate(operator, Number(left), Number(right)));
  const [a, b] = [splitDecimal(left as Numeric), splitDecimal(right as Numeric)];
  if (b.unscaled === 0n && (operator === '/' || operator === '%'))
    refuse(type.scalar?.size ? '/ by zero' : 'BigInteger divide by zero');
  if (type.kind !== 'decimal') return integerOf(type, bounded(calculate(operator, a.unscaled, b.unscaled)));
  const { unscaled, scale } = calculateDecimals(operator, a, b);
  return scale === (scale | 0)
    ? joinDecimal(bounded(unscaled), scale)
    : refuse('The exponent is out of range');
}

export function negate(type: CqlType, value: Json): Json {
  if (isFloating(type)) return floatOf(type, -Number(value));
  const { unscaled, scale } = splitDecimal(value as Numeric);
  return type.kind === 'decimal' ? joinDecimal(-unscaled, scale) : integerOf(type, -unscaled);
}

/** Adds months in UTC. If the resulting month is too short for the day, the result is its last day. */
export function addMonths(ms: number, months: number): number {
  if (months === 0) return ms;
  const date = new Date(ms);
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() + months);
  if (date.getUTCDate() !== day) date.setUTCDate(0);
  return Number.isNaN(date.getTime()) ? refuse('The time is out of range') : date.getTime();
}

/** Splits a duration into months and milliseconds. Refuses one that is more precise than the type. */
export function spanOf(duration: Json, { kind }: CqlType): { months: number; ms: number } {
  const [months = 0n, days = 0n, nanoseconds = 0n] = (duration as Numeric[]).map(BigInt);
  if (kind === 'date' ? nanoseconds !== 0n : nanoseconds % 1_000_000n !== 0n)
    refuse(
      `The duration must have a ${kind === 'date' ? 'day' : 'millisecond'} precision. ` +
        `Was: ${formatValue(TYPES.duration, duration)}`,
    );
  return { months: Number(months), ms: Number(days) * DAY_MS + Number(nanoseconds / 1_000_000n) };
}

function moveInstant(type: CqlType, instant: Json, duration: Json, sign: number): Json {
  const { months, ms } = spanOf(duration, type);
  if (type.kind !== 'date') {
    const start = months === 0 ? (instant as Numeric) : addMonths(Number(instant), sign * months);
    return integerOf(type, BigInt(start) + BigInt(sign * ms));
  }
  const days = Math.round((addMonths(Number(instant) * DAY_MS, sign * months) + sign * ms) / DAY_MS);
  return days === (days | 0) ? days : refuse('The date is out of range');
}

/** Undefined if the operator does not apply to these types. The operands are never null. */
export function operationOf(
  operator: Operator,
  left: CqlType,
  right: CqlType,
): { returns: CqlType; apply(a: Json, b: Json): Json } | undefined {
  if (isNumeric(left) && isNumeric(right)) {
    const returns = widerOf(left, right);
    return {
      returns,
      apply: (a, b) =>
        calculateNumbers(operator, returns, castNumber(left, returns, a), castNumber(right, returns, b)),
    };
  }
  if (operator === '+' && isText(left) && isText(right))
    return { returns: left === right ? left : TYPES.text, apply: (a, b) => `${a}${b}` };
  if ((operator === '+' || operator === '-') && isInstant(left) && right.kind === 'duration')
    return { returns: left, apply: (a, b) => moveInstant(left, a, b, operator === '+' ? 1 : -1) };
  return undefined;
}
