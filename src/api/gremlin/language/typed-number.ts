/**
 * The number types of TinkerPop. Statically typed clients cast a result to the type that they expect.
 *
 * A plain number has its *natural* type: the narrowest of Int32, Int64 and BigInteger that holds it, or else
 * Double. Only a number of another type, such as `5L` or `2.0`, is wrapped in a `TypedNumber`.
 */
import { integerOfNumber, isSharedDouble, numberOfInteger } from '../../../base/index.ts';
import { fail } from '../errors.ts';

/** Narrowest first. */
export const INTEGER_TYPES = ['Byte', 'Short', 'Int32', 'Int64', 'BigInteger'] as const;
/** The `java.time` types, held as milliseconds: since the epoch in UTC, since midnight, or as a duration. */
const TIME_TYPES = ['Instant', 'LocalDate', 'LocalDateTime', 'LocalTime', 'Duration'] as const;

export type TimeType = (typeof TIME_TYPES)[number];
export type NumberType = (typeof INTEGER_TYPES)[number] | 'Float' | 'Double' | 'BigDecimal' | TimeType;
export type PlainNumber = number | bigint;
export type AnyNumber = PlainNumber | TypedNumber;

/** The number `unscaled / 10 ** scale`. */
export interface Decimal {
  readonly unscaled: bigint;
  readonly scale: number;
}

const DECIMAL_TEXT = /^([+-]?\d{0,400})(?:\.(\d{0,400}))?(?:e([+-]?\d{1,3}))?$/i;
const DIGITS_MAX = 400;
const DECIMAL_END = 10n ** BigInt(DIGITS_MAX);
const SMALL_INTEGER_BITS: Partial<Record<NumberType, number>> = { Byte: 8, Short: 16 };
export const NANOS_PER_MS = 1_000_000n;

export class TypedNumber {
  readonly type: NumberType;
  /** The nearest plain number. Items, indexes and untyped JSON have only this. */
  readonly value: PlainNumber;
  /** The exact value of a BigInteger or BigDecimal; for a time, its nanoseconds. */
  readonly exact: Decimal | undefined;
  /** Whether a BigInteger or BigDecimal has digits that `value` lacks. */
  readonly isRounded: boolean;

  constructor(type: NumberType, value: PlainNumber, exact?: Decimal) {
    this.type = type;
    this.value = value;
    this.exact = exact;
    this.isRounded =
      exact !== undefined && !isTimeType(type) && compareDecimals(exact, decimalOf(value)) !== 0;
  }
}

export function isTimeType(type: string): type is TimeType {
  return TIME_TYPES.includes(type as TimeType);
}

export function plainNumber(number: AnyNumber): PlainNumber {
  return number instanceof TypedNumber ? number.value : number;
}

export function numberType(number: AnyNumber): NumberType {
  if (number instanceof TypedNumber) return number.type;
  if (typeof number === 'number' && Number.isSafeInteger(number))
    return (number | 0) === number ? 'Int32' : 'Int64';
  const integer = isSharedDouble(Number(number)) ? integerOfNumber(number) : undefined;
  if (integer === undefined) return 'Double';
  return BigInt.asIntN(64, integer) === integer ? 'Int64' : 'BigInteger';
}

/** Gives a plain number a type. An integer type widens until it holds the number. */
export function typed(type: NumberType, value: PlainNumber): AnyNumber {
  if (type === 'Double' || type === 'Float')
    return numberType(Number(value)) === type ? Number(value) : new TypedNumber(type, Number(value));
  const natural = numberType(value);
  if (natural === type || !Number.isFinite(Number(value))) return value;
  if (type === 'BigDecimal' || type === 'BigInteger') return bigNumber(type, decimalOf(value));
  if (natural !== 'Int32' || type === 'Int32') return value;
  const bits = SMALL_INTEGER_BITS[type];
  if (bits === undefined || BigInt.asIntN(bits, BigInt(value)) === BigInt(value))
    return new TypedNumber(type, value);
  return type === 'Byte' ? typed('Short', value) : value;
}

/** A BigInteger with a fraction becomes a BigDecimal. Refuses a number beyond the range of doubles. */
export function bigNumber(type: 'BigInteger' | 'BigDecimal', exact: Decimal): AnyNumber {
  const { unscaled, scale } = exact;
  const isShort = Math.abs(scale) <= DIGITS_MAX && unscaled < DECIMAL_END && -unscaled < DECIMAL_END;
  const double = isShort ? Number(`${unscaled}e${-scale}`) : Infinity;
  if (!Number.isFinite(double))
    fail('runtime', `A ${type} may have ${DIGITS_MAX} digits, and must lie in the range of a double.`);
  const whole = { unscaled: atScale(exact, 0), scale: 0 };
  if (compareDecimals(whole, exact) !== 0) return new TypedNumber('BigDecimal', double, exact);
  const value = numberOfInteger(whole.unscaled);
  const number = new TypedNumber(type, value, type === 'BigInteger' ? whole : exact);
  return numberType(value) === type && !number.isRounded ? value : number;
}

/** Creates a time. It keeps its nanoseconds, but is compared and indexed by whole milliseconds. */
export function timeOfNanos(type: TimeType, nanos: bigint): TypedNumber {
  const rest = ((nanos % NANOS_PER_MS) + NANOS_PER_MS) % NANOS_PER_MS;
  return new TypedNumber(type, Number((nanos - rest) / NANOS_PER_MS), { unscaled: nanos, scale: 0 });
}

export function parseDecimal(text: string): Decimal | undefined {
  const [, whole = '', fraction = '', exponent = '0'] = DECIMAL_TEXT.exec(text) ?? [];
  if (!/\d/.test(whole + fraction)) return undefined;
  return { unscaled: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
}

/** A finite number as a decimal. A double gives the digits that JavaScript prints for it. */
export function decimalOf(number: AnyNumber): Decimal {
  if (number instanceof TypedNumber && number.exact && !isTimeType(number.type)) return number.exact;
  const text = String(plainNumber(number));
  return parseDecimal(text) ?? fail('runtime', `${text} is not a decimal number.`);
}

/** Keeps trailing zeros, because Java's `BigDecimal.equals` tells 1.50 from 1.5. */
export function decimalText({ unscaled, scale }: Decimal): string {
  if (scale <= 0) return scale === 0 ? String(unscaled) : `${unscaled}e${-scale}`;
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0');
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** The unscaled value at another scale. A smaller scale cuts digits off. */
export function atScale({ unscaled, scale }: Decimal, wanted: number): bigint {
  const factor = 10n ** BigInt(Math.abs(wanted - scale));
  return wanted >= scale ? unscaled * factor : unscaled / factor;
}

export function compareDecimals(a: Decimal, b: Decimal): number {
  const scale = Math.max(a.scale, b.scale);
  return Math.sign(Number(atScale(a, scale) - atScale(b, scale)));
}

/** A key that is the same for two numbers if and only if they are equal, whatever their types. */
export function numberKey(number: TypedNumber): string {
  if (!number.isRounded) return String(number.value);
  let { unscaled, scale } = decimalOf(number);
  for (; unscaled % 10n === 0n; scale--) unscaled /= 10n;
  return `#${unscaled}e${-scale}`;
}
