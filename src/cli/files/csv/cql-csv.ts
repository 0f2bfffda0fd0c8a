/** The CSV of cqlsh's `COPY`: a backslash escapes, a header is optional, and the table types the cells. */

import { CommandError } from '../../terminal.ts';
import { type BadRow, type Located, RowError, rowOrProblem, TextFile } from '../text-file.ts';
import { givenDelimiter, isSpaced, type LayoutOptions } from './csv-layout.ts';
import { fitsWidth, type QuoteOptions, type TableShape, withQuoteRule } from './csv-quotes.ts';
import {
  type Cell,
  type CsvRecord,
  csvSource,
  RECORD_CHARACTERS_MAX,
  type RecordSource,
} from './csv-records.ts';
import {
  agreedMark,
  type DecimalMark,
  decimalMarkIn,
  escapeFormula,
  hasTwoReadings,
  unescapeFormula,
} from './csv-values.ts';

/** A column of a Cassandra table. `member` is its name in a row's JSON. */
export interface CqlColumn {
  readonly name: string;
  readonly member: string;
  readonly type: string;
}

export interface CqlOptions extends LayoutOptions, QuoteOptions {
  /** Whether a backslash escapes; detected unless given. */
  readonly escapes?: boolean | undefined;
  readonly decimal?: DecimalMark | undefined;
  /** False: an apostrophe before a formula is data. */
  readonly formulaGuard?: boolean;
}

interface CqlLayout extends TableShape {
  readonly header: CsvRecord | undefined;
  readonly columns: readonly CqlColumn[];
}

/** A header is looked for in this many records. */
const SAMPLE_RECORDS = 50;
const INTEGER_TYPE = /int$|^counter$/;
const NUMBER_TYPE = /int$|^(counter|decimal|double|float)$/;
/** CQL would count these days from over five million years ago. */
const SERIAL_DATE = /^\s*\d{1,5}\s*$/;

const isText = (type: string | undefined) => type === 'text' || type === 'ascii';

/**
 * One line of the file. An empty cell is null, and `""` the empty string. With `guarded`, the columns of the
 * cells, a spreadsheet finds no formula in the line. Without `escapes`, the line is plain CSV.
 */
export function cqlRecord(
  cells: readonly (string | null)[],
  delimiter: string,
  guarded?: readonly CqlColumn[],
  escapes = true,
): string {
  const textOf = (cell: string, at: number) => {
    const text = isText(guarded?.[at]?.type) ? escapeFormula(cell) : cell;
    // A spreadsheet ends the quotation at `\"`, and may begin a new cell at the next separator.
    const hidesFormula = guarded !== undefined && hasFormulaAfterSeparator(cell);
    const quote = hidesFormula || !escapes ? '""' : '\\"';
    const escaped = (escapes ? text.replaceAll('\\', '\\\\') : text).replaceAll('"', quote);
    const isQuoted =
      text !== cell || hidesFormula || cell.includes(delimiter) || /^$|["\r\n]|^\s|\s$/.test(cell);
    return isQuoted ? `"${escaped}"` : escaped;
  };
  return `${cells.map((cell, at) => (cell === null ? '' : textOf(cell, at))).join(delimiter)}\r\n`;
}

function hasFormulaAfterSeparator(text: string): boolean {
  const [, ...parts] = text.split(/[,;\t\r\n]/);
  return parts.some((part) => escapeFormula(part) !== part && !/^\s*-[\d.]+[\]})]*$/.test(part));
}

function escapedSource(file: TextFile): RecordSource {
  function* records(delimiter: string): Generator<CsvRecord> {
    let open: Located | undefined;
    for (const { line, text } of file.lines()) {
      const record = { line: open?.line ?? line, text: (open?.text ?? '') + text };
      const staysOpen = open !== undefined && cellsOf(`"${text}`, delimiter) === undefined;
      const cells = staysOpen ? undefined : cellsOf(record.text, delimiter);
      open = cells === undefined && record.text.length < RECORD_CHARACTERS_MAX ? record : undefined;
      if (open === undefined && cells?.every((cell) => cell.text.trim() === '' && !cell.isQuoted) !== true)
        yield { ...record, cells };
    }
    if (open !== undefined) yield { ...open, cells: undefined };
  }
  return { path: file.path, isSheet: false, records };
}

/** Undefined if a quote is open at the end. Spreadsheets double a quote, and escape no backslash. */
function cellsOf(record: string, delimiter: string): Cell[] | undefined {
  const line = record.replace(/\r?\n$|\r$/, '');
  const isPlain = (character?: string) => character !== '"' && character !== '\\' && character !== delimiter;
  const cells: Cell[] = [];
  let [text, isQuoted, isOpen] = ['', false, false];
  for (let at = 0; at < line.length; at++) {
    const [character, next] = [line[at], line[at + 1]];
    const isEscape = character === '\\' && (next === '\\' || next === '"' || next === delimiter);
    if (isEscape || (isOpen && character === '"' && next === '"')) text += line[++at];
    else if (character === '"' && isOpen) isOpen = false;
    else if (character === '"' && !isQuoted && text.trim() === '')
      [text, isQuoted, isOpen] = ['', true, true];
    else if (character !== delimiter || isOpen) {
      const from = at;
      while (at + 1 < line.length && isPlain(line[at + 1])) at++;
      text += line.slice(from, at + 1);
    } else {
      cells.push({ text, isQuoted });
      [text, isQuoted] = ['', false];
    }
  }
  return isOpen ? undefined : [...cells, { text, isQuoted }];
}

function sampleOf(source: RecordSource, delimiter: string): CsvRecord[] {
  const sample: CsvRecord[] = [];
  for (const record of source.records(delimiter)) if (sample.push(record) === SAMPLE_RECORDS) break;
  return sample;
}

function namesIn({ cells = [] }: CsvRecord): string[] {
  const names = cells.map(({ text }) => unescapeFormula(text.trim()));
  return names.slice(0, names.findLastIndex((name) => name !== '') + 1);
}

/**
 * Each row as JSON, with its cells as strings.
 * @throws CommandError for a column that the table lacks, and for a file with two readings.
 */
export function cqlRows(
  file: TextFile | RecordSource,
  table: readonly CqlColumn[],
  options: CqlOptions,
): Iterable<Located | BadRow> {
  const shapeOf = (source: RecordSource) => layoutOf(source, table, { ...options, note: () => undefined });
  const source =
    file instanceof TextFile
      ? withQuoteRule(file, quotedSource(file, shapeOf, options), shapeOf, options)
      : file;
  return rowsOf(source, layoutOf(source, table, options), options);
}

/** cqlsh doubles each backslash, and other programs do not. @throws CommandError if that leaves a doubt. */
function quotedSource(
  file: TextFile,
  shapeOf: (source: RecordSource) => CqlLayout,
  { escapes, quotes, isSeed }: CqlOptions,
): RecordSource {
  const [escaped, plain] = [escapedSource(file), csvSource(file)];
  if (escapes && quotes === false) throw new CommandError('--escapes does not apply with --no-quotes');
  if (escapes !== undefined) return escapes ? escaped : plain;
  if (quotes === false || !file.includes('\\')) return escaped;
  const { delimiter, header, width } = shapeOf(escaped);
  const misfitsOf = (source: RecordSource) => {
    let count = 0;
    for (const { cells } of source.records(delimiter)) count += Number(!fitsWidth(cells, width));
    return count;
  };
  let [firstLine, hasSingle] = [0, false];
  for (const { line, text } of file.lines())
    for (const [, next] of text.matchAll(/\\(.?)/g)) {
      firstLine ||= line;
      hasSingle ||= next !== '\\' && next !== '"' && next !== delimiter;
    }
  // cqlsh and export write no byte order mark, and a header only on request.
  const isOfSpreadsheet = hasSingle || file.hasMark;
  if (!isOfSpreadsheet && header === undefined && misfitsOf(escaped) === 0) return escaped;
  const lead = misfitsOf(plain) - misfitsOf(escaped);
  if (lead !== 0) return lead > 0 ? escaped : plain;
  if (isOfSpreadsheet) return plain;
  if (header === undefined || isSeed) return escaped;
  throw new CommandError(
    `${file.path}, line ${firstLine}: a backslash may be an escape or text; ` +
      'see --escapes for a file of cqlsh, and --no-escapes for any other',
  );
}

function layoutOf(source: RecordSource, table: readonly CqlColumn[], options: CqlOptions): CqlLayout {
  const find = (name: string) =>
    table.find((one) => one.name === name) ?? table.find((one) => one.name === name.toLowerCase());
  const isHeader = (record: CsvRecord) => {
    if (options.headerLine !== undefined) return record.line >= options.headerLine;
    const names = namesIn(record);
    const known = new Set(names.flatMap((name) => find(name) ?? []));
    return known.size * 2 > names.length && known.has(table[0] as CqlColumn);
  };
  const given = givenDelimiter(options);
  const readings = (given === undefined ? [',', ';', '\t', '|'] : [given]).map((delimiter) => {
    const sample = sampleOf(source, delimiter);
    const header = sample.find(isHeader);
    const fitting = sample.filter(
      ({ cells = [] }) => cells.length === (header?.cells?.length ?? table.length),
    );
    return {
      delimiter,
      sample,
      header,
      score: (header ? namesIn(header).length * SAMPLE_RECORDS : 0) + fitting.length,
    };
  });
  const { delimiter, sample, header } = readings.reduce((best, one) => (one.score > best.score ? one : best));
  const headerLine = header?.line ?? 0;
  options.found?.({ delimiter, headerLine });
  if (header !== undefined && header !== sample[0])
    options.note(`the header is line ${header.line}, and the lines above are skipped; see --header-line`);
  const names = options.columns?.split(',').map((name) => name.trim()) ?? (header && namesIn(header));
  const columns = names?.map((name) => {
    const column = find(name);
    if (column !== undefined) return column;
    throw new CommandError(
      `the table has no column '${name}', only ${table.map((one) => one.name).join(', ')}`,
    );
  });
  const width = (columns ?? table).length;
  return { delimiter, header, headerLine, columns: columns ?? table, width };
}

/** Undefined if the file could have either mark, and does not show which. */
function decimalMarkOf(
  source: RecordSource,
  layout: CqlLayout,
  options: CqlOptions,
): DecimalMark | undefined {
  const { delimiter, header, columns } = layout;
  if (options.decimal !== undefined || source.isSheet || delimiter === ',') return options.decimal ?? 'point';
  const marks = new Set<DecimalMark | undefined>();
  for (const { cells = [] } of source.records(delimiter))
    for (const [at, { type }] of columns.entries())
      if (NUMBER_TYPE.test(type)) marks.add(decimalMarkIn(cells[at]?.text.trim() ?? ''));
  const isOfCqlsh = header === undefined && delimiter !== ';' && !marks.has('comma');
  return agreedMark(marks) ?? (isOfCqlsh || options.isSeed ? 'point' : undefined);
}

/** As CQL spells the value. @throws RowError */
function literalOf(text: string, { name, type }: CqlColumn, mark: DecimalMark | undefined): string {
  if (type === 'date' && SERIAL_DATE.test(text))
    throw new RowError(`column ${name} has a spreadsheet's number of days; write it as yyyy-mm-dd`);
  if (!NUMBER_TYPE.test(type)) return text;
  if (mark === undefined && hasTwoReadings(text))
    throw new RowError(`the point of '${text}' in column ${name} may group digits; see --decimal`);
  const hasComma = mark === 'comma' && /^-?(\d*|\d{1,3}(\.\d{3})+)(,\d+)?(e[+-]?\d+)?$/i.test(text);
  const number = hasComma ? text.replaceAll('.', '').replace(',', '.') : text;
  return INTEGER_TYPE.test(type) ? number.replace(/\.0+$/, '') : number;
}

function* rowsOf(source: RecordSource, layout: CqlLayout, options: CqlOptions): Generator<Located | BadRow> {
  const { delimiter, header, headerLine, columns, width } = layout;
  const unguard = options.formulaGuard === false ? (text: string) => text : unescapeFormula;
  const mark = decimalMarkOf(source, layout, options);
  options.found?.({ decimal: mark });
  // cqlsh keeps a text's leading space, so only a header can show that it belongs to the delimiter.
  const space = header !== undefined && isSpaced(header, delimiter) ? /^ / : /^/;
  const memberOf = (column: CqlColumn, { text, isQuoted, padded = text }: Cell): string | null => {
    if (!isText(column.type)) return literalOf(text.trim(), column, mark) || null;
    // Export quotes each cell that it guards, so the apostrophe of a bare cell is data.
    return isQuoted ? unguard(text) : padded.replace(space, '') || null;
  };
  for (const { line, cells } of source.records(delimiter)) {
    if (line <= headerLine) continue;
    yield rowOrProblem(line, () => {
      if (cells === undefined) throw new RowError('its quotes do not match');
      if (!fitsWidth(cells, width))
        throw new RowError(`it has ${cells.length} cells for ${columns.map(({ name }) => name).join(', ')}`);
      const members = columns.map((column, at) => [column.member, memberOf(column, cells[at] as Cell)]);
      return JSON.stringify(Object.fromEntries(members));
    });
  }
}
