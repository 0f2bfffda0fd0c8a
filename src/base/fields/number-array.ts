/** Reads a vector from JSON text. `JSON.parse` takes the general route for each of its numbers. */

const SPACE = 0x20;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const CLOSING_BRACKET = 0x5d;
const SMALL_E = 0x65;
const DIGITS_MAX = 2 ** 52;
/** These powers of ten, and integers below 2^53, are exact doubles, so a quotient rounds correctly. */
const POWERS = Float64Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));

/**
 * The numbers of the valid JSON array that starts at `from`, exactly as `JSON.parse` gives them. Undefined if
 * it has anything else, or a number with too many digits or a positive exponent.
 */
export function numberArrayIn(text: Uint8Array, from: number): number[] | undefined {
  const numbers: number[] = [];
  for (let at = from; ; ) {
    let byte = text[++at] as number;
    if (byte === SPACE) byte = text[++at] as number;
    // Signs are random, so a branch on them would be mispredicted half of the time.
    const minusCount = Number(byte === MINUS);
    at += minusCount;
    byte = text[at] as number;
    if (!(byte >= ZERO && byte <= NINE)) return undefined;
    let digits = 0;
    let scale = 0;
    for (; byte >= ZERO && byte <= NINE; byte = text[++at] as number) digits = digits * 10 + (byte - ZERO);
    if (byte === POINT)
      for (byte = text[++at] as number; byte >= ZERO && byte <= NINE; byte = text[++at] as number, scale++)
        digits = digits * 10 + (byte - ZERO);
    if (byte === SMALL_E && text[++at] === MINUS) {
      let exponent = 0;
      for (byte = text[++at] as number; byte >= ZERO && byte <= NINE; byte = text[++at] as number)
        exponent = exponent * 10 + (byte - ZERO);
      scale += exponent;
    }
    if (digits > DIGITS_MAX || scale >= POWERS.length) return undefined;
    numbers.push((digits / (POWERS[scale] as number)) * (1 - 2 * minusCount));
    if (byte !== COMMA) return byte === CLOSING_BRACKET ? numbers : undefined;
  }
}
