/** How the text of a CSV cell and a JSON value map to each other. */
import { type Json, parseExact } from '../../base/index.ts';

export type DecimalMark = 'point' | 'comma';

/** What a spreadsheet would evaluate. Apostrophes in front count too, which makes the escape reversible. */
const FORMULA = /^'*(?:[\t\r\n]|\s*[=+\-@＝＋－＠])/;
const NUMBER = {
  point: /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]\d+)?$/,
  comma: /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:\.\d{3})+)(?:,\d+)?(?:[eE][+-]\d+)?$/,
};
/** A double holds every decimal number with so many digits. */
const EXACT_DIGITS = 15;

/** Puts an apostrophe before text that a spreadsheet would take for a formula. */
export function escapeFormula(text: string): string {
  return FORMULA.test(text) ? `'${text}` : text;
}

/** The inverse of `escapeFormula`. */
export function unescapeFormula(text: string): string {
  return text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text;
}

/** Undefined unless the text is a number that loses no digit. */
export function numberIn(text: string, mark: DecimalMark): number | undefined {
  if (!NUMBER[mark].test(text)) return undefined;
  const plain = mark === 'point' ? text : text.replaceAll('.', '').replace(',', '.');
  const number = Number(plain);
  if (!Number.isFinite(number)) return undefined;
  return plain.replace(/\D/g, '').length <= EXACT_DIGITS || String(number) === plain ? number : undefined;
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

/** The decimal mark that a number proves. `1,234` and `1.234` prove none. */
export function decimalMarkIn(text: string): DecimalMark | undefined {
  const isPoint = NUMBER.point.test(text);
  if (isPoint === NUMBER.comma.test(text) || /^-?[1-9]\d{0,2}(,\d{3}|(\.\d{3})+)$/.test(text))
    return undefined;
  return isPoint ? 'point' : 'comma';
}

/** The value of a cell that is not marked as text. */
export function typedValue(text: string, mark: DecimalMark): Json {
  if (/^(true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return text === 'null' ? null : (numberIn(text.replace('−', '-'), mark) ?? textOrNested(text));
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
