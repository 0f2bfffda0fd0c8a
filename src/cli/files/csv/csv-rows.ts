/** Reads a CSV file in two passes: the first decides how columns are typed, the second yields the rows. */

import { type Json, parseExact, stringifyJson } from '../../../base/index.ts';
import { CommandError } from '../../terminal.ts';
import type { FoundColumn } from '../findings.ts';
import type { GraphOptions } from '../graph-rows.ts';
import type { OtherApi, Pass } from '../item-ids.ts';
import { type BadRow, type Located, RowError, rowOrProblem } from '../text-file.ts';
import { type ColumnType, columnTypesOf, valueOfType } from './column-types.ts';
import { BARE_EXPONENT, ColumnSurvey, SUM_LABEL } from './csv-columns.ts';
import type { CellReader, CsvDialect } from './csv-dialect.ts';
import { type CsvLayout, findLayout, type LayoutOptions } from './csv-layout.ts';
import { fitsWidth, type QuoteOptions } from './csv-quotes.ts';
import type { Cell, CsvRecord, RecordSource } from './csv-records.ts';
import {
  agreedMark,
  type DecimalMark,
  FORMATTED_NUMBER,
  groupedNumberIn,
  hasTwoReadings,
  numberIn,
  textOrNested,
  typedValue,
  unescapeFormula,
} from './csv-values.ts';
import { fieldPath, isMongoCsv, longIn, mongoDialect, needsTextMark, OBJECT_ID } from './mongo-csv.ts';
import { hasNeptuneHeadings, neptuneDialect } from './neptune-csv.ts';

export interface CsvOptions extends LayoutOptions, GraphOptions, QuoteOptions {
  /** Undefined for NoSQL. */
  readonly api?: OtherApi | undefined;
  /** The APIs that take the place of `api` if the file is in one of their formats. */
  readonly otherApis?: readonly OtherApi[] | undefined;
  readonly decimal?: DecimalMark | undefined;
  /** Comma-separated names of the columns that stay text. */
  readonly text?: string | undefined;
  /** By heading. */
  readonly types?: ReadonlyMap<string, ColumnType> | undefined;
  /** The top-level properties that the container's partition key is made of. */
  readonly keyNames?: readonly string[] | undefined;
}

export interface CsvTable extends Pick<CsvDialect, 'maker' | 'api'> {
  /** The heading of the column that gives the ids: `id` in any letter case. */
  readonly idHeading: string | undefined;
  /** Each row as the JSON text of an object. An empty cell gives no property. */
  readonly rows: Pass<Located>;
  /**
   * The rows in the reading that a seed's stored keys and ids come from. It trims each unquoted cell, takes
   * any text that spells JSON for JSON, and guesses the decimal mark.
   */
  readonly keyRows: Pass<Located>;
}

interface Column {
  /** The properties that get this column's value. */
  readonly names: readonly string[];
  /** Set if the file's dialect gives the column a type. */
  readonly read: CellReader | undefined;
  /** Set if the user has given it a type. */
  readonly type: ColumnType | undefined;
  /** The survey of its unquoted cells. */
  readonly plain: ColumnSurvey;
  /** The survey of its quoted cells, for a file that quotes every cell; or of a sheet's text. */
  readonly quoted: ColumnSurvey;
  /** Every cell is text, even `null`. */
  isVerbatim: boolean;
  isText?: boolean;
  mark?: DecimalMark | undefined;
  /** Neither the column nor the file shows what `1.250` is. */
  isMarkInDoubt?: boolean;
  hasNote?: boolean;
}

/** The columns besides `id` that an API needs as text. */
const TEXT_COLUMNS: Readonly<Record<string, readonly string[]>> = {
  table: ['PartitionKey', 'RowKey'],
  gremlin: ['label', 'outV', 'inV'],
};

const PLAIN: CsvDialect = { readers: [], textOf: (entries) => stringifyJson(Object.fromEntries(entries)) };
const JSON_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

/** @throws CommandError when the header is unusable. */
export function openCsv(file: RecordSource, options: CsvOptions): CsvTable {
  const found = findLayout(file, options);
  const layout = options.api === 'table' ? { ...found, names: withTableNames(found.names) } : found;
  const { names } = layout;
  const dialect = dialectOf(file, layout, options);
  const { api = options.api } = dialect;
  const hasIds = (dialect === PLAIN && (api === undefined || api === 'gremlin')) || isStoredForm(names);
  const idHeading = hasIds
    ? (names.find((name) => name === 'id') ?? names.find((name) => /^id$/i.test(name)))
    : undefined;
  const columns = names.map(
    (heading): FoundColumn => ({
      heading,
      path: heading === idHeading ? ['id'] : api === 'mongo' ? fieldPath(heading) : [heading],
      isAlwaysText: isKeyText(heading, idHeading, api),
    }),
  );
  if (dialect.api !== 'gremlin') options.found?.({ columns });
  checkTypes(columns, { ...options, api });
  const pass =
    (isForKeys: boolean): Pass<Located> =>
    (note) => {
      // A graph's dialect counts the edges that it has made.
      const own = note === options.note ? dialect : dialectOf(file, layout, { ...options, note });
      const reading = { ...layout, idHeading, isSheet: file.isSheet, isForKeys };
      return csvRows(file, layout, new Table(reading, own, { ...options, api, note }));
    };
  return { ...dialect, idHeading, rows: pass(false), keyRows: pass(true) };
}

const namesIn = (list: string | undefined) => list?.split(',').map((name) => name.trim()) ?? [];

const isKeyText = (name: string, idHeading: string | undefined, api: OtherApi | undefined) =>
  name === idHeading || TEXT_COLUMNS[api ?? 'sql']?.includes(name) === true;

const typesOf = ({ text, types = new Map() }: CsvOptions): ReadonlyMap<string, ColumnType> =>
  new Map([...namesIn(text).map((name) => [name, 'text'] as const), ...types]);

function checkTypes(columns: readonly FoundColumn[], options: CsvOptions): void {
  for (const [name, type] of typesOf(options)) {
    const flag = options.types?.has(name) ? '--types' : '--text';
    const column = columns.find(({ heading }) => heading === name);
    const headings = columns.map(({ heading }) => heading).join(', ');
    if (column === undefined)
      throw new CommandError(`${flag} names '${name}', but the columns are ${headings}`);
    if (column.isAlwaysText && type !== 'text')
      throw new CommandError(`the column '${name}' is always text, because it identifies an item`);
    if (!columnTypesOf(options.api).includes(type))
      throw new CommandError(`only a MongoDB collection takes the type ${type}`);
  }
}

function dialectOf(file: RecordSource, layout: CsvLayout, options: CsvOptions): CsvDialect {
  const { api, otherApis = [] } = options;
  const { names } = layout;
  if ([api, ...otherApis].includes('gremlin') && names[0] !== 'id' && hasNeptuneHeadings(names))
    return neptuneDialect(names, options);
  function* rows(): Generator<readonly Cell[]> {
    for (const { cells = [] } of dataRecords(file, layout)) {
      const marksNothing =
        file.isSheet || (layout.startsQuoted && cells.every((one) => one.isQuoted || !one.text));
      yield marksNothing ? cells.map(({ text }) => ({ text, isQuoted: false })) : cells;
    }
  }
  const [first = []] = rows();
  const isMongo = api === 'mongo' || (otherApis.includes('mongo') && isMongoCsv(names, first));
  return isMongo ? mongoDialect(names, rows) : PLAIN;
}

/** Spells the names that the Table API reserves as it does, unless another column has that spelling. */
function withTableNames(names: readonly string[]): string[] {
  return names.map((name) => {
    const spelled = name
      .replace(/^partition[ _]?key$/i, 'PartitionKey')
      .replace(/^row[ _]?key$/i, 'RowKey')
      .replace(/@odata\.type$/i, '@odata.type');
    return names.includes(spelled) ? name : spelled;
  });
}

/** `export --api nosql` writes each API's stored form, with the column `id` first. */
function isStoredForm(names: readonly string[]): boolean {
  return names[0] === 'id' && (names.includes('_id') || names.includes('$pk'));
}

function* csvRows(file: RecordSource, layout: CsvLayout, table: Table): Generator<Located | BadRow> {
  for (const { line, cells = [] } of dataRecords(file, layout))
    if (table.fits(cells)) table.survey(cells, line);
  table.decide();
  for (const { line, cells } of dataRecords(file, layout)) {
    if (cells === undefined) yield { line, problem: 'its quotes do not match' };
    else if (table.fits(cells)) yield rowOrProblem(line, () => table.jsonOf(cells, line));
    else
      yield {
        line,
        problem: `it has ${countOf(cells)}, and the header has ${layout.names.length}`,
      };
  }
}

const countOf = ({ length }: readonly Cell[]) => `${length} cell${length === 1 ? '' : 's'}`;

function* dataRecords(file: RecordSource, { delimiter, headerLine }: CsvLayout): Generator<CsvRecord> {
  for (const record of file.records(delimiter)) {
    if (record.line > headerLine) yield record;
  }
}

interface Reading extends CsvLayout {
  readonly idHeading: string | undefined;
  readonly isSheet: boolean;
  /** See `CsvTable.keyRows`. */
  readonly isForKeys: boolean;
}

class Table {
  readonly #options: CsvOptions;
  readonly #columns: readonly Column[];
  readonly #mayHaveDecimalComma: boolean;
  /** For a cell that may have been meant as a number. */
  readonly #advice: string;
  /** The decimal mark for columns whose own cells show none. */
  #mark: DecimalMark | undefined;
  /** Where every cell is quoted, quotes do not mark text. */
  #isAllQuoted: boolean;
  /** The first cell of the last row, with its line. */
  #lastLabel: Located | undefined;
  /** As export writes it, the file quotes each id and all other text. Its bare numbers are then exact. */
  #quotesAllText: boolean;
  readonly #dialect: CsvDialect;
  readonly #reading: Reading;

  constructor(layout: Reading, dialect: CsvDialect, options: CsvOptions) {
    const { names, startsQuoted, delimiter, idHeading, isSheet } = layout;
    this.#dialect = dialect;
    this.#reading = layout;
    this.#quotesAllText =
      !isSheet &&
      !startsQuoted &&
      /[,\t]/.test(delimiter) &&
      (names[0] === 'id' || names[0] === 'PartitionKey');
    const types = typesOf(options);
    this.#options = options;
    this.#advice = isSheet ? 'format its cells as numbers, or see --text' : 'see --decimal and --text';
    this.#columns = names.map((name, at) => ({
      read: types.has(name) ? undefined : dialect.readers[at],
      type: types.get(name),
      names: name !== idHeading ? [name] : options.keyNames?.includes(name) ? ['id', name] : ['id'],
      plain: new ColumnSurvey(),
      quoted: new ColumnSurvey(),
      isVerbatim: types.get(name) === 'text' || isKeyText(name, idHeading, options.api),
    }));
    this.#mayHaveDecimalComma = delimiter !== ',';
    this.#isAllQuoted = startsQuoted;
  }

  fits(cells: readonly Cell[]): boolean {
    return fitsWidth(cells, this.#columns.length);
  }

  survey(cells: readonly Cell[], line: number): void {
    this.#lastLabel = { line, text: cells.find(({ text }) => text !== '')?.text ?? '' };
    for (const [at, column] of this.#columns.entries()) {
      const { text, isQuoted, number } = cells[at] as Cell;
      if (!isQuoted && text !== '') this.#isAllQuoted = false;
      if (!isQuoted)
        this.#quotesAllText &&=
          at > 0 && (JSON_NUMBER.test(text) || /^(true$|false$|null$|[[{]|$)/.test(text));
      if (column.read || column.isVerbatim || (isQuoted && !this.#isAllQuoted && !this.#reading.isSheet))
        continue;
      if (this.#options.api === 'mongo' && OBJECT_ID.test(text)) continue;
      const isLong = this.#options.api === 'mongo' && longIn(text) !== undefined;
      (isQuoted ? column.quoted : column.plain).add(text, line, isLong ? Number(text) : number);
    }
  }

  /** Types the columns, after all rows are surveyed. */
  decide(): void {
    if (this.#lastLabel !== undefined && SUM_LABEL.test(this.#lastLabel.text))
      this.#options.note(`line ${this.#lastLabel.line} looks like a row of totals, and becomes an item too`);
    for (const column of this.#columns) {
      const { hasCode, proofOfText, typedCount, marks } = this.#surveyOf(column);
      const [mark] = marks;
      const isOpen = column.type === undefined;
      column.isVerbatim ||= isOpen && hasCode && !this.#quotesAllText;
      column.isText = column.isVerbatim || (isOpen && proofOfText !== undefined);
      if (!column.isText)
        column.mark = this.#options.decimal ?? (this.#mayHaveDecimalComma ? mark : undefined);
      this.#mark ??= column.mark;
      if (!isOpen || column.isVerbatim || proofOfText === undefined || typedCount === 0) continue;
      this.#options.note(
        `line ${proofOfText.line}: '${proofOfText.text}' makes text of all of column '${column.names[0]}'`,
      );
    }
    this.#options.found?.({ decimal: this.#mayHaveDecimalComma ? this.#mark : (this.#mark ?? 'point') });
    if (!this.#mayHaveDecimalComma || this.#options.decimal !== undefined || this.#reading.isForKeys) return;
    const marksOf = (column: Column) => (column.isText ? [] : [...this.#surveyOf(column).marks]);
    const fileMark = agreedMark(this.#columns.flatMap(marksOf));
    for (const column of this.#columns) column.isMarkInDoubt = !(agreedMark(marksOf(column)) ?? fileMark);
  }

  #surveyOf({ quoted, plain }: Column): ColumnSurvey {
    return this.#isAllQuoted ? quoted : plain;
  }

  jsonOf(cells: readonly Cell[], line: number): string {
    const entries: [string, Json][] = [];
    for (const [at, column] of this.#columns.entries()) {
      const cell = cells[at] as Cell;
      const marked = this.#isAllQuoted ? { ...cell, isQuoted: false } : cell;
      const value = column.read ? column.read(marked) : this.#inferred(marked, column, line);
      if (value !== undefined) for (const name of column.names) entries.push([name, value]);
    }
    if (this.#options.api === 'table' && !this.#options.isSeed) this.#checkDoubles(new Map(entries));
    return this.#dialect.textOf(entries);
  }

  /** The server reads the text of a Double with a decimal point. @throws RowError if that is a guess. */
  #checkDoubles(values: ReadonlyMap<string, Json>): void {
    for (const { names, isMarkInDoubt } of this.#columns) {
      const [name = ''] = names;
      const value = values.get(name);
      if (!isMarkInDoubt || typeof value !== 'string' || !hasTwoReadings(value)) continue;
      if (/Double$/.test(String(values.get(`${name}@odata.type`) ?? values.get(`${name}@type`))))
        throw new RowError(`the point of '${value}' in column '${name}' may group digits; see --decimal`);
    }
  }

  #inferred(cell: Cell, column: Column, line: number): Json | undefined {
    const { type, names, mark = this.#mark, isMarkInDoubt = false } = column;
    if (type !== undefined && type !== 'text')
      return valueOfType(cell, { name: String(names[0]), type, api: this.#options.api, mark, isMarkInDoubt });
    const { isForKeys, isSpaced } = this.#reading;
    const value = this.#trimmed(cell, column, line);
    if (cell.padded === undefined || isSpaced || isForKeys) return value;
    // Spaces belong to a text, as in a workbook. Around another value, or in its place, they mean nothing.
    const isText = value === undefined ? column.isText : typeof value === 'string';
    return isText ? unescapeFormula(cell.padded) : value;
  }

  /** Whether a cell that spells an array or object is text all the same. */
  #isPlainlyText({ text, isQuoted }: Cell, { quoted }: Column): boolean {
    const { isForKeys, isSheet, delimiter } = this.#reading;
    if (isForKeys) return false;
    // Quotes that a cell does not need mark it as text.
    const isMarked = isQuoted && !/["\r\n,;]/.test(text) && !text.includes(delimiter);
    // In a sheet, as in its CSV file, the other cells of the column decide.
    return (isSheet ? quoted.proofOfText !== undefined : isMarked) || this.#options.api === 'table';
  }

  #trimmed(cell: Cell, column: Column, line: number): Json | undefined {
    const { text, isQuoted, number } = cell;
    if (text === '' && !isQuoted) return undefined;
    if (isQuoted && text.startsWith("'") && needsTextMark(text, this.#options.api)) return text.slice(1);
    if (/^[[{]/.test(text) && this.#isPlainlyText(cell, column)) return text;
    const isMongo = this.#options.api === 'mongo';
    const $oid = isMongo ? OBJECT_ID.exec(text)?.[1] : undefined;
    if ($oid !== undefined) return { $oid };
    const long = isMongo && !isQuoted && !column.isText && number === undefined ? longIn(text) : undefined;
    if (long !== undefined) return long;
    if (!isQuoted && !column.isText && column.mark !== 'comma') {
      if (number !== undefined) return number;
      // MongoDB tells the double 5.0 from the integer.
      const isExact = this.#quotesAllText || (isMongo && text.endsWith('.0'));
      if (isExact && JSON_NUMBER.test(text) && Number.isFinite(Number(text))) return parseExact(text);
    }
    const value = column.isMarkInDoubt && hasTwoReadings(text) ? text : this.#valueOf(text, column, isQuoted);
    if (!column.isText && !column.hasNote) this.#noteDoubt(column, { line, text }, value);
    return value;
  }

  #valueOf(text: string, column: Column, isMarkedText: boolean): Json {
    if (column.isVerbatim) return unescapeFormula(text);
    if (column.isText) return text === 'null' && !isMarkedText ? null : unescapeFormula(text);
    const mark = column.mark ?? this.#mark ?? 'point';
    const knownMark = isMarkedText ? this.#options.decimal : column.mark;
    const grouped = knownMark && groupedNumberIn(text, knownMark);
    if (grouped !== undefined) return grouped;
    const hasExponent = this.#surveyOf(column).hasFractions && BARE_EXPONENT.test(text);
    if (!isMarkedText && hasExponent) return numberIn(text.replace(/e/i, 'e+'), 'point') ?? text;
    if (!isMarkedText) return typedValue(text, mark);
    // A decimal comma needs its quotes in a comma-separated file.
    return (text.includes(',') ? numberIn(text, mark) : undefined) ?? textOrNested(text);
  }

  #noteDoubt(column: Column, { line, text }: Located, value: Json): void {
    const mayBeNumber =
      this.#surveyOf(column).hasNumbers || FORMATTED_NUMBER.test(text) || BARE_EXPONENT.test(text);
    column.hasNote = typeof value === 'string' && mayBeNumber && /\D/.test(text);
    if (column.hasNote)
      this.#options.note(
        `line ${line}: '${text}' in column '${column.names[0]}' stays text; ${this.#advice}`,
      );
  }
}
