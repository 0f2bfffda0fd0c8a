/** Parses the numbers of JSON text to the doubles that `JSON.parse` gives, without making strings of them. */

const SPACE = 0x20;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
/** With this bit set, both E and e are a small e. */
const SMALL_BIT = 0x20;
const SMALL_E = 0x65;
/** Integers below this, and these powers of ten, are exact doubles, so a quotient rounds correctly. */
const EXACT_END = 2 ** 53;
export const POWERS = Float64Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));
/** A number below this can take four more digits and stay exact. */
const ROOM_END = 9e11;
/** Multiplying by this splits a double into two halves, whose products are exact. */
const SPLITTER = 2 ** 27 + 1;
const RUN_LENGTH_MAX = 256;

/** Whether a number begins at `at`. */
export function isNumberAt(text: Buffer, at: number): boolean {
  const byte = text[at] as number;
  return byte >= MINUS && byte <= NINE;
}

/** For `NumberReader.read`. The view pays only for a text with many numbers. */
export function wordsOf(text: Buffer): DataView {
  return new DataView(text.buffer, text.byteOffset, text.length);
}

/** It reads an array in runs: a call for each number would cost much, and V8 would allocate its result. */
export class NumberReader {
  /** The numbers of the last run. */
  readonly values: Float64Array = new Float64Array(RUN_LENGTH_MAX);
  /** How many the last run had. */
  count = 0;

  /**
   * Reads the valid number at `from`, and the numbers that follow it in its array, at most `countMax` in all.
   * Returns the end of the last. `words` are those of `text`, and let it take four digits at once.
   */
  read(text: Buffer, words: DataView | undefined, from: number, countMax: number = RUN_LENGTH_MAX): number {
    const { values } = this;
    const lastWord = text.length - 4;
    for (let start = from, count = 1; ; count++) {
      // The signs of a vector are random, so a branch on them would be mispredicted half of the time.
      const minusCount = (((text[start] as number) ^ MINUS) - 1) >>> 31;
      let at = start + minusCount;
      let byte = text[at] as number;
      // The digits are those of `head`, and then the `tailCount` of `tail`.
      let head = 0;
      let tail = 0;
      let tailCount = 0;
      let scale = 0;
      for (; byte >= ZERO && byte <= NINE; byte = text[++at] as number) head = head * 10 + (byte - ZERO);
      if (byte === POINT) {
        const first = ++at;
        if (words === undefined) {
          for (
            byte = text[at] as number;
            byte >= ZERO && byte <= NINE && head < ROOM_END;
            byte = text[++at] as number
          )
            head = head * 10 + (byte - ZERO);
        } else {
          for (; at <= lastWord && head < ROOM_END; at += 4) {
            const word = words.getInt32(at, true) ^ 0x30303030;
            if (((word | (word + 0x06060606)) & 0xf0f0f0f0) !== 0) break;
            const pairs = (Math.imul(word, 10) + (word >> 8)) & 0x00ff00ff;
            head = head * 10_000 + ((pairs & 0xff) * 100 + (pairs >> 16));
          }
        }
        for (
          byte = text[at] as number;
          byte >= ZERO && byte <= NINE;
          byte = text[++at] as number, tailCount++
        )
          tail = tail * 10 + (byte - ZERO);
        scale = at - first;
      }
      let size = Number.NaN;
      if ((byte | SMALL_BIT) === SMALL_E) {
        do byte = text[++at] as number;
        while (byte === PLUS || (byte >= MINUS && byte <= NINE));
      } else if (scale < POWERS.length && head < EXACT_END && tail < EXACT_END) {
        const factor = POWERS[tailCount] as number;
        const power = POWERS[scale] as number;
        const digits = head * factor + tail;
        size = digits < EXACT_END ? digits / power : longQuotient(head, factor, tail, power);
      }
      // Few numbers have an exponent, very many digits, or a near tie.
      if (Number.isNaN(size)) size = Number(text.toString('latin1', start + minusCount, at));
      values[count - 1] = size * (1 - 2 * minusCount);
      this.count = count;
      if (byte !== COMMA || count === countMax) return at;
      start = text[at + 1] === SPACE ? at + 2 : at + 1;
      if (!isNumberAt(text, start)) return at;
    }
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
export function productError(a: number, b: number, product: number): number {
  const aHigh = SPLITTER * a - (SPLITTER * a - a);
  const bHigh = SPLITTER * b - (SPLITTER * b - b);
  const aLow = a - aHigh;
  const bLow = b - bHigh;
  return aHigh * bHigh - product + aHigh * bLow + aLow * bHigh + aLow * bLow;
}
