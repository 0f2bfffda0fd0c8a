/** Reads a CSV file in two passes: the first decides how columns are typed, the second yields the rows. */

import { type Json, stringifyJson } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import { type CsvLayout, findLayout, type LayoutOptions } from './csv-layout.ts';
import { type Cell, type CsvRecord, csvRecords } from './csv-records.ts';
import {
  type DecimalMark,
  decimalMarkIn,
  groupedNumberIn,
  isCode,
  numberIn,
  textOrNested,
  typedValue,
  unescapeFormula,
} from './csv-values.ts';
import type { BadRow } from './item-rows.ts';
import { counted } from './output.ts';
import type { Located, TextFile } from './text-file.ts';

export interface CsvOptions extends LayoutOptions {
  readonly decimal?: DecimalMark | undefined;
  /** Comma-separated names of the columns that stay text. */
  readonly text?: string | undefined;
  /** Tells the user of a guess. */
  readonly note: (message: string) => void;
}

interface Column {
  readonly name: string;
  isText: boolean;
  mark?: DecimalMark | undefined;
  hasNumbers?: boolean;
  hasNote?: boolean;
}

/** Digits with separators, a currency or a unit sign, but not a date or a phone number. */
const FORMATTED_NUMBER = /^(?!\d+\.\d\d?\.\d)[-−(]?\p{Sc}?\s?-?\d[\d.,'’\s]*[%\p{Sc})-]?$/u;

/** Each row as the JSON text of an object. An empty cell gives no property. */
export function* csvRows(file: TextFile, options: CsvOptions): Generator<Located | BadRow> {
  const layout = findLayout(file, options);
  if (layout.hasTitle)
    options.note(
      `the header is line ${layout.header.line}, and the lines above are skipped; see --header-line`,
    );
  const table = new Table(layout, options);
  for (const { cells = [] } of dataRecords(file, layout)) if (table.fits(cells)) table.survey(cells);
  for (const { line, cells } of dataRecords(file, layout)) {
    if (cells === undefined) yield { line, problem: 'its quotes do not match' };
    else if (table.fits(cells)) yield { line, text: table.jsonOf(cells, line) };
    else
      yield {
        line,
        problem: `it has ${counted(cells.length, 'cell')}, and the header has ${layout.names.length}`,
      };
  }
}

function* dataRecords(file: TextFile, { delimiter, header }: CsvLayout): Generator<CsvRecord> {
  for (const record of csvRecords(file.lines(), delimiter)) {
    if (record.line > header.line) yield record;
  }
}

class Table {
  readonly #options: CsvOptions;
  readonly #columns: readonly Column[];
  readonly #mayHaveDecimalComma: boolean;
  /** For columns that prove no mark of their own. */
  #mark: DecimalMark | undefined;
  /** Where every cell is quoted, quotes do not mark text. */
  #isAllQuoted: boolean;

  constructor({ names, header, delimiter }: CsvLayout, options: CsvOptions) {
    const texts = options.text?.split(',').map((name) => name.trim()) ?? [];
    const unknown = texts.find((name) => !names.includes(name));
    if (unknown !== undefined)
      throw new CommandError(`--text names '${unknown}', but the columns are ${names.join(', ')}`);
    const idName = names.includes('id') ? 'id' : names.find((name) => /^id$/i.test(name));
    this.#options = options;
    this.#columns = names.map((name, at) => ({
      name: name === idName ? 'id' : name || `column${at + 1}`,
      isText: name === idName || texts.includes(name),
      mark: options.decimal,
    }));
    this.#mayHaveDecimalComma = delimiter !== ',';
    this.#isAllQuoted = header.cells.every(({ text, isQuoted }) => isQuoted || text === '');
  }

  fits(cells: readonly Cell[]): boolean {
    const width = this.#columns.length;
    return cells.length >= width && cells.slice(width).every(({ text }) => text === '');
  }

  survey(cells: readonly Cell[]): void {
    for (const [at, column] of this.#columns.entries()) {
      const { text, isQuoted } = cells[at] as Cell;
      if (!isQuoted && text !== '') this.#isAllQuoted = false;
      if (column.isText || (isQuoted && !this.#isAllQuoted)) continue;
      // One postal code with a leading zero makes text of all postal codes.
      column.isText = isCode(text);
      column.hasNumbers ||= numberIn(text, 'point') !== undefined;
      if (this.#mayHaveDecimalComma) column.mark ??= decimalMarkIn(text);
      this.#mark ??= column.mark;
    }
  }

  jsonOf(cells: readonly Cell[], line: number): string {
    const entries: [string, Json][] = [];
    for (const [at, column] of this.#columns.entries()) {
      const { text, isQuoted } = cells[at] as Cell;
      const isMarkedText = isQuoted && !this.#isAllQuoted;
      if (text === '' && !isMarkedText) continue;
      const value = this.#valueOf(text, column, isMarkedText);
      if (!column.isText && !column.hasNote) this.#noteDoubt(column, { line, text }, value);
      entries.push([column.name, value]);
    }
    return stringifyJson(Object.fromEntries(entries));
  }

  #valueOf(text: string, column: Column, isMarkedText: boolean): Json {
    if (column.isText) return unescapeFormula(text);
    const mark = column.mark ?? this.#mark ?? 'point';
    const grouped = this.#options.decimal && groupedNumberIn(text, mark);
    if (grouped !== undefined) return grouped;
    if (!isMarkedText) return typedValue(text, mark);
    // A decimal comma needs its quotes in a comma-separated file.
    return (text.includes(',') ? numberIn(text, mark) : undefined) ?? textOrNested(text);
  }

  #noteDoubt(column: Column, { line, text }: Located, value: Json): void {
    const isGuess =
      typeof value === 'number' &&
      this.#mayHaveDecimalComma &&
      column.mark === undefined &&
      /[.,]/.test(text);
    column.hasNote =
      isGuess ||
      (typeof value === 'string' && (column.hasNumbers || FORMATTED_NUMBER.test(text)) && /\D/.test(text));
    if (!column.hasNote) return;
    const outcome = isGuess ? `is read as ${value}` : 'stays text';
    this.#options.note(
      `line ${line}: '${text}' in column '${column.name}' ${outcome}; see --decimal and --text`,
    );
  }
}
