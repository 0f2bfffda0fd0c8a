/** Finds the delimiter and the header of a CSV file. */
import { CommandError } from '../terminal.ts';
import { type Cell, csvRecords } from './csv-records.ts';
import { unescapeFormula } from './csv-values.ts';
import type { TextFile } from './text-file.ts';

export interface CsvLayout {
  readonly delimiter: string;
  readonly header: Sampled;
  /** Property names; empty for a column without a heading. */
  readonly names: readonly string[];
  readonly hasTitle: boolean;
}

export interface LayoutOptions {
  readonly delimiter?: string | undefined;
  readonly headerLine?: number | undefined;
}

interface Sampled {
  readonly line: number;
  readonly cells: readonly Cell[];
}

const SAMPLE_RECORDS = 50;

/** @throws CommandError when there is no header, or it has a name twice. */
export function findLayout(file: TextFile, options: LayoutOptions): CsvLayout {
  const { headerLine } = options;
  const given = options.delimiter?.replace(/^(tab|\\t)$/, '\t');
  const candidates = (given === undefined ? [',', ';', '\t', '|'] : [given]).map((delimiter) => {
    const records = sample(file, delimiter, headerLine ?? 1);
    const split = records.filter(({ cells }) => cells.length > 1);
    // A delimiter that occurs in few rows is text in a file of one column.
    const splitCount = split.length * 3 < records.length ? 0 : split.length;
    return { delimiter, records, splitCount, width: splitCount === 0 ? 1 : medianWidth(split) };
  });
  const { delimiter, records, width } = candidates.reduce((best, other) =>
    (other.splitCount - best.splitCount || other.width - best.width) > 0 ? other : best,
  );
  const header = headerLine === undefined ? findHeader(records, width) : records[0];
  if (header === undefined) throw new CommandError(`${file.path} has no header row`);
  return { delimiter, header, names: namesOf(header), hasTitle: header !== records[0] };
}

function sample(file: TextFile, delimiter: string, fromLine: number): Sampled[] {
  const records: Sampled[] = [];
  for (const { line, cells = [] } of csvRecords(file.lines(), delimiter)) {
    const isExcelHint = line === 1 && /^sep=.?$/i.test(cells[0]?.text ?? '');
    if (line >= fromLine && !isExcelHint) records.push({ line, cells });
    if (records.length === SAMPLE_RECORDS) break;
  }
  return records;
}

function filledCount({ cells }: Sampled): number {
  return cells.filter(({ text }) => text !== '').length;
}

function medianWidth(records: readonly Sampled[]): number {
  return records.map(filledCount).sort((a, b) => a - b)[(records.length - 1) >> 1] ?? 1;
}

/** A title fills fewer cells than a typical row. A header may leave one empty, above row numbers. */
function findHeader(records: readonly Sampled[], width: number): Sampled | undefined {
  return records.find((record) => {
    const unnamed = record.cells[0]?.text === '' && filledCount(record) > 1 ? 1 : 0;
    return filledCount(record) + unnamed >= width || record.cells.some(({ text }) => /^id$/i.test(text));
  });
}

function namesOf({ line, cells }: Sampled): string[] {
  const names = cells.map(({ text }) => unescapeFormula(text));
  while (names.at(-1) === '') names.pop();
  const twice = names.find((name, at) => name !== '' && names.indexOf(name) !== at);
  if (twice !== undefined)
    throw new CommandError(
      `the header in line ${line} has '${twice}' twice; rename one, or see --header-line`,
    );
  return names;
}
