/** CSV records with their line numbers. Each is parsed alone, so that a stray quote spoils only one. */

import { CsvError, parse } from 'csv-parse/sync';
import { escapeFormula } from './csv-values.ts';
import type { Located, TextFile } from './text-file.ts';

export interface Cell {
  readonly text: string;
  readonly isQuoted: boolean;
  /** Of a workbook's cell that holds a number. */
  readonly number?: number;
}

export interface CsvRecord {
  readonly line: number;
  /** Undefined when the record's quotes do not match. */
  readonly cells: readonly Cell[] | undefined;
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

/** For a file without the formula guard: doubles each apostrophe that the reader of the cells removes. */
export function keepingApostrophes(source: RecordSource): RecordSource {
  const kept = (cell: Cell): Cell =>
    cell.text.startsWith("'") ? { ...cell, text: escapeFormula(cell.text) } : cell;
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
      const cells = parseRecord(first.text, delimiter) ?? parseMultiline(first.text, delimiter, next, unread);
      if (cells === undefined || cells.some(({ text }) => text !== '')) yield { line: first.line, cells };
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
): Cell[] | undefined {
  const taken: Located[] = [];
  let text = start;
  for (let isOpen = endsInQuotes(start, delimiter, false); isOpen && text.length < RECORD_CHARACTERS_MAX; ) {
    const line = next();
    if (line === undefined) break;
    taken.push(line);
    text += line.text;
    isOpen = endsInQuotes(line.text, delimiter, true);
  }
  const cells = parseRecord(text, delimiter);
  if (cells === undefined) for (const line of taken.reverse()) unread.push(line);
  return cells;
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

function parseRecord(text: string, delimiter: string, isRelaxed = false): Cell[] | undefined {
  // Setting up a parser takes longer than importing the row.
  if (!text.includes('"'))
    return text.split(delimiter).map((cell) => ({ text: cell.trim(), isQuoted: false }));
  const cells: Cell[] = [];
  try {
    const records = parse(text, {
      delimiter,
      trim: true,
      relax_quotes: isRelaxed,
      cast: (cell, { quoting }) => cells.push({ text: cell, isQuoted: quoting }),
    });
    return records.length === 1 ? cells : undefined;
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    // A quote inside an unquoted cell, as in: 5" disk.
    return error.code === 'INVALID_OPENING_QUOTE' && !isRelaxed
      ? parseRecord(text, delimiter, true)
      : undefined;
  }
}
