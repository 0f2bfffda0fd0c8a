/** The numeric types. Values that a JSON number cannot hold exactly are strings. */
import { jsonInteger } from '../../../resource/index.ts';
import { Writer } from './bytes.ts';
import { hexOf, invertKey, type Scalar } from './scalar.ts';

export type Numeric = number | string;

/** Bounds the cost of converting a varint or decimal. */
export const DIGITS_MAX = 10_000;
const HIGH_WORD = 2 ** 32;

function parseInteger(text: string): bigint | undefined {
  return text.length <= DIGITS_MAX && /^[-+]?\d+$/.test(text) ? BigInt(text) : undefined;
}

/** A two's complement integer of `size` bytes. */
export function fixedInteger(id: number, size: number): Scalar<Numeric> {
  const bias = 1n << BigInt(8 * size - 1);
  return {
    id,
    size,
    forms: ['integer'],
    parse(text) {
      const value = parseInteger(text);
      return value !== undefined && value >= -bias && value < bias ? jsonInteger(value) : undefined;
    },
    read: (bytes) => (size === 8 ? jsonInteger(bytes.readBigInt64BE()) : bytes.readIntBE(0, size)),
    write(out, value) {
      if (typeof value === 'string') out.text(hexOf(BigInt.asUintN(64, BigInt(value)), 16), 'hex');
      else if (size === 8) out.int(Math.floor(value / HIGH_WORD)).int(value);
      else out.int(value, size);
    },
    sortKey: (value) => hexOf(BigInt(value) + bias, 2 * size),
  };
}

export function jsonFloat(value: number): Numeric {
  if (Object.is(value, -0)) return '-0.0';
  return Number.isFinite(value) ? value : String(value);
}

/** An IEEE 754 number of `size` bytes. */
export function floatingPoint(id: number, size: 4 | 8): Scalar<Numeric> {
  return {
    id,
    size,
    forms: ['integer', 'float'],
    parse(text) {
      if (!/^[-+]?(NaN|Infinity|\d+(\.\d*)?([eE][-+]?\d+)?)$/.test(text)) return undefined;
      return jsonFloat(size === 4 ? Math.fround(Number(text)) : Number(text));
    },
    read: (bytes) => jsonFloat(size === 4 ? bytes.readFloatBE() : bytes.readDoubleBE()),
    write: (out, value) => out.float(Number(value), size),
    sortKey(value) {
      if (value === 'NaN') return '2';
      const bits = new Writer().float(Number(value), size).finish().toString('hex');
      return bits >= '8' ? `0${invertKey(bits)}` : `1${bits}`;
    },
    format(value) {
      if (typeof value === 'string') return value;
      return formatFloat(size === 4 ? shortestFloat(value) : value);
    },
  };
}

/** As in Java: always a fraction, and an exponent outside the range from 0.001 to ten million. */
function formatFloat(value: number): string {
  const isPlain = value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7);
  const text = isPlain ? String(value) : value.toExponential().replace(/e\+?/, 'E');
  return text.includes('.') ? text : text.replace(/\d+/, '$&.0');
}

function shortestFloat(value: number): number {
  for (let digits = 1; digits <= 9; digits++) {
    const rounded = Number(value.toPrecision(digits));
    if (Math.fround(rounded) === value) return rounded;
  }
  return value;
}

function readVarint(bytes: Buffer): bigint | undefined {
  if (bytes.length === 0 || bytes.length > DIGITS_MAX / 2) return undefined;
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`));
}

function writeVarint(out: Writer, value: bigint): void {
  const size = ((value < 0n ? ~value : value).toString(2).length >> 3) + 1;
  out.text(hexOf(BigInt.asUintN(8 * size, value), 2 * size), 'hex');
}

/** A decimal is `unscaled` times ten to the power of minus `scale`. */
export function splitDecimal(value: Numeric): { unscaled: bigint; scale: number } {
  const [mantissa = '', exponent = '0'] = String(value).split(/e/i);
  const [whole, fraction = ''] = mantissa.split('.');
  return { unscaled: BigInt(whole + fraction), scale: fraction.length - Number(exponent) };
}

/** Keeps the scale: 1.50 differs from 1.5. */
export function joinDecimal(unscaled: bigint, scale: number): string {
  if (scale === 0) return String(unscaled);
  if (scale < 0 || scale > 100) return `${unscaled}E${-scale}`;
  const digits = String(unscaled)
    .replace('-', '')
    .padStart(scale + 1, '0');
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** As in Java: an exponent if the scale is negative or the value is below a millionth. */
function formatDecimal(value: Numeric): string {
  const { unscaled, scale } = splitDecimal(value);
  const fractionDigits = String(unscaled).replace('-', '').length - 1;
  const exponent = fractionDigits - scale;
  if (scale >= 0 && exponent >= -6) return String(value);
  return `${String(unscaled).replace(/\d(?=\d)/, '$&.')}E${exponent > 0 ? '+' : ''}${exponent}`;
}

/** A sort key: the sign, the exponent, then the significant digits, each plus one so that 0 can end them. */
function decimalKey(value: Numeric): string {
  const { unscaled, scale } = splitDecimal(value);
  if (unscaled === 0n) return '1';
  const digits = [...String(unscaled).replace('-', '')];
  const significant = digits.slice(0, digits.findLastIndex((digit) => digit !== '0') + 1);
  const mantissa = significant.map((digit) => hexOf(Number(digit) + 1, 1)).join('');
  const key = `${hexOf(HIGH_WORD + digits.length - scale, 9)}${mantissa}0`;
  return unscaled < 0n ? `0${invertKey(key)}` : `2${key}`;
}

const optionalInteger = (value: bigint | undefined) => (value === undefined ? undefined : jsonInteger(value));

export const varint: Scalar<Numeric> = {
  id: 0x0e,
  forms: ['integer'],
  parse: (text) => optionalInteger(parseInteger(text)),
  read: (bytes) => optionalInteger(readVarint(bytes)),
  write: (out, value) => writeVarint(out, BigInt(value)),
  sortKey: decimalKey,
};

export const decimal: Scalar<string> = {
  id: 0x06,
  forms: ['integer', 'float'],
  parse(text) {
    if (text.length > DIGITS_MAX || !/^[-+]?\d+(\.\d*)?(e[-+]?\d{1,10})?$/i.test(text)) return undefined;
    const { unscaled, scale } = splitDecimal(text);
    return scale === (scale | 0) ? joinDecimal(unscaled, scale) : undefined;
  },
  read(bytes) {
    const unscaled = readVarint(bytes.subarray(4));
    return unscaled === undefined ? undefined : joinDecimal(unscaled, bytes.readInt32BE());
  },
  write(out, value) {
    const { unscaled, scale } = splitDecimal(value);
    writeVarint(out.int(scale), unscaled);
  },
  sortKey: decimalKey,
  format: formatDecimal,
};
