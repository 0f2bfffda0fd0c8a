/** How the text of a CSV cell and a JSON value map to each other. */
import { type Json, parseExact } from '../../../base/index.ts';

export type DecimalMark = 'point' | 'comma';

/** What a spreadsheet would evaluate. Apostrophes in front count too, which makes the escape reversible. */
const FORMULA = /^'*(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;
/** An exponent needs a sign, or a fraction before it, because `12E3` may be a code. */
const NUMBER = {
  point: /^-?(?:0|[1-9]\d*|(?=\.\d))(?:\.\d+(?:[eE][+-]?\d+)?|[eE][+-]\d+)?$/,
  comma: /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:\.\d{3})+|(?=,\d))(?:,\d+(?:[eE][+-]?\d+)?|[eE][+-]\d+)?$/,
};
/** Digits with separators, a currency or a unit sign, but not a date or a phone number. */
export const FORMATTED_NUMBER = /^(?!\d+\.\d\d?\.\d)[-−(]?\p{Sc}?\s?-?\d[\d.,'’\s]*[%\p{Sc})-]?$/u;
/** A double represents every decimal number of this many digits without loss. */
const EXACT_DIGITS = 15;
/** The most digits that `toExponential` prints. */
const PRINTED_DIGITS_MAX = 101;

/** Puts an apostrophe before text that a spreadsheet would take for a formula. */
export function escapeFormula(text: string): string {
  return FORMULA.test(text) ? `'${text}` : text;
}

/** The inverse of `escapeFormula`. */
export function unescapeFormula(text: string): string {
  return text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text;
}

/** Whether the text spells an array or object, after any apostrophes. */
export function spellsNested(text: string): boolean {
  return /^'*[[{]/.test(text) && typeof textOrNested(text.replace(/^'+/, '')) !== 'string';
}

/** Undefined unless the text is a number that loses no digit. */
export function numberIn(text: string, mark: DecimalMark): number | undefined {
  if (!NUMBER[mark].test(text)) return undefined;
  const plain = mark === 'point' ? text : text.replaceAll('.', '').replace(',', '.');
  const number = Number(plain);
  if (!Number.isFinite(number)) return undefined;
  return String(number) === plain || printsAs(number, plain) ? number : undefined;
}

/** Whether the double, printed with as many significant digits, gives those of the text. */
function printsAs(number: number, text: string): boolean {
  // A long integer is an identifier even if it happens to be a double.
  if (/^-?\d+$/.test(text)) return text.replace('-', '').length <= EXACT_DIGITS;
  const significantOf = (printed: string) => printed.replace(/e.*|\D/gi, '').replace(/^0+/, '');
  const digits = significantOf(text);
  const count = digits.search(/[1-9]0*$/) + 1;
  if (count === 0 || count > PRINTED_DIGITS_MAX) return count === 0;
  return significantOf(number.toExponential(count - 1)) === digits.slice(0, count);
}

/** A number with thousands separators, which only a known decimal mark makes unambiguous. */
export function groupedNumberIn(text: string, mark: DecimalMark): number | undefined {
  const whole =
    mark === 'point' ? /^-?[1-9]\d{0,2}([,'’\s]\d{3})+(?!\d)/ : /^-?[1-9]\d{0,2}([.'’\s]\d{3})+(?!\d)/;
  if (!whole.test(text)) return undefined;
  return numberIn(
    text.replace(whole, (digits) => digits.replace(/[^-\d]/g, '')),
    mark,
  );
}

/** Whether the text is made of digits that a number would lose, like `007`. */
export function isCode(text: string): boolean {
  return /^\d+$/.test(text) && numberIn(text, 'point') === undefined;
}

/** The decimal mark that a number shows unambiguously; undefined for `1,234` and `1.234`. */
export function decimalMarkIn(text: string): DecimalMark | undefined {
  const isPoint = NUMBER.point.test(text);
  if (isPoint === NUMBER.comma.test(text) || /^-?[1-9]\d{0,2}(,\d{3}|(\.\d{3})+)$/.test(text))
    return undefined;
  return isPoint ? 'point' : 'comma';
}

/** Whether the text is a fraction with a decimal point, and a thousand times as much with a decimal comma. */
export function hasTwoReadings(text: string): boolean {
  return /^[-−]?[1-9]\d{0,2}\.\d{3}$/.test(text);
}

/** The mark that all of these are, if there is any. */
export function agreedMark(marks: Iterable<DecimalMark | undefined>): DecimalMark | undefined {
  const [mark, other] = [...new Set(marks)].filter((one) => one !== undefined);
  return other === undefined ? mark : undefined;
}

/** The value of a cell that is not marked as text. */
export function typedValue(text: string, mark: DecimalMark): Json {
  if (/^(true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return text === 'null' ? null : (numberIn(withAsciiDigits(text), mark) ?? textOrNested(text));
}

/** Japanese and Chinese keyboards type digits in full width. */
export function withAsciiDigits(text: string): string {
  return text.replace('−', '-').replace(/[０-９．，－]+/g, (wide) => wide.normalize('NFKC'));
}

/** The array or object that a cell holds as JSON, or else its text. */
export function textOrNested(text: string): Json {
  if (!/^[[{]/.test(text)) return unescapeFormula(text);
  try {
    return parseExact(text);
  } catch {
    return text;
  }
}
