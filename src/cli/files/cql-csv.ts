/** The CSV of cqlsh's `COPY`: a backslash escapes, a header is optional, and the table types the cells. */

import { CommandError } from '../terminal.ts';
import { givenDelimiter, type LayoutOptions } from './csv-layout.ts';
import { type Cell, type CsvRecord, RECORD_CHARACTERS_MAX, type RecordSource } from './csv-records.ts';
import { escapeFormula, unescapeFormula } from './csv-values.ts';
import type { BadRow, Located, TextFile } from './text-file.ts';

/** A column of a Cassandra table. `member` is its name in a row's JSON. */
export interface CqlColumn {
  readonly name: string;
  readonly member: string;
  readonly type: string;
}

/** A header is looked for in this many records. */
const SAMPLE_RECORDS = 50;
const INTEGER_TYPE = /int$|^counter$/;
/** CQL would count these days from over five million years ago. */
const SERIAL_DATE = /^\s*\d{1,5}\s*$/;

const isText = (type: string | undefined) => type === 'text' || type === 'ascii';

/**
 * One line of the file. An empty cell is null, and `""` the empty string. With `guarded`, the columns of the
 * cells, a spreadsheet finds no formula in the line.
 */
export function cqlRecord(
  cells: readonly (string | null)[],
  delimiter: string,
  guarded?: readonly CqlColumn[],
): string {
  const textOf = (cell: string, at: number) => {
    const text = isText(guarded?.[at]?.type) ? escapeFormula(cell) : cell;
    // A spreadsheet ends the quotation at `\"`, and may begin a new cell at the next separator.
    const hidesFormula = guarded !== undefined && hasFormulaAfterSeparator(cell);
    const escaped = text.replaceAll('\\', '\\\\').replaceAll('"', hidesFormula ? '""' : '\\"');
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

export function cqlRecords(file: TextFile): RecordSource {
  function* records(delimiter: string): Generator<CsvRecord> {
    let open: Located | undefined;
    for (const { line, text } of file.lines()) {
      const record = { line: open?.line ?? line, text: (open?.text ?? '') + text };
      const staysOpen = open !== undefined && cellsOf(`"${text}`, delimiter) === undefined;
      const cells = staysOpen ? undefined : cellsOf(record.text, delimiter);
      open = cells === undefined && record.text.length < RECORD_CHARACTERS_MAX ? record : undefined;
      if (open === undefined && cells?.every((cell) => cell.text.trim() === '') !== true)
        yield { line: record.line, cells };
    }
    if (open !== undefined) yield { line: open.line, cells: undefined };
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

/** Each row as JSON, with its cells as strings. @throws CommandError for a column that the table lacks. */
export function cqlRows(
  source: RecordSource,
  table: readonly CqlColumn[],
  options: LayoutOptions & { readonly formulaGuard?: boolean },
): Iterable<Located | BadRow> {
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
  const unguard = options.formulaGuard === false ? (text: string) => text : unescapeFormula;
  return rowsOf(source.records(delimiter), columns ?? table, header, unguard);
}

function* rowsOf(
  records: Iterable<CsvRecord>,
  columns: readonly CqlColumn[],
  header: CsvRecord | undefined,
  unguard: (text: string) => string,
): Generator<Located | BadRow> {
  // cqlsh keeps a text's leading space, so only a header can show that it belongs to the delimiter.
  const isSpaced = header?.cells?.[1]?.text.startsWith(' ') === true;
  for (const { line, cells } of records) {
    if (line <= (header?.line ?? 0)) continue;
    const serial = columns.find(
      ({ type }, at) => type === 'date' && SERIAL_DATE.test(cells?.[at]?.text ?? ''),
    );
    if (cells === undefined) yield { line, problem: 'its quotes do not match' };
    else if (serial !== undefined)
      yield {
        line,
        problem: `column ${serial.name} has a spreadsheet's number of days; write it as yyyy-mm-dd`,
      };
    else if (cells.length < columns.length || cells.slice(columns.length).some(({ text }) => text !== ''))
      yield {
        line,
        problem: `it has ${cells.length} cells for ${columns.map(({ name }) => name).join(', ')}`,
      };
    else {
      const members = columns.map(({ member, type }, at) => {
        const { text, isQuoted } = cells[at] as Cell;
        // Export quotes each cell that it guards, so the apostrophe of a bare cell is data.
        if (isText(type))
          return [member, isQuoted ? unguard(text) : (isSpaced ? text.replace(/^ /, '') : text) || null];
        return [member, (INTEGER_TYPE.test(type) ? text.trim().replace(/\.0+$/, '') : text.trim()) || null];
      });
      yield { line, text: JSON.stringify(Object.fromEntries(members)) };
    }
  }
}
