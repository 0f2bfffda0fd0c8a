/** Arithmetic with MongoDB's result types: int32 overflows to int64, and int64 to double. */
import {
  Decimal128,
  double,
  fitsInt64,
  isInt32,
  isNumeric,
  type MaybeValue,
  type Numeric,
  toNumber,
} from '../bson/index.ts';

export const isInteger = (value: MaybeValue): boolean => typeof value === 'bigint' || isInt32(value);
export const isDecimal = (value: MaybeValue): value is Decimal128 => value instanceof Decimal128;

/** A double becomes a decimal of 15 digits, as in MongoDB. */
export function toDecimal(value: Numeric): Decimal128 {
  if (isDecimal(value)) return value;
  if (isInteger(value)) return Decimal128.exact(value as number | bigint);
  const number = toNumber(value);
  return number === 0 ? Decimal128.exact(number) : (Decimal128.parse(number.toPrecision(15)) as Decimal128);
}

/** The whole part of a number; undefined unless it fits an int64. */
export function toInt64(value: Numeric): bigint | undefined {
  if (typeof value === 'bigint') return value;
  if (!Number.isFinite(toNumber(value))) return undefined;
  const whole = isDecimal(value) ? value.toBigInt() : BigInt(Math.trunc(toNumber(value)));
  return fitsInt64(whole) ? whole : undefined;
}

/** The narrowest type for an integer result; at least int64 if an operand was one. */
export function integerResult(value: bigint, ...operands: MaybeValue[]): Numeric {
  if (!fitsInt64(value)) return Number(value);
  return isInt32(Number(value)) && operands.every(isInt32) ? Number(value) : value;
}

function operation(
  onDoubles: (a: number, b: number) => number,
  onIntegers: (a: bigint, b: bigint) => bigint,
  onDecimals: (a: Decimal128, b: Decimal128) => Decimal128,
): (a: Numeric, b: Numeric) => Numeric {
  return (a, b) => {
    if (isDecimal(a) || isDecimal(b)) return onDecimals(toDecimal(a), toDecimal(b));
    const result = onDoubles(toNumber(a), toNumber(b));
    if (!isInteger(a) || !isInteger(b)) return double(result);
    if (typeof a === 'number' && typeof b === 'number' && isInt32(result)) return result;
    const exact = onIntegers(BigInt(a as number), BigInt(b as number));
    return fitsInt64(exact) ? integerResult(exact, a, b) : result;
  };
}

export const add = operation(
  (a, b) => a + b,
  (a, b) => a + b,
  (a, b) => a.plus(b),
);
export const subtract = operation(
  (a, b) => a - b,
  (a, b) => a - b,
  (a, b) => a.plus(b.negated()),
);
export const multiply = operation(
  (a, b) => a * b,
  (a, b) => a * b,
  (a, b) => a.times(b),
);
export const remainder = operation(
  (a, b) => a % b,
  (a, b) => a % b,
  (a, b) => a.remainder(b),
);

/** A double, or a decimal if an operand is one. */
export function divide(a: Numeric, b: Numeric): Numeric {
  return isDecimal(a) || isDecimal(b)
    ? toDecimal(a).dividedBy(toDecimal(b))
    : double(toNumber(a) / toNumber(b));
}

/** Combines two integers bit by bit. */
export function bitwise(kind: string, left: MaybeValue, right: MaybeValue): Numeric {
  const [a, b] = [BigInt(left as number), BigInt(right as number)];
  if (kind === 'and') return integerResult(a & b, left, right);
  return integerResult(kind === 'or' ? a | b : a ^ b, left, right);
}

/** A running sum: exact for integers, compensated for doubles. Values that are not numbers are skipped. */
export class Sum {
  count = 0;
  #sum = 0;
  #compensation = 0;
  #hasDouble = false;
  #longs: bigint | undefined;
  #decimals: Decimal128 | undefined;

  add(value: MaybeValue): void {
    if (!isNumeric(value)) return;
    this.count++;
    if (typeof value === 'bigint') this.#longs = (this.#longs ?? 0n) + value;
    else if (isDecimal(value)) this.#decimals = this.#decimals?.plus(value) ?? value;
    else {
      this.#addNumber(toNumber(value));
      this.#hasDouble ||= !isInt32(value);
    }
  }

  #addNumber(number: number): void {
    const sum = this.#sum + number;
    this.#compensation +=
      Math.abs(this.#sum) >= Math.abs(number) ? this.#sum - sum + number : number - sum + this.#sum;
    this.#sum = sum;
  }

  /** A new sum of the values of both. */
  plus(other: Sum): Sum {
    const both = new Sum();
    for (const part of [this, other]) {
      both.add(part.#longs);
      both.add(part.#decimals);
      both.#addNumber(part.#sum);
      both.#compensation += part.#compensation;
      both.#hasDouble ||= part.#hasDouble;
    }
    both.count = this.count + other.count;
    return both;
  }

  mean(): Numeric | null {
    return this.count === 0 ? null : divide(this.result(), this.count);
  }

  result(): Numeric {
    if (
      this.#longs === undefined &&
      !this.#decimals &&
      !this.#hasDouble &&
      isInt32(this.#sum + this.#compensation)
    )
      return this.#sum + this.#compensation;
    const longs = this.#longs ?? 0n;
    const compensation = Number.isFinite(this.#sum) ? this.#compensation : 0;
    if (this.#decimals)
      return [this.#sum, compensation, longs]
        .map(Decimal128.exact)
        .reduce((a, b) => a.plus(b))
        .plus(this.#decimals);
    if (!this.#hasDouble)
      return integerResult(BigInt(this.#sum) + BigInt(compensation) + longs, this.#longs ?? 0);
    const lost = Number(longs - BigInt(Number(longs)));
    return double(this.#sum + compensation + lost + Number(longs));
  }
}
