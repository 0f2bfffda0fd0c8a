/** The `granularity` of `$bucketAuto`, which rounds the boundaries of buckets to preferred numbers. */
import {
  Decimal128,
  double,
  fail,
  isNumeric,
  type MaybeValue,
  toNumber,
  typeName,
  type Value,
} from '../bson/index.ts';
import { entryOf, needString, toDecimal } from '../expression/index.ts';

/** The next preferred number above or below a value. Zero stays zero. */
export type Rounder = (value: MaybeValue, direction: 'up' | 'down') => Value;

const everyNth = (series: number[], step: number): number[] => series.filter((_, at) => at % step === 0);
const R20 = [
  100, 112, 125, 140, 160, 180, 200, 224, 250, 280, 315, 355, 400, 450, 500, 560, 630, 710, 800, 900,
];
const E24 = [10, 11, 12, 13, 15, 16, 18, 20, 22, 24, 27, 30, 33, 36, 39, 43, 47, 51, 56, 62, 68, 75, 82, 91];
/** The standard has 920 where its formula gives 919. */
const E192 = Array.from({ length: 192 }, (_, at) => Math.round(100 * 10 ** (at / 192))).map((one) =>
  one === 919 ? 920 : one,
);

/** One decade of each series. As in MongoDB, R40 lacks 335, and R80 has only the numbers that R40 lacks. */
const SERIES: Readonly<Record<string, readonly number[]>> = {
  R5: [10, 16, 25, 40, 63],
  R10: everyNth(R20, 2),
  R20,
  R40: [
    ...R20,
    ...[106, 118, 132, 150, 170, 190, 212, 236, 265, 300, 375, 425, 475, 530, 600, 670, 750, 850, 950],
  ].sort((a, b) => a - b),
  R80: [
    ...[103, 109, 115, 122, 128, 136, 145, 155, 165, 175, 185, 195, 206, 218, 230, 243, 258, 272, 290, 307],
    ...[325, 345, 365, 387, 412, 437, 462, 487, 515, 545, 575, 615, 650, 690, 730, 775, 825, 875, 925, 975],
  ],
  '1-2-5': [10, 20, 50],
  E6: everyNth(E24, 4),
  E12: everyNth(E24, 2),
  E24,
  E48: everyNth(E192, 4),
  E96: everyNth(E192, 2),
  E192,
};

/** Refuses a value that has no place among preferred numbers. */
export function checkRoundable(value: MaybeValue): number {
  const rule = "$bucketAuto can specify a 'granularity' with";
  if (!isNumeric(value)) fail(40258, `${rule} numeric boundaries only, but found a ${typeName(value)}`);
  const number = toNumber(value);
  if (Number.isNaN(number)) fail(40259, `${rule} numeric boundaries only, but found a NaN`);
  return number < 0 ? fail(40260, `${rule} non-negative numbers only, but found a negative number`) : number;
}

export function compileGranularity(spec: Value): Rounder {
  const name = needString(spec, "'granularity' of $bucketAuto", 40261);
  const [series, base] = name === 'POWERSOF2' ? [[1], 2] : [entryOf(SERIES, name), 10];
  if (series === undefined) fail(40257, `Unknown rounding granularity '${name}'`);
  return (value, direction) => {
    const number = checkRoundable(value);
    if (number === 0 || number === Infinity) return value as Value;
    const power = Math.floor((Math.log(number) - Math.log(series[0] as number)) / Math.log(base));
    // The logarithm may be off by one.
    const near = [-2, -1, 0, 1, 2].flatMap((shift) => {
      const scale = base === 10 ? Number(`1e${power + shift}`) : base ** (power + shift);
      return series.map((one) => one * scale);
    });
    const found =
      direction === 'up' ? near.find((one) => one > number) : near.findLast((one) => one < number);
    const rounded = found ?? (direction === 'up' ? Infinity : 0);
    if (value instanceof Decimal128) return toDecimal(double(rounded));
    if (base === 10 || !Number.isSafeInteger(rounded)) return double(rounded);
    return rounded < 2 ** 31 ? rounded : BigInt(rounded);
  };
}
