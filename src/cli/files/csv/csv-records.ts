/** CSV records with their line numbers. Each is parsed alone, so that a stray quote spoils only one. */

import { CsvError, parse } from 'csv-parse/sync';
import type { Located, TextFile } from '../text-file.ts';
import { escapeFormula } from './csv-values.ts';

export interface Cell {
  /** Without the spaces around an unquoted cell. */
  readonly text: string;
  readonly isQuoted: boolean;
  /** Of an unquoted cell with spaces around it: the whole cell. */
  readonly padded?: string;
  /** Of a workbook's cell that holds a number. */
  readonly number?: number;
}

export interface CsvRecord {
  readonly line: number;
  /** Undefined when the record's quotes do not match. */
  readonly cells: readonly Cell[] | undefined;
  /** Its lines in a file of text. */
  readonly text?: string;
}

/** A CSV file, or a sheet of a workbook. */
export interface RecordSource {
  readonly path: string;
  /** A sheet has no delimiter, and a cell counts as quoted if its type is text. */
  readonly isSheet: boolean;
  records(delimiter: string): Iterable<CsvRecord>;
}

export function csvSource(file: TextFile): RecordSource {
  return { path: file.path, isSheet: false, records: (delimiter) => csvRecords(file.lines(), delimiter) };
}

/** Each line is a record, and a quote is text like any other. */
export function unquotedSource(file: TextFile): RecordSource {
  function* records(delimiter: string): Generator<CsvRecord> {
    for (const { line, text } of file.lines()) {
      const cells = unquotedCells(text, delimiter);
      if (cells.some((cell) => cell.text !== '')) yield { line, cells, text };
    }
  }
  return { path: file.path, isSheet: false, records };
}

export function unquotedCells(line: string, delimiter: string): Cell[] {
  const end = line.length - (line.endsWith('\r\n') ? 2 : Number(line.endsWith('\n') || line.endsWith('\r')));
  return line.slice(0, end).split(delimiter).map(unquotedCell);
}

export function unquotedCell(padded: string): Cell {
  const text = padded.trim();
  return text.length === padded.length ? { text, isQuoted: false } : { text, isQuoted: false, padded };
}

/** For a file without the formula guard: doubles each apostrophe that the reader of the cells removes. */
export function keepingApostrophes(source: RecordSource): RecordSource {
  const kept = (cell: Cell): Cell =>
    (cell.padded ?? cell.text).startsWith("'")
      ? {
          ...cell,
          text: escapeFormula(cell.text),
          ...(cell.padded && { padded: escapeFormula(cell.padded) }),
        }
      : cell;
  function* records(delimiter: string): Generator<CsvRecord> {
    for (const { line, cells } of source.records(delimiter)) yield { line, cells: cells?.map(kept) };
  }
  return { ...source, records };
}

/** Four times the largest row of any API. A quote that is still open at this length is stray. */
export const RECORD_CHARACTERS_MAX = 64 << 20;

/** The records that have content. After a malformed one, reading continues in the line below its first. */
function* csvRecords(lines: Generator<Located>, delimiter: string): Generator<CsvRecord> {
  const unread: Located[] = [];
  const next = (): Located | undefined => unread.pop() ?? lines.next().value;
  try {
    for (let first = next(); first !== undefined; first = next()) {
      const single = parseRecord(first.text, delimiter);
      const { cells, text } = single
        ? { cells: single, text: first.text }
        : parseMultiline(first.text, delimiter, next, unread);
      if (cells === undefined || cells.some((cell) => cell.text !== ''))
        yield { line: first.line, cells, text };
    }
  } finally {
    lines.return(undefined);
  }
}

/** Adds lines until the quotes match; puts them on `unread` if that gives no record. */
function parseMultiline(
  start: string,
  delimiter: string,
  next: () => Located | undefined,
  unread: Located[],
): { cells: Cell[] | undefined; text: string } {
  const taken: Located[] = [];
  let text = start;
  for (let isOpen = endsInQuotes(start, delimiter, false); isOpen && text.length < RECORD_CHARACTERS_MAX;) {
    const line = next();
    if (line === undefined) break;
    taken.push(line);
    text += line.text;
    isOpen = endsInQuotes(line.text, delimiter, true);
  }
  const cells = parseRecord(text, delimiter);
  if (cells === undefined) for (const line of taken.reverse()) unread.push(line);
  return { cells, text: cells === undefined ? start : text };
}

/** Whether a quoted cell is open at the end of the line. Only a quote that begins a cell opens one. */
function endsInQuotes(line: string, delimiter: string, startsInQuotes: boolean): boolean {
  let isOpen = startsInQuotes;
  let from = 0;
  for (let at = line.indexOf('"'); at >= 0; at = line.indexOf('"', from)) {
    if (!isOpen) {
      const before = line.slice(from, at).split(delimiter);
      isOpen = (before.length > 1 || from === 0) && before.at(-1)?.trim() === '';
    } else if (line[at + 1] === '"') at++;
    else isOpen = false;
    from = at + 1;
  }
  return isOpen;
}

/** The parser finds a quote behind spaces only if it trims all cells. This gives the unquoted theirs back. */
function withPadding(cells: readonly Cell[], record: string, delimiter: string): Cell[] {
  const pieces = unquotedCells(record, delimiter);
  let at = 0;
  return cells.map((cell) => {
    if (!cell.isQuoted) return pieces[at++] ?? cell;
    at += cell.text.split(delimiter).length;
    return cell;
  });
}

function parseRecord(text: string, delimiter: string, isRelaxed = false): Cell[] | undefined {
  // Setting up a parser takes longer than importing the row.
  if (!text.includes('"')) return unquotedCells(text, delimiter);
  const cells: Cell[] = [];
  try {
    const records = parse(text, {
      delimiter,
      trim: true,
      relax_quotes: isRelaxed,
      cast: (cell, { quoting }) => cells.push({ text: cell, isQuoted: quoting }),
    });
    return records.length === 1 ? withPadding(cells, text, delimiter) : undefined;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    // A quote inside an unquoted cell, as in: 5" disk.
    return error.code === 'INVALID_OPENING_QUOTE' && !isRelaxed
      ? parseRecord(text, delimiter, true)
      : undefined;
  }
}
