/** Finds the delimiter and the header of a CSV file. */
import { CommandError } from '../../terminal.ts';
import type { FindingOptions } from '../findings.ts';
import type { Cell, CsvRecord, RecordSource } from './csv-records.ts';
import { unescapeFormula } from './csv-values.ts';

export interface CsvLayout {
  readonly delimiter: string;
  /** The rows are the records below this line; 0 in a file without a header. */
  readonly headerLine: number;
  /** One for each column, all different. */
  readonly names: readonly string[];
  /** The first record has only quoted cells, so the file may quote all of them. */
  readonly startsQuoted: boolean;
  /** The first record has a space after each delimiter, so the spaces around a cell are no data. */
  readonly isSpaced: boolean;
}

export interface LayoutOptions extends FindingOptions {
  readonly delimiter?: string | undefined;
  readonly headerLine?: number | undefined;
  /** The error for a header that looks like data. Without it, such a header only gets a note. */
  readonly headerlessError?: string | undefined;
  /** Neither the file's name nor a flag says that it is CSV, so its text must show that. */
  readonly isInDoubt?: boolean;
  /** Comma-separated names of the columns. The file then has no header, unless `headerLine` is given. */
  readonly columns?: string | undefined;
  /** Tells the user of a guess. */
  readonly note: (message: string) => void;
}

interface Sampled extends CsvRecord {
  readonly cells: readonly Cell[];
}

/** The start of the file, read with one delimiter. */
interface Reading {
  readonly delimiter: string;
  readonly records: readonly Sampled[];
  /** How many records have more than one cell. */
  readonly splitCount: number;
  /** The median number of non-empty cells in a record. */
  readonly width: number;
  readonly header: Sampled | undefined;
  readonly rows: readonly Sampled[];
}

const SAMPLE_RECORDS = 50;
/** A heading of at most four words. */
const NAME = /^(?![#/-]|\[.*\]$)[^\s=<>{}]+(?<![:!])( [^\s=<>{}]+){0,3}(?<![:!])$/;
/** A number, date, truth value or mail address. Years are left out: they often head columns. */
const DATA_CELL =
  /^(?!(?:19|20)\d\d$)(?:-?\d[\d.,]*|\d+[-/]\d+[-/]\d.*|true|false|[^@\s]+@(?!odata\.type$)[^@\s]+\.\w+)$/i;

/** @throws CommandError when there is no header, or it has a name twice. */
export function findLayout(file: RecordSource, options: LayoutOptions): CsvLayout {
  const { columns, note } = options;
  const given = file.isSheet ? ',' : givenDelimiter(options);
  const delimiters = given === undefined ? [',', ';', '\t', '|'] : [given];
  const readings = delimiters.map((delimiter) => read(file, delimiter, options));
  const { delimiter, records, header, rows } = chooseReading(readings, note);
  if (header === undefined) throw new CommandError(`${file.path} has no header row`);
  const headerLine = columns !== undefined && options.headerLine === undefined ? 0 : header.line;
  options.found?.({ delimiter, headerLine });
  if (options.isInDoubt && !isTable(header, rows, records.length))
    throw new CommandError(
      `${file.path} is in no format that import reads; if it is delimited text, pass --format csv`,
    );
  const { line, cells } = header;
  const startsQuoted = !file.isSheet && cells.every(({ text, isQuoted }) => isQuoted || text === '');
  const style = { startsQuoted, isSpaced: isSpaced(header, delimiter) };
  if (columns !== undefined) {
    const headings = columns.split(',').map((name) => name.trim());
    const names = namesOf(headings, (name) => `--columns has '${name}' twice`);
    return { delimiter, headerLine, names, ...style };
  }
  if (header !== records[0])
    note(`the header is line ${line}, and the lines above are skipped; see --header-line`);
  const seemsHeaderless = options.headerLine === undefined && (hasData(header) || recursIn(header, rows));
  if (seemsHeaderless && options.headerlessError !== undefined)
    throw new CommandError(options.headerlessError);
  if (seemsHeaderless)
    note(
      `line ${line} is taken as the header, but looks like data; if it is, add a header or give --columns`,
    );
  const names = namesOf(
    // The reader of CSV has trimmed the cells that have no quotes.
    headingsOf(header, rows).map((heading) => (file.isSheet ? heading.trim() : heading)),
    (name) =>
      `the header in line ${line} has '${name}' twice; rename one, or see --header-line and --columns`,
  );
  return { delimiter, headerLine, names, ...style };
}

export function isSpaced({ text = '' }: CsvRecord, delimiter: string): boolean {
  const [, ...others] = text.split(delimiter).filter((cell) => cell.trim() !== '');
  return others.length > 0 && others.every((cell) => cell.startsWith(' '));
}

/** Prose, code and settings have delimiters too, but no row of names above rows of the same width. */
function isTable({ cells }: Sampled, rows: readonly Sampled[], recordCount: number): boolean {
  const headings = cells.filter(({ text }) => text !== '');
  const fitCount = rows.filter(
    (row) => row.cells.length >= headings.length && filledCount(row) <= cells.length,
  ).length;
  if (rows.length === 0 && recordCount > 1) return false;
  const isCode = headings.length === 1 && rows.some((row) => / = /.test(row.cells[0]?.text ?? ''));
  if (!isCode && headings.every(({ text }) => NAME.test(text))) return fitCount * 2 >= rows.length;
  const isSetting = /^[\w.-]+(: | ?= ?)\S/.test(cells[0]?.text ?? '');
  return !isSetting && headings.length > 1 && fitCount > 0 && fitCount >= rows.length * 0.75;
}

export function givenDelimiter({ delimiter }: LayoutOptions): string | undefined {
  return delimiter?.replace(/^(tab|\\t)$/, '\t');
}

function read(file: RecordSource, delimiter: string, { headerLine, columns }: LayoutOptions): Reading {
  const records = sample(file, delimiter, headerLine ?? 1);
  const split = records.filter(({ cells }) => cells.length > 1);
  // If a delimiter occurs in few rows, it is taken for text in a file of one column.
  const splitCount = split.length * 3 < records.length ? 0 : split.length;
  const width = splitCount === 0 ? 1 : medianWidth(split);
  const header = headerLine === undefined && columns === undefined ? findHeader(records, width) : records[0];
  const rows = records.filter(({ line }) => line > (header?.line ?? 0));
  return { delimiter, records, splitCount, width, header, rows };
}

function chooseReading(readings: readonly Reading[], note: LayoutOptions['note']): Reading {
  const widest = readings.reduce((best, other) =>
    (other.splitCount - best.splitCount || other.width - best.width) > 0 ? other : best,
  );
  const rival = readings.find((other) => other !== widest && fits(other));
  if (rival === undefined) return widest;
  // Text and numbers hold commas far more often than the other delimiters.
  const isRivalLikelier = widest.delimiter === ',' && (rival.width >= widest.width || hasProseCommas(rival));
  const [chosen, other] = isRivalLikelier ? [rival, widest] : [widest, rival];
  const nameOf = ({ delimiter }: Reading) => (delimiter === '\t' ? 'tab' : `'${delimiter}'`);
  // With decimal commas, a comma splits every row but the header, and would take the first row for it.
  if (fits(other) && (other.header?.line ?? 0) <= (chosen.header?.line ?? 0))
    note(`the delimiter is taken to be ${nameOf(chosen)}, but ${nameOf(other)} fits too; see --delimiter`);
  return chosen;
}

/** Whether the delimiter splits the header, and nine rows of ten into as many cells. */
function fits({ header, rows, splitCount }: Reading): boolean {
  const count = header?.cells.length ?? 0;
  const equalCount = rows.filter(({ cells }) => cells.length === count).length;
  return splitCount > 0 && count > 1 && equalCount > 0 && equalCount >= rows.length * 0.9;
}

/** Whether each comma in the header is followed by a space. */
function hasProseCommas({ header }: Reading): boolean {
  return header?.cells.every(({ text }) => !/,\S/.test(text)) === true;
}

function sample(file: RecordSource, delimiter: string, fromLine: number): Sampled[] {
  const records: Sampled[] = [];
  for (const record of file.records(delimiter)) {
    const { line, cells = [] } = record;
    const isExcelHint = line === 1 && /^sep=.?$/i.test(cells[0]?.text ?? '');
    if (line >= fromLine && !isExcelHint) records.push({ ...record, cells });
    if (records.length === SAMPLE_RECORDS) break;
  }
  return records;
}

function filledCount({ cells }: Sampled): number {
  return cells.filter(({ text }) => text !== '').length;
}

function medianWidth(records: readonly Sampled[]): number {
  // The comments above a short table can outnumber its rows.
  const others = records.filter(({ cells }) => !cells[0]?.text.startsWith('# '));
  const rows = others.length > 0 ? others : records;
  return rows.map(filledCount).sort((a, b) => a - b)[(rows.length - 1) >> 1] ?? 1;
}

function hasData({ cells }: Sampled): boolean {
  return cells.some(({ text }) => DATA_CELL.test(text));
}

function hasIdHeading({ cells }: Sampled): boolean {
  return cells.some(({ text }) => /^[_~]?id$/i.test(text));
}

/** Whether a cell of the record occurs again in its column, as values do and headings do not. */
function recursIn({ cells }: Sampled, rows: readonly Sampled[]): boolean {
  return cells.some(({ text }, at) => text !== '' && rows.some((row) => row.cells[at]?.text === text));
}

/**
 * Skips title lines, which fill fewer cells than a typical row. A header with unnamed columns does so too, so
 * the record above the first full one is a candidate as well.
 */
function findHeader(records: readonly Sampled[], width: number): Sampled | undefined {
  const at = records.findIndex((record) => {
    const unnamed = record.cells[0]?.text === '' && filledCount(record) > 1 ? 1 : 0;
    return filledCount(record) + unnamed >= width || hasIdHeading(record);
  });
  const [above, full] = [records[at - 1], records[at]];
  if (above === undefined || full === undefined || hasIdHeading(full)) return full;
  if (above.cells.length < width || filledCount(above) < 2 || hasData(above)) return full;
  const [below] = records.slice(at + 1);
  // Where the rows are all text, only its shape tells a header from a title.
  const isAllText = below === undefined || !hasData(below);
  const spansColumns = above.cells[width - 1]?.text !== '' && filledCount(above) * 2 > width;
  return hasData(full) || (isAllText && spansColumns) ? above : full;
}

/** The column headings. Empty ones at the end are dropped, unless most rows fill those columns. */
function headingsOf({ cells }: Sampled, rows: readonly Sampled[]): string[] {
  const headings = cells.map(({ text }) => unescapeFormula(text));
  const isFilled = (at: number) => rows.filter((row) => row.cells[at]?.text).length * 2 > rows.length;
  while (headings.at(-1) === '' && !isFilled(headings.length - 1)) headings.pop();
  return headings;
}

function namesOf(headings: readonly string[], describeRepeat: (name: string) => string): string[] {
  const twice = headings.find((name, at) => name !== '' && headings.indexOf(name) !== at);
  if (twice !== undefined) throw new CommandError(describeRepeat(twice));
  return headings.map((heading, at) => {
    let name = heading || `column${at + 1}`;
    while (heading === '' && headings.includes(name)) name += '_';
    return name;
  });
}
