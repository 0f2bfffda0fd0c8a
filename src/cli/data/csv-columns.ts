/** Decides from all its cells how a CSV column is typed. */
import {
  type DecimalMark,
  decimalMarkIn,
  FORMATTED_NUMBER,
  isCode,
  numberIn,
  typedValue,
} from './csv-values.ts';
import type { Located } from './text-file.ts';

/** What spreadsheets and people write among numbers: no value, an error, or a unit. */
const PLACEHOLDER =
  /^(?:n\.?\/?a\.?|nan|-?inf(?:inity)?|null|nil|none|unknown|tbd|\\N|#.+[!?]|#N\/A|[-–—?.]+|[%\p{Sc}])$/iu;
export const SUM_LABEL = /^(?:(?:grand |sub-?)?totals?|sum):?$/i;
const MARKS: readonly DecimalMark[] = ['point', 'comma'];
const VERSION = /^\d+(?:\.\d+){2,}$/;
/** `1e5` is a number among fractions, and a code among others like `12E3`. */
export const BARE_EXPONENT = /^-?[1-9]\d*[eE]\d+$/;

/** What the cells of a column show. */
export class ColumnSurvey {
  /** The decimal mark that a cell proves. */
  mark: DecimalMark | undefined;
  hasNumbers = false;
  hasFractions = false;
  /** One postal code with a leading zero makes text of all postal codes. */
  hasCode = false;
  /** Cells that could be numbers, booleans, arrays or objects. */
  typedCount = 0;
  #textCount = 0;
  #firstText: Located | undefined;
  #firstVersion: Located | undefined;

  add(text: string, line: number): void {
    if (text === '' || text === 'null') return;
    this.hasCode ||= isCode(text);
    this.mark ??= decimalMarkIn(text);
    if (numberIn(text, 'point') !== undefined) {
      this.hasNumbers = true;
      this.hasFractions ||= text.includes('.');
      this.typedCount++;
    } else if (MARKS.some((mark) => typeof typedValue(text, mark) !== 'string')) this.typedCount++;
    else if (!isNeutral(text)) {
      this.#textCount++;
      this.#firstText ??= { line, text };
      if (VERSION.test(text)) this.#firstVersion ??= { line, text };
    }
  }

  /** The cell that shows a column of text. Fewer than one text in three are slips among numbers. */
  get proofOfText(): Located | undefined {
    return this.#textCount * 2 >= this.typedCount ? this.#firstText : this.#firstVersion;
  }
}

function isNeutral(text: string): boolean {
  return (
    PLACEHOLDER.test(text) ||
    SUM_LABEL.test(text) ||
    FORMATTED_NUMBER.test(text) ||
    /^[-+]?\d*[.,]?\d+(e[-+]?\d+)?$/i.test(text)
  );
}
