const DIGITS = 34;
const EXPONENT_MIN = -6176;
const EXPONENT_MAX = 6111;
const COEFFICIENT_END = 10n ** 34n;

export type Rounding = 'even' | 'trunc' | 'floor' | 'ceil';

const tenTo = (power: number): bigint => 10n ** BigInt(power);

function dropDigits(coefficient: bigint, count: number, rounding: Rounding, isNegative: boolean): bigint {
  const unit = tenTo(Math.min(count, coefficient.toString().length + 1));
  const [kept, rest] = [coefficient / unit, coefficient % unit];
  if (rest === 0n || rounding === 'trunc') return kept;
  if (rounding !== 'even') return (rounding === 'floor') === isNegative ? kept + 1n : kept;
  return rest * 2n > unit || (rest * 2n === unit && kept % 2n === 1n) ? kept + 1n : kept;
}

/** An IEEE 754 decimal128. It keeps trailing zeros (1.50 + 1.50 is 3.00), which decimal.js does not. */
export class Decimal128 {
  readonly type = 'decimal';
  readonly isNegative: boolean;
  readonly coefficient: bigint;
  readonly exponent: number;
  /** NaN or an infinity; undefined for a finite value. */
  readonly special: number | undefined;

  constructor(isNegative: boolean, coefficient: bigint, exponent: number, special?: number) {
    this.isNegative = isNegative;
    this.coefficient = coefficient;
    this.exponent = exponent;
    this.special = special;
  }

  /** Rounds to 34 digits and to the range of exponents. */
  static rounded(isNegative: boolean, coefficient: bigint, exponent: number): Decimal128 {
    const digits = coefficient.toString().length;
    const excess = Math.max(digits - DIGITS, EXPONENT_MIN - exponent);
    if (excess > 0)
      return Decimal128.rounded(
        isNegative,
        dropDigits(coefficient, excess, 'even', false),
        exponent + excess,
      );
    if (exponent <= EXPONENT_MAX || coefficient === 0n)
      return new Decimal128(isNegative, coefficient, Math.min(exponent, EXPONENT_MAX));
    if (digits + exponent - EXPONENT_MAX > DIGITS) return Decimal128.exact(isNegative ? -Infinity : Infinity);
    return new Decimal128(isNegative, coefficient * tenTo(exponent - EXPONENT_MAX), EXPONENT_MAX);
  }

  /** Undefined if the text is not a number. */
  static parse(text: string): Decimal128 | undefined {
    if (/^[+-]?nan$/i.test(text)) return Decimal128.exact(NaN);
    if (/^[+-]?inf(inity)?$/i.test(text)) return Decimal128.exact(text[0] === '-' ? -Infinity : Infinity);
    const [, sign, whole = '', fraction = '', power = '0'] =
      /^([+-]?)(\d{0,7000})(?:\.(\d{0,7000}))?(?:e([+-]?\d{1,16}))?$/i.exec(text) ?? [];
    if (whole + fraction === '') return undefined;
    return Decimal128.rounded(sign === '-', BigInt(whole + fraction), Number(power) - fraction.length);
  }

  /** The value of a number, to 34 digits. */
  static exact(value: number | bigint): Decimal128 {
    if (typeof value === 'bigint') return Decimal128.rounded(value < 0n, value < 0n ? -value : value, 0);
    if (!Number.isFinite(value)) return new Decimal128(value < 0, 0n, 0, value);
    if (value === 0) return new Decimal128(Object.is(value, -0), 0n, 0);
    if (Number.isInteger(value)) return Decimal128.exact(BigInt(value));
    return (Decimal128.parse(value.toPrecision(100)) as Decimal128).reduced();
  }

  /** Reads the binary integer decimal encoding. */
  static fromBits(bits: bigint): Decimal128 {
    const isNegative = bits >> 127n === 1n;
    const combination = Number((bits >> 122n) & 31n);
    if (combination === 31) return new Decimal128(isNegative, 0n, 0, NaN);
    if (combination === 30) return Decimal128.exact(isNegative ? -Infinity : Infinity);
    const isOverlong = combination >= 24;
    const exponent = Number((bits >> (isOverlong ? 111n : 113n)) & 0x3fffn) + EXPONENT_MIN;
    const coefficient = BigInt.asUintN(113, bits);
    return new Decimal128(
      isNegative,
      isOverlong || coefficient >= COEFFICIENT_END ? 0n : coefficient,
      exponent,
    );
  }

  toBits(): bigint {
    const sign = this.isNegative ? 1n << 127n : 0n;
    if (this.special !== undefined) return sign | ((Number.isNaN(this.special) ? 31n : 30n) << 122n);
    return sign | (BigInt(this.exponent - EXPONENT_MIN) << 113n) | this.coefficient;
  }

  toString(): string {
    if (this.special !== undefined) return String(this.special);
    const sign = this.isNegative ? '-' : '';
    const digits = this.coefficient.toString();
    const power = this.exponent + digits.length - 1;
    if (this.exponent === 0) return sign + digits;
    if (this.exponent > 0 || power < -6) {
      const fraction = digits.length > 1 ? `.${digits.slice(1)}` : '';
      return `${sign}${digits[0]}${fraction}E${power < 0 ? '' : '+'}${power}`;
    }
    const padded = digits.padStart(1 - this.exponent, '0');
    return `${sign}${padded.slice(0, this.exponent)}.${padded.slice(this.exponent)}`;
  }

  /** The whole part of a finite value. */
  toBigInt(): bigint {
    return (this.exponent < 0 ? this.quantize(0, 'trunc') : this).#scaled(0);
  }

  /** Drops trailing zeros while the exponent is below `limit`. */
  reduced(limit = Infinity): Decimal128 {
    let { coefficient, exponent } = this as Decimal128;
    for (; coefficient !== 0n && coefficient % 10n === 0n && exponent < limit; exponent++) coefficient /= 10n;
    return new Decimal128(this.isNegative, coefficient, exponent, this.special);
  }

  quantize(exponent: number, rounding: Rounding): Decimal128 {
    if (this.special !== undefined) return this;
    const excess = exponent - this.exponent;
    const coefficient =
      excess > 0
        ? dropDigits(this.coefficient, excess, rounding, this.isNegative)
        : this.coefficient * tenTo(-excess);
    return Decimal128.rounded(this.isNegative, coefficient, exponent);
  }

  negated(): Decimal128 {
    return new Decimal128(!this.isNegative, this.coefficient, this.exponent, this.special && -this.special);
  }

  plus(other: Decimal128): Decimal128 {
    if (this.#isSpecialWith(other)) return Decimal128.exact(this.#class + other.#class);
    const exponent = Math.min(this.exponent, other.exponent);
    const sum = this.#scaled(exponent) + other.#scaled(exponent);
    return Decimal128.rounded(
      sum < 0n || (this.isNegative && other.isNegative),
      sum < 0n ? -sum : sum,
      exponent,
    );
  }

  times(other: Decimal128): Decimal128 {
    if (this.#isSpecialWith(other)) return Decimal128.exact(this.#class * other.#class);
    const product = this.coefficient * other.coefficient;
    return Decimal128.rounded(this.isNegative !== other.isNegative, product, this.exponent + other.exponent);
  }

  dividedBy(other: Decimal128): Decimal128 {
    if (this.#isSpecialWith(other) || other.coefficient === 0n)
      return Decimal128.exact(this.#class / other.#class);
    const isNegative = this.isNegative !== other.isNegative;
    const preferred = this.exponent - other.exponent;
    if (this.coefficient === 0n) return Decimal128.rounded(isNegative, 0n, preferred);
    const shift = 2 * DIGITS + 2;
    const dividend = this.coefficient * tenTo(shift);
    const stickyDigit = dividend % other.coefficient === 0n ? 0n : 1n;
    const digits = (dividend / other.coefficient) * 10n + stickyDigit;
    const quotient = new Decimal128(isNegative, digits, preferred - shift - 1).reduced(preferred);
    return Decimal128.rounded(isNegative, quotient.coefficient, quotient.exponent);
  }

  remainder(other: Decimal128): Decimal128 {
    if (Number.isNaN(this.#class % other.#class)) return Decimal128.exact(NaN);
    if (other.special !== undefined) return this;
    const exponent = Math.min(this.exponent, other.exponent);
    const rest = this.#scaled(exponent) % other.#scaled(exponent);
    return Decimal128.rounded(this.isNegative, rest < 0n ? -rest : rest, exponent);
  }

  compare(other: Decimal128): number {
    if (this.#isSpecialWith(other)) return compareNumbers(this.#class, other.#class);
    const exponent = Math.min(this.exponent, other.exponent);
    return compareNumbers(this.#scaled(exponent), other.#scaled(exponent));
  }

  /** A double (±1, ±0, NaN or ±Infinity) that stands in for this value when an operand is special or zero. */
  get #class(): number {
    return this.special ?? (this.isNegative ? -1 : 1) * (this.coefficient === 0n ? 0 : 1);
  }

  #isSpecialWith(other: Decimal128): boolean {
    return this.special !== undefined || other.special !== undefined;
  }

  #scaled(exponent: number): bigint {
    return (this.isNegative ? -this.coefficient : this.coefficient) * tenTo(this.exponent - exponent);
  }
}

/** Compares exactly. NaN equals NaN and is below every other number. */
export function compareNumbers(a: number | bigint, b: number | bigint): number {
  if (a < b) return -1;
  return a > b ? 1 : Number(Number.isNaN(b)) - Number(Number.isNaN(a));
}
