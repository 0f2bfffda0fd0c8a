/**
 * Sums of doubles that do not depend on the order of their terms. Increments of one counter arrive in a
 * different order in each region, and all must show the same number. Doubles are whole multiples of 2^-1074,
 * so big integers hold any sum of them exactly.
 */
import { doubleOf, fromInteger, integerOf, type Json } from '../base/index.ts';

/**
 * The exact sum of finite terms, as the shortest list of doubles in which each is the nearest to the
 * remaining difference. The first is therefore the rounded sum. Equal sums give equal lists.
 */
export function exactSum(terms: readonly number[]): number[] {
  let plain = 0;
  let isPlain = true;
  for (const term of terms) {
    plain += term;
    isPlain &&= Number.isSafeInteger(term) && Number.isSafeInteger(plain);
  }
  // The fast path for safe integers, which nearly all counters are. Adding 0 turns -0 into 0.
  if (isPlain) return [plain + 0];
  let rest = 0n;
  for (const term of terms) rest += unitsOf(term);
  const parts: number[] = [];
  do {
    const part = nearest(rest);
    parts.push(part);
    rest -= unitsOf(part);
  } while (rest !== 0n);
  return parts;
}

/** A JSON number as exact terms: two for an integer that no double holds. [0] for any other type. */
export function termsOf(value: Json | undefined): number[] {
  const double = doubleOf(value) ?? 0;
  const integer = Number.isSafeInteger(double) ? undefined : integerOf(value);
  const rest = integer === undefined ? 0 : Number(integer - BigInt(double));
  return rest === 0 ? [double] : [double, rest];
}

/** The number that an item shows for a result of `exactSum`. */
export function shownSum(terms: readonly number[]): Json {
  if (!terms.every(Number.isInteger)) return terms[0] ?? 0;
  const sum = fromInteger(terms.reduce((total, term) => total + BigInt(term), 0n));
  return typeof sum === 'number' ? (terms[0] ?? 0) : sum;
}

const scratch = new DataView(new ArrayBuffer(8));

/** A double as a multiple of 2^-1074. */
function unitsOf(value: number): bigint {
  scratch.setFloat64(0, value);
  const bits = scratch.getBigUint64(0);
  const fraction = bits & 0xf_ffff_ffff_ffffn;
  const exponent = (bits >> 52n) & 0x7ffn;
  const units = exponent === 0n ? fraction : (fraction | 0x10_0000_0000_0000n) << (exponent - 1n);
  return bits >> 63n === 1n ? -units : units;
}

/** The double nearest to this many units, with ties to even. Overflow gives the largest finite double. */
function nearest(units: bigint): number {
  const isNegative = units < 0n;
  let rest = isNegative ? -units : units;
  const shift = BigInt(Math.max(0, rest.toString(2).length - 53));
  const low = rest & ((1n << shift) - 1n);
  rest >>= shift;
  const half = shift === 0n ? 1n : 1n << (shift - 1n);
  if (shift > 0n && (low > half || (low === half && (rest & 1n) === 1n))) rest += 1n;
  // Below 2^54 the conversion is exact; the scaling is by powers of two, in steps that stay in range.
  let value = Number(rest);
  let exponent = Number(shift) - 1074;
  if (exponent >= -1022) value *= 2 ** Math.min(exponent, 1023);
  else {
    value *= 2 ** -1022;
    exponent += 1022;
    value *= 2 ** exponent;
  }
  if (!Number.isFinite(value)) value = Number.MAX_VALUE;
  return (isNegative ? -value : value) + 0;
}
