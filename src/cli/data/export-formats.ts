/** Turns pages of JSON rows into the text of a file. */
import { appendFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'csv-stringify/sync';
import { doubleOf, type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { escapeFormula, isCode, numberIn, textOrNested } from '../files/csv-values.ts';
import type { Format } from '../files/item-rows.ts';
import { TextFile } from '../files/text-file.ts';
import { openFile } from './disk-file.ts';

type Pages = AsyncIterable<readonly string[]>;

/** The five properties that the server appends to every item. */
const SYSTEM_PROPERTIES = /(?:,"_(?:rid|self|etag|attachments|ts)":(?:"(?:[^"\\]|\\.)*"|\d+)){5}\}$/;

/** Works on the text, so that large numbers keep their digits. */
export function withoutSystemProperties(json: string): string {
  // They usually begin with `_rid`, which spares the search through the item.
  const start = Math.max(0, json.lastIndexOf(',"_rid":'));
  if (SYSTEM_PROPERTIES.exec(json.slice(start))?.index === 0) return `${json.slice(0, start)}}`;
  return json.replace(SYSTEM_PROPERTIES, '}');
}

export interface FileOptions {
  readonly format: Format;
  /** For CSV. */
  readonly delimiter?: string;
  /** For CSV: the first columns; `id` unless given. */
  readonly firstNames?: readonly string[] | undefined;
  /** For CSV: false writes formulas as they are. */
  readonly formulaGuard?: boolean;
  /** Tells the user what an import of the file would not restore. */
  readonly note: (message: string) => void;
}

/** Yields the file's text in chunks. */
export async function* formatItems(pages: Pages, options: FileOptions): AsyncGenerator<string> {
  const { format } = options;
  if (format === 'csv') return yield* csv(pages, options);
  let isFirst = true;
  for await (const rows of pages) {
    if (rows.length === 0) continue;
    yield format === 'jsonl' ? `${rows.join('\n')}\n` : `${isFirst ? '[' : ','}\n${rows.join(',\n')}`;
    isFirst = false;
  }
  if (format === 'json') yield isFirst ? '[]\n' : '\n]\n';
}

/** The header needs the properties of all items, so the pages are first spooled to a temporary file. */
async function* csv(
  pages: Pages,
  { delimiter = ',', firstNames = ['id'], formulaGuard = true, note }: FileOptions,
): AsyncGenerator<string> {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-export-'));
  let file: ReturnType<typeof openFile> | undefined;
  try {
    const spool = join(folder, 'pages');
    const names = new Set(firstNames);
    await appendFile(spool, '');
    for await (const rows of pages) {
      for (const name of rows.flatMap((row) => Object.keys(JSON.parse(row)))) names.add(name);
      await appendFile(spool, `[${rows.join(',')}]\n`);
    }
    const noted = new Set<string>();
    const noteChange = (name: string, value: Json | undefined, id: unknown): void => {
      const change = changeAtImport(name, value);
      if (change === undefined || noted.has(`${change} ${name}`)) return;
      const shown = typeof id === 'string' ? id : JSON.stringify(id);
      noted.add(`${change} ${name}`);
      note(`'${name}' ${change}, first in item '${shown}'; export to JSON for an exact copy`);
    };
    const options = { delimiter, record_delimiter: 'windows', quoted_match: /[\r\n;]|^\s|\s$/ };
    const guard = formulaGuard ? escapeFormula : (text: string) => text;
    // Excel reads UTF-8 only after a byte order mark.
    yield `\ufeff${stringify([Array.from(names, guard)], options)}`;
    file = openFile(spool);
    for (const { text } of new TextFile(file, 'utf-8').lines()) {
      const records = (parseExact(text) as object[]).map((item) => {
        const values = new Map(Object.entries(item));
        for (const [name, value] of values) noteChange(name, value, values.get(firstNames[0] ?? ''));
        return Array.from(names, (name) => ({ value: values.get(name) }));
      });
      yield stringify(records, {
        ...options,
        cast: {
          object: ({ value }) =>
            cellOf(typeof value === 'string' ? guard(value) : (value as Json | undefined)),
        },
      });
    }
  } finally {
    file?.close();
    await rm(folder, { recursive: true, force: true });
  }
}

/** Text is always quoted, which tells `"42"` from `42` at import. */
function cellOf(value: Json | undefined): { value: string; quoted?: true; quoted_empty?: true } {
  if (typeof value === 'string') return { value, quoted: true, quoted_empty: true };
  return { value: value === undefined ? '' : literalOf(value) };
}

/** Adds a sign to a bare exponent, because import would take `1e5` for a code. */
function literalOf(value: Json): string {
  return stringifyJson(value).replace(/^(-?\d+e)(?=\d)/i, '$1+');
}

/** How a value changes on its way through CSV and back; undefined if it does not. */
function changeAtImport(name: string, value: Json | undefined): string | undefined {
  if (value === undefined || name === 'id') return undefined;
  if (name === '' || /\p{Cs}/u.test(name)) return 'is a name that CSV cannot hold, so import gives another';
  if (typeof value === 'string') {
    if (/\p{Cs}/u.test(value)) return 'has half a surrogate pair, which the file holds as U+FFFD';
    const isNested = typeof textOrNested(value) !== 'string';
    return isNested ? 'has text that import reads as an array or object' : undefined;
  }
  if (doubleOf(value) === undefined) return undefined;
  const literal = literalOf(value);
  if (isCode(literal)) return 'has an integer so long that import reads the whole column as text';
  return numberIn(literal, 'point') === undefined
    ? 'has a number so long that import reads it as text'
    : undefined;
}
