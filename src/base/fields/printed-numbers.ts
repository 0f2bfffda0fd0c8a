/** Tells whether JSON text spells a number as `JSON.stringify` does, mostly without making a string. */

import { endOfScalar } from '../json-text.ts';
import { POWERS, productError } from './number-reader.ts';

const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
/** With this bit set, both E and e are a small e. */
const SMALL_BIT = 0x20;
const SMALL_E = 0x65;
const HEAD_DIGITS = 9;
/** Two decimals of at most this many digits are never the same double. */
const SURE_DIGITS = 15;
const DIGITS_MAX = 17;
/** A number with more zeros after its point is printed with an exponent. */
const LEADING_ZEROS_MAX = 5;
/** In units of the last digit. It is far above the rounding errors of `isSurelyShortest`. */
const MARGIN = 1e-6;

const bits = new DataView(new ArrayBuffer(8));

/**
 * The end of the number at `from` in a JSON array or object; -1 unless it is the text that its double prints
 * as.
 */
export function endOfPrintedNumber(text: Buffer, from: number): number {
  const end = endIfSurelyPrinted(text, text[from] === MINUS ? from + 1 : from);
  if (end >= 0) return end;
  const to = endOfScalar(text, from);
  if (to === from + 1) return to;
  const given = text.toString('latin1', from, to);
  return String(Number(given)) === given ? to : -1;
}

/** For a number without a sign; -1 if only printing it can tell. */
function endIfSurelyPrinted(text: Buffer, from: number): number {
  let at = from;
  let point = -1;
  if (text[at] === ZERO) {
    point = ++at;
    if (text[at] !== POINT) return -1;
    at++;
    while (text[at] === ZERO) at++;
    if (at - point - 1 > LEADING_ZEROS_MAX) return -1;
  }
  // The significant digits are those of `head`, and then those of `tail`. Each fits a 32-bit integer.
  let head = 0;
  let tail = 0;
  let count = 0;
  for (; ; at++) {
    const digit = (text[at] as number) - ZERO;
    if (digit >>> 0 > 9) {
      if (digit !== POINT - ZERO) break;
      point = at;
    } else if (count++ < HEAD_DIGITS) head = (head * 10 + digit) | 0;
    else tail = (tail * 10 + digit) | 0;
  }
  if (((text[at] as number) | SMALL_BIT) === SMALL_E) return -1;
  if (point < 0) return count <= SURE_DIGITS ? at : -1;
  if (text[at - 1] === ZERO || count > DIGITS_MAX) return -1;
  if (count <= SURE_DIGITS) return at;
  const [factor, power] = [POWERS[count - HEAD_DIGITS] as number, POWERS[at - point - 1] as number];
  return isSurelyShortest(head, factor, tail, power) ? at : -1;
}

/**
 * For the decimal (head × factor + tail) / power: whether no shorter decimal rounds to its double, and none
 * of its length is nearer to that. All distances are in units of the last digit.
 */
function isSurelyShortest(head: number, factor: number, tail: number, power: number): boolean {
  const high = head * factor;
  const quotient = (high + tail) / power;
  const back = quotient * power;
  const rest = high - back + tail + productError(head, factor, high) - productError(quotient, power, back);
  const value = quotient + rest / power;
  const distance = rest - (value - quotient) * power;
  bits.setFloat64(0, value);
  // Below a power of two, the doubles lie closer together.
  if ((bits.getUint32(0) & 0xf_ffff) === 0 && bits.getUint32(4) === 0) return false;
  bits.setUint32(0, (bits.getUint32(0) & 0x7ff0_0000) - (53 << 20));
  bits.setUint32(4, 0);
  // A decimal within this distance of the double rounds to it.
  const reach = bits.getFloat64(0) * power;
  const toShorter = (tail % 10) - distance;
  return (
    Math.abs(distance) < Math.min(0.5, reach) - MARGIN && Math.min(toShorter, 10 - toShorter) > reach + MARGIN
  );
}
