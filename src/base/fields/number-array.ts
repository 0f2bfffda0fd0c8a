/** Reads a vector from JSON text. `JSON.parse` takes the general route for each of its numbers. */

const SPACE = 0x20;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const CLOSING_BRACKET = 0x5d;
/** With this bit set, both E and e are a small e. */
const SMALL_BIT = 0x20;
const SMALL_E = 0x65;
/** Integers below this, and these powers of ten, are exact doubles, so a quotient rounds correctly. */
const EXACT_END = 2 ** 53;
const POWERS = Float64Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));
/** A number below this can take four more digits and stay exact. */
const ROOM_END = 9e11;
/** Multiplying by this splits a double into two halves, whose products are exact. */
const SPLITTER = 2 ** 27 + 1;

/**
 * The numbers of the valid JSON array that starts at `from`, exactly as `JSON.parse` gives them. Undefined if
 * it has anything else, or a number with so many whole digits that it may be a long.
 */
export function numberArrayIn(text: Buffer, from: number): number[] | undefined {
  const words = new DataView(text.buffer, text.byteOffset, text.length);
  const lastWord = text.length - 4;
  const numbers: number[] = [];
  for (let at = from; ;) {
    let byte = text[++at] as number;
    if (byte === SPACE) byte = text[++at] as number;
    // Signs are random, so a branch on them would be mispredicted half of the time.
    const minusCount = ((byte ^ MINUS) - 1) >>> 31;
    at += minusCount;
    const start = at;
    byte = text[at] as number;
    if (!(byte >= ZERO && byte <= NINE)) return undefined;
    // The digits are those of `head`, and then the `tailCount` of `tail`.
    let head = 0;
    let tail = 0;
    let tailCount = 0;
    let scale = 0;
    for (; byte >= ZERO && byte <= NINE; byte = text[++at] as number) head = head * 10 + (byte - ZERO);
    if (head >= EXACT_END) return undefined;
    if (byte === POINT) {
      const first = ++at;
      for (; at <= lastWord && head < ROOM_END; at += 4) {
        const word = words.getInt32(at, true) ^ 0x30303030;
        if (((word | (word + 0x06060606)) & 0xf0f0f0f0) !== 0) break;
        const pairs = (Math.imul(word, 10) + (word >> 8)) & 0x00ff00ff;
        head = head * 10_000 + ((pairs & 0xff) * 100 + (pairs >> 16));
      }
      for (byte = text[at] as number; byte >= ZERO && byte <= NINE; byte = text[++at] as number, tailCount++)
        tail = tail * 10 + (byte - ZERO);
      scale = at - first;
    }
    let value = Number.NaN;
    if ((byte | SMALL_BIT) === SMALL_E) {
      // Few numbers of a vector have an exponent.
      while (byte > SPACE && byte !== COMMA && byte !== CLOSING_BRACKET) byte = text[++at] as number;
    } else if (scale < POWERS.length && tail < EXACT_END) {
      const factor = POWERS[tailCount] as number;
      const power = POWERS[scale] as number;
      const digits = head * factor + tail;
      value = digits < EXACT_END ? digits / power : longQuotient(head, factor, tail, power);
    }
    if (Number.isNaN(value)) value = Number(text.toString('latin1', start, at));
    numbers.push(value * (1 - 2 * minusCount));
    if (byte !== COMMA) return byte === CLOSING_BRACKET ? numbers : undefined;
  }
}

/**
 * The double nearest to (head × factor + tail) / power, or NaN if that is too close to a tie to tell. Python
 * and JavaScript print a float32 with up to 17 digits, which one double cannot hold.
 */
function longQuotient(head: number, factor: number, tail: number, power: number): number {
  const high = head * factor;
  const quotient = (high + tail) / power;
  const back = quotient * power;
  const rest = high - back + tail + productError(head, factor, high) - productError(quotient, power, back);
  // The margin is far above the rounding errors of `rest`, and far below the distance between two doubles.
  const margin = quotient * 2 ** -70;
  const correction = rest / power;
  const value = quotient + (correction + margin);
  return value === quotient + (correction - margin) ? value : Number.NaN;
}

/** What the rounded `product` of `a` and `b` lacks of the true one (Dekker, 1971). */
function productError(a: number, b: number, product: number): number {
  const aHigh = SPLITTER * a - (SPLITTER * a - a);
  const bHigh = SPLITTER * b - (SPLITTER * b - b);
  const aLow = a - aHigh;
  const bLow = b - bHigh;
  return aHigh * bHigh - product + aHigh * bLow + aLow * bHigh + aLow * bLow;
}
