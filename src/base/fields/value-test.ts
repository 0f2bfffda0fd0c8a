/** Decides from its first bytes that a JSON value is none of the wanted ones. In doubt, a value passes. */

/** Values of one type. Both ends are included, and a missing end is open. */
export type ValueInterval =
  | { readonly kind: 'numbers'; readonly from: number | undefined; readonly to: number | undefined }
  | { readonly kind: 'texts'; readonly from: string | undefined; readonly to: string | undefined }
  | { readonly kind: 'prefix'; readonly prefix: string }
  | { readonly kind: 'literal'; readonly value: boolean | null };

export const QUOTE = 0x22;
export const BACKSLASH = 0x5c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const LETTER_E = 0x65;
const OPENING_BRACE = 0x7b;
/** The bit in which a bracket differs from a brace, and a capital from a small letter. */
const CASE_BIT = 0x20;
/** Far more than the relative error of reading `NUMBER_BYTES_MAX` digits one by one. */
const ROUNDING = 1e-13;
const NUMBER_BYTES_MAX = 40;
/** No valid UTF-8 has this byte. */
const NO_UTF8 = 0xff;
const ABOVE_TEXTS = Buffer.of(NO_UTF8);
const ALL_TEXTS = { from: Buffer.alloc(0), to: ABOVE_TEXTS };

interface Ends<T> {
  readonly from: T;
  readonly to: T;
}

export class ValueTest {
  readonly #numbers: Ends<number>[] = [];
  readonly #texts: Ends<Buffer>[] = [];
  /** The first bytes of the wanted literals. */
  readonly #literals: number[] = [];

  constructor(intervals: readonly ValueInterval[]) {
    for (const interval of intervals) {
      if (interval.kind === 'literal') this.#literals.push(String(interval.value).charCodeAt(0));
      else if (interval.kind !== 'numbers') this.#texts.push(bytesOf(interval));
      else {
        const { from = -Infinity, to = Infinity } = interval;
        this.#numbers.push({ from: from - Math.abs(from) * ROUNDING, to: to + Math.abs(to) * ROUNDING });
      }
    }
  }

  /** Tests the value that begins at `at`, in a text that ends at `end`. Objects and arrays pass. */
  passes(text: Buffer, at: number, end: number): boolean {
    const first = text[at] as number;
    if (first === QUOTE) {
      // A comparison with NaN is false, so the doubt that it stands for passes.
      for (const { from, to } of this.#texts)
        if (!(compareText(text, at + 1, from) < 0 || compareText(text, at + 1, to) > 0)) return true;
      return false;
    }
    if (first === MINUS || isDigit(first)) {
      const number = roughNumber(text, at, end);
      for (const { from, to } of this.#numbers) if (!(number < from || number > to)) return true;
      return false;
    }
    return (first | CASE_BIT) === OPENING_BRACE || this.#literals.includes(first);
  }
}

/** Languages disagree on the order of texts beyond ASCII, and invalid bytes decode to U+FFFD. */
function bytesOf(interval: ValueInterval & { kind: 'texts' | 'prefix' }): Ends<Buffer> {
  const isSpelled = (text: string) => !/[\p{Cs}\ufffd]/u.test(text);
  if (interval.kind === 'prefix') {
    const bytes = Buffer.from(interval.prefix);
    return isSpelled(interval.prefix) ? { from: bytes, to: Buffer.concat([bytes, ABOVE_TEXTS]) } : ALL_TEXTS;
  }
  const { from = '', to } = interval;
  const isComparable = from === to ? isSpelled(from) : !/\P{ASCII}/u.test(from + (to ?? ''));
  if (!isComparable) return ALL_TEXTS;
  return { from: Buffer.from(from), to: to === undefined ? ABOVE_TEXTS : Buffer.from(to) };
}

/** The order of the string whose content begins at `at`, and `bound`. NaN if an escape comes first. */
function compareText(text: Buffer, at: number, bound: Buffer): number {
  for (let place = 0; ; place++) {
    const byte = text[at + place] as number;
    if (byte === QUOTE) return place - bound.length;
    if (place === bound.length) return 1;
    if (byte === BACKSLASH || byte === NO_UTF8) return Number.NaN;
    if (byte !== bound[place]) return byte - (bound[place] as number);
  }
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

/** The number within `ROUNDING`. NaN if it has an exponent or very many digits. */
function roughNumber(text: Buffer, from: number, end: number): number {
  const isNegative = text[from] === MINUS;
  const to = Math.min(end, from + NUMBER_BYTES_MAX);
  let digits = 0;
  // Zero until the decimal point.
  let divisor = 0;
  for (let at = isNegative ? from + 1 : from; at < to; at++) {
    const byte = text[at] as number;
    if (isDigit(byte)) {
      digits = 10 * digits + (byte - ZERO);
      divisor *= 10;
    } else if (byte === POINT) divisor = 1;
    else if ((byte | CASE_BIT) === LETTER_E) break;
    else return (isNegative ? -digits : digits) / Math.max(1, divisor);
  }
  return Number.NaN;
}
