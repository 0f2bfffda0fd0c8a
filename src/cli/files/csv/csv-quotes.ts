/**
 * Decides what a quote means between tabs or bars. Spreadsheets quote such cells as in CSV. Databases and
 * public data sets quote nothing, so a quote that begins one of their cells would swallow the lines below it.
 */
import { CommandError } from '../../terminal.ts';
import type { TextFile } from '../text-file.ts';
import { type Cell, type RecordSource, unquotedCells, unquotedSource } from './csv-records.ts';

export interface QuoteOptions {
  /** Whether a quote begins a quoted cell; detected unless given. */
  readonly quotes?: boolean | undefined;
  readonly isSeed?: boolean | undefined;
  readonly note: (message: string) => void;
}

export interface TableShape {
  readonly delimiter: string;
  /** The rows are the records below this line. */
  readonly headerLine: number;
  readonly width: number;
}

/** Whether a row has a cell for each column, and no content beyond them. */
export function fitsWidth(cells: readonly Cell[] | undefined, width: number): boolean {
  return cells !== undefined && cells.length >= width && cells.slice(width).every(({ text }) => text === '');
}

/** `quoted`, or the file's lines as they are. @throws CommandError if both fit, and give different rows. */
export function withQuoteRule(
  file: TextFile,
  quoted: RecordSource,
  shapeOf: (quoted: RecordSource) => TableShape,
  { quotes, isSeed, note }: QuoteOptions,
): RecordSource {
  if (quotes !== undefined) return quotes ? quoted : unquotedSource(file);
  const { delimiter, headerLine, width } = shapeOf(quoted);
  if (!/^[\t|]$/.test(delimiter) || !file.includes('"')) return quoted;
  const isRow = (line = '') => fitsWidth(unquotedCells(line, delimiter), width);
  const counts = { all: 0, withQuotedCells: 0, onlyQuoted: 0, onlyUnquoted: 0 };
  let doubtfulLine: number | undefined;
  for (const { line, cells, text = '' } of quoted.records(delimiter)) {
    if (line <= headerLine) continue;
    counts.all++;
    if (!text.includes('"')) continue;
    const lines = text.match(/[^\r\n]+/g) ?? [];
    const areRows = isRow(lines[0]) && isRow(lines.at(-1));
    if (!fitsWidth(cells, width)) counts.onlyUnquoted += Number(areRows);
    else if (!areRows) counts.onlyQuoted++;
    else if (lines.length === 1) counts.withQuotedCells += Number(cells?.some(({ isQuoted }) => isQuoted));
    if (areRows && lines.length > 1) doubtfulLine ??= line;
  }
  // In a file that quotes most of its rows, a stray quote is a bad row.
  if (counts.onlyUnquoted > 0 && counts.onlyQuoted === 0 && counts.withQuotedCells * 2 < counts.all)
    return unquotedSource(file);
  if (doubtfulLine === undefined) return quoted;
  const doubt = `line ${doubtfulLine}: a quote begins a cell of several lines, but each could be a row`;
  if (!isSeed)
    throw new CommandError(`${file.path}, ${doubt}; see --quotes for the cell, and --no-quotes for the rows`);
  note(`${doubt}; they are read as one cell`);
  return quoted;
}
