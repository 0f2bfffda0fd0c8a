/** Saves items and query results as files. */
import { fieldsOf, jsonOf } from '../api/json.ts';
import type { Page } from '../api/sql.ts';
import { ask } from '../ui/dialog.tsx';
import { formatBytes, formatCount } from '../ui/format.ts';
import { FILE_BYTES_MAX } from './upload.ts';

const FORMATS = { jsonl: 'JSON Lines', json: 'JSON', csv: 'CSV, for a spreadsheet' };
const FORMULA = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/;
const NUMBER = /^\s*(\d+\.?\d*|\.\d+)(e[+-]?\d+)?\s*$/i;
/** A spreadsheet keeps 15 digits of a number. */
const LONG_INTEGER = /^-?\d{16,}$/;

/** An apostrophe marks what a spreadsheet would run as a formula, or change by reading it as a number. */
function csvCell(value: unknown): string {
  if (value === undefined || value === null) return '';
  const isText = typeof value === 'string';
  const text = isText ? value : JSON.stringify(value);
  const wouldChange = isText && (FORMULA.test(text) || (NUMBER.test(text) && String(Number(text)) !== text));
  const cell = wouldChange || LONG_INTEGER.test(text) ? `'${text}` : text;
  return isText || /[",]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
}

/** Turns pages into the parts of a file. */
interface Writer {
  add(rows: unknown[]): string;
  finish(body: Blob): BlobPart[];
}

function csvWriter(): Writer {
  const columns = new Map<string, number>();
  const lines: string[][] = [];
  return {
    // A later row can add a column, so the lines are padded at the end.
    add(rows) {
      const added = rows.map((row) => {
        const cells: string[] = [];
        for (const [name, value] of Object.entries(fieldsOf(row))) {
          if (!columns.has(name)) columns.set(name, columns.size);
          cells[columns.get(name) as number] = csvCell(value);
        }
        return cells;
      });
      lines.push(...added);
      return added.join();
    },
    finish: () => [
      // Without a byte order mark, Excel does not read UTF-8.
      `\ufeff${[...columns.keys()].map(csvCell).join()}\r\n`,
      lines
        .map((cells) => `${cells.join()}${','.repeat(columns.size - Math.max(1, cells.length))}\r\n`)
        .join(''),
    ],
  };
}

function jsonWriter(isArray: boolean): Writer {
  let count = 0;
  const line = (row: unknown) =>
    isArray ? `${count++ === 0 ? '' : ','}\n${jsonOf(row)}` : `${jsonOf(row)}\n`;
  return {
    add: (rows) => rows.map(line).join(''),
    finish: (body) => (isArray ? ['[', body, '\n]\n'] : [body]),
  };
}

/** Asks for a format, then saves all pages. */
export function askToDownload(
  name: string,
  text: string,
  read: (continuation?: string) => Promise<Page>,
): void {
  ask({
    title: 'Download',
    text,
    action: 'Download',
    initial: { format: 'jsonl' },
    fields: () => [{ name: 'format', label: 'Format', options: Object.entries(FORMATS) }],
    async run({ format }, report) {
      const writer = format === 'csv' ? csvWriter() : jsonWriter(format === 'json');
      const parts: Blob[] = [];
      let [count, bytes] = [0, 0];
      let page: Page | undefined;
      do {
        page = await read(page?.continuation);
        const part = new Blob([writer.add(page.rows)]);
        parts.push(part);
        bytes += part.size;
        if (bytes > FILE_BYTES_MAX)
          throw new Error(`Use "orrery export" for more than ${formatBytes(FILE_BYTES_MAX)}.`);
        count += page.rows.length;
        report(formatCount(count, 'row'));
      } while (page.continuation);
      const href = URL.createObjectURL(new Blob(writer.finish(new Blob(parts))));
      Object.assign(document.createElement('a'), { href, download: `${name}.${format}` }).click();
      URL.revokeObjectURL(href);
    },
  });
}
