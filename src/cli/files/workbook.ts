/** Reads one sheet of an .xlsx workbook as records, which then take the way of a CSV file's. */
import { CommandError, messageOf } from '../terminal.ts';
import type { Cell, CsvRecord, RecordSource } from './csv-records.ts';
import type { FileBytes } from './text-file.ts';

export interface SheetOptions {
  /** The sheet's name; the first that has cells unless given. */
  readonly sheet?: string | undefined;
  readonly note: (message: string) => void;
}

/** The whole workbook is held in memory. @throws CommandError */
export async function readSheet(
  file: FileBytes,
  { sheet: wanted, note }: SheetOptions,
): Promise<RecordSource> {
  const { default: readWorkbook } = await import('read-excel-file/universal');
  const content = new Uint8Array(file.read(0, file.size)).buffer;
  const sheets = await readWorkbook(content, { trim: false }).catch((error: unknown) => {
    throw new CommandError(
      `${file.path} is a ZIP archive, but no readable .xlsx workbook (${messageOf(error)})`,
    );
  });
  const filled = sheets.filter(({ data }) => data.length > 0);
  const names = filled.map(({ sheet }) => `'${sheet}'`).join(', ');
  const chosen = filled.find(({ sheet }) => sheet === (wanted ?? sheet));
  if (chosen === undefined)
    throw new CommandError(
      filled.length === 0
        ? `${file.path} has no cells`
        : `--sheet names '${wanted}', but the sheets are ${names}`,
    );
  if (wanted === undefined && filled.length > 1)
    note(`only the first of the sheets ${names} is read; see --sheet`);
  function* records(): Generator<CsvRecord> {
    for (const [at, row] of chosen?.data.entries() ?? []) {
      const cells = row.map(cellOf);
      if (cells.some(({ text }) => text !== '')) yield { line: at + 1, cells };
    }
  }
  return { path: file.path, isSheet: true, records };
}

/** A workbook's dates have no time zone, so their text gets none. */
function cellOf(value: unknown): Cell {
  if (!(value instanceof Date))
    return { text: String(value ?? ''), isQuoted: typeof value === 'string' && value !== '' };
  // A workbook stores a time as a fraction of a day, which can be a millisecond short.
  const ms = value.getTime();
  const rounded = Math.round(ms / 1000) * 1000;
  const iso: string | null = new Date(Math.abs(rounded - ms) <= 1 ? rounded : ms).toJSON();
  // A time alone lies on the day before the first that a workbook can hold.
  const text = iso?.replace(/(\.000)?Z$/, '').replace(/^1899-12-3[01]T|T00:00:00$/, '') ?? '';
  return { text, isQuoted: text !== '' };
}
