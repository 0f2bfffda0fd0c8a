/** Decides the type of a CSV column from all its cells. */

import type { Located } from '../text-file.ts';
import {
  type DecimalMark,
  decimalMarkIn,
  FORMATTED_NUMBER,
  isCode,
  numberIn,
  typedValue,
} from './csv-values.ts';

/** Cells that often appear among numbers without making a column text: no value, an error, or a unit. */
const PLACEHOLDER =
  /^(?:n\.?\/?a\.?|nan|-?inf(?:inity)?|null|nil|none|unknown|tbd|\\N|#.+[!?]|#N\/A|[-–—?.]+|[%\p{Sc}])$/iu;
export const SUM_LABEL = /^(?:(?:grand |sub-?)?totals?|sum):?$/i;
const MARKS: readonly DecimalMark[] = ['point', 'comma'];
const VERSION = /^\d+(?:\.\d+){2,}$/;
/** `1e5` is read as a number in a column with fractions. Elsewhere it may be a code, like `12E3`. */
export const BARE_EXPONENT = /^-?[1-9]\d*[eE]\d+$/;

/** Collects the evidence for a column's type from its cells. */
export class ColumnSurvey {
  /** The decimal marks that cells show unambiguously, in the order of their first cells. */
  readonly marks = new Set<DecimalMark>();
  hasNumbers = false;
  hasFractions = false;
  /** Some cell is a code such as `007`. One postal code with a leading zero makes the whole column text. */
  hasCode = false;
  /** Cells that could be numbers, booleans, arrays or objects. */
  typedCount = 0;
  #textCount = 0;
  #firstText: Located | undefined;
  #firstVersion: Located | undefined;

  /** `number` is that of a workbook's cell, which is no code however long it is. */
  add(text: string, line: number, number?: number): void {
    if (text === '' || text === 'null') return;
    this.hasCode ||= number === undefined && isCode(text);
    const shown = decimalMarkIn(text);
    if (shown !== undefined) this.marks.add(shown);
    if ((number ?? numberIn(text, 'point')) !== undefined) {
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

  /**
   * A cell that proves the column to be text, if any. Text in under a third of the cells is taken for typos
   * among numbers, unless it is a version such as `1.2.3`.
   */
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
