/** Turns pages of JSON rows into the text of a file, for `orrery export` and the console's download. */
import { stringify } from 'csv-stringify/sync';
import { type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { type CqlColumn, cqlRecord } from './cql-csv.ts';
import { escapeFormula, spellsNested } from './csv-values.ts';
import type { OtherApi } from './item-ids.ts';
import type { Format } from './item-rows.ts';
import { fieldPath, OBJECT_ID } from './mongo-csv.ts';

export type Pages = AsyncIterable<readonly string[]>;

/** Holds the pages until the header of a CSV file is known. Each is one line of text. */
export interface Spool {
  add(line: string): unknown;
  lines(): Iterable<string>;
}

export interface FileOptions {
  readonly format: Format;
  /** For CSV. */
  readonly delimiter?: string;
  /** For CSV: the first columns; `id` unless given. */
  readonly firstNames?: readonly string[] | undefined;
  /** For CSV: false writes formulas as they are. */
  readonly formulaGuard?: boolean;
  /** For CSV: puts an apostrophe before text that spells an array or object. */
  readonly markText?: boolean;
  /** Undefined for NoSQL. */
  readonly api?: OtherApi | undefined;
  /** Tells the user what an import of the file would not restore. */
  readonly note: (message: string) => void;
}

export async function* jsonText(pages: Pages, format: Exclude<Format, 'csv'>): AsyncGenerator<string> {
  let isFirst = true;
  for await (const rows of pages) {
    if (rows.length === 0) continue;
    yield format === 'jsonl' ? `${rows.join('\n')}\n` : `${isFirst ? '[' : ','}\n${rows.join(',\n')}`;
    isFirst = false;
  }
  if (format === 'json') yield isFirst ? '[]\n' : '\n]\n';
}

export async function* csvText(pages: Pages, spool: Spool, options: FileOptions): AsyncGenerator<string> {
  const { delimiter = ',', firstNames = ['id'], formulaGuard = true, markText, note } = options;
  const names = new Set(firstNames);
  for await (const rows of pages) {
    for (const name of rows.flatMap((row) => Object.keys(JSON.parse(row)))) names.add(name);
    await spool.add(`[${rows.join(',')}]\n`);
  }
  const noted = new Set<string>();
  const noteChange = (name: string, value: Json | undefined, id: unknown): void => {
    const change = changeAtImport(name, value, options);
    if (change === undefined || noted.has(`${change} ${name}`)) return;
    const shown = typeof id === 'string' ? id : JSON.stringify(id);
    noted.add(`${change} ${name}`);
    note(`'${name}' ${change}, first in item '${shown}'; export to JSON for an exact copy`);
  };
  const dialect = { delimiter, record_delimiter: 'windows', quoted_match: /[\r\n;]|^\s|\s$/ };
  const guard = formulaGuard ? escapeFormula : (text: string) => text;
  // Excel reads UTF-8 only after a byte order mark.
  yield `\ufeff${stringify([Array.from(names, guard)], dialect)}`;
  const marked = (text: string) => (markText && spellsNested(text) ? `'${text}` : guard(text));
  for (const text of spool.lines()) {
    const records = (parseExact(text) as object[]).map((item) => {
      const values = new Map(Object.entries(item));
      for (const [name, value] of values) noteChange(name, value, values.get(firstNames[0] ?? ''));
      return Array.from(names, (name) => ({ value: values.get(name) }));
    });
    yield stringify(records, {
      ...dialect,
      cast: {
        object: ({ value }) =>
          cellOf(typeof value === 'string' ? marked(value) : (value as Json | undefined)),
      },
    });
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
function changeAtImport(
  name: string,
  value: Json | undefined,
  { api, markText }: FileOptions,
): string | undefined {
  if (value === undefined) return undefined;
  if (name === '' || /\p{Cs}/u.test(name) || (api === 'mongo' && fieldPath(name)[0] !== name))
    return 'is a name that CSV cannot hold, so import gives another';
  if (typeof value !== 'string') return undefined;
  if (/\p{Cs}/u.test(value)) return 'has half a surrogate pair, which the file holds as U+FFFD';
  if (api === 'mongo' && OBJECT_ID.test(value)) return 'has text that import reads as an ObjectId';
  const isKept = markText || !spellsNested(value) || (name === 'id' && !api && !value.startsWith("'"));
  return isKept ? undefined : 'has text that import reads as an array or object (see --mark-text)';
}

/** Each row is an array of the texts that cqlsh writes. See `cqlRecord`. */
export async function* cqlLines(
  pages: Pages,
  delimiter: string,
  guarded: readonly CqlColumn[] | undefined,
): AsyncGenerator<string> {
  for await (const rows of pages)
    yield rows.map((row) => cqlRecord(JSON.parse(row), delimiter, guarded)).join('');
}
