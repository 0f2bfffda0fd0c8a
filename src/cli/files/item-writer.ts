/** Turns pages of JSON rows into the text of a file, for `orrery export` and the console's download. */
import { stringify } from 'csv-stringify/sync';
import { type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import { type CqlColumn, cqlRecord } from './csv/cql-csv.ts';
import { escapeFormula, hasTwoReadings } from './csv/csv-values.ts';
import { fieldPath, needsTextMark } from './csv/mongo-csv.ts';
import type { Format } from './findings.ts';
import type { OtherApi } from './item-ids.ts';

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
  /** For CSV: false puts no apostrophe before text that import would take for another type. */
  readonly markText?: boolean;
  /** Undefined for NoSQL. */
  readonly api?: OtherApi | undefined;
  /** The rows are the results of a query, which no import has to restore. */
  readonly isReport?: boolean;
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

/** @throws CommandError, before the first piece, for an item that CSV cannot hold. */
export async function* csvText(pages: Pages, spool: Spool, options: FileOptions): AsyncGenerator<string> {
  const {
    delimiter = ',',
    firstNames = ['id'],
    formulaGuard = true,
    isReport,
    markText = !isReport,
    api,
  } = options;
  const names = new Set(firstNames);
  for await (const rows of pages) {
    for (const item of rows.map((row): Record<string, Json> => JSON.parse(row)))
      for (const [name, value] of Object.entries(item)) {
        const problem = isReport ? undefined : problemOf(names.has(name) ? undefined : name, value, api);
        if (problem !== undefined)
          throw new CommandError(
            `CSV cannot hold ${JSON.stringify(name)} of item ${JSON.stringify(item[firstNames[0] ?? ''])}: ` +
              `${problem}; export to JSON`,
          );
        names.add(name);
      }
    await spool.add(`[${rows.join(',')}]\n`);
  }
  const dialect = { delimiter, record_delimiter: 'windows', quoted_match: /[\r\n;]|^\s|\s$/ };
  const guard = formulaGuard ? escapeFormula : (text: string) => text;
  // Excel reads UTF-8 only after a byte order mark.
  yield `\ufeff${stringify([Array.from(names, guard)], dialect)}`;
  const marked = (text: string) => (markText && needsTextMark(text, api) ? `'${text}` : guard(text));
  // Import knows a file of export by its quoted ids, and MongoDB's can be numbers.
  const isPadded = api === 'mongo' && delimiter !== ',';
  for (const text of spool.lines()) {
    const records = (parseExact(text) as object[]).map((item) => {
      const values = new Map(Object.entries(item));
      return Array.from(names, (name) => ({ value: values.get(name) }));
    });
    yield stringify(records, {
      ...dialect,
      cast: {
        object: ({ value }) =>
          cellOf(typeof value === 'string' ? marked(value) : (value as Json | undefined), isPadded),
      },
    });
  }
}

/** Text is always quoted, which tells `"42"` from `42` at import. `isPadded`: `1.125` gets a zero. */
function cellOf(
  value: Json | undefined,
  isPadded: boolean,
): { value: string; quoted?: true; quoted_empty?: true } {
  if (typeof value === 'string') return { value, quoted: true, quoted_empty: true };
  const literal = value === undefined ? '' : literalOf(value);
  return { value: isPadded && hasTwoReadings(literal) ? `${literal}0` : literal };
}

/** Adds a sign to a bare exponent, because import would take `1e5` for a code. */
function literalOf(value: Json): string {
  return stringifyJson(value).replace(/^(-?\d+e)(?=\d)/i, '$1+');
}

/** Why import would not restore a member. Its name is given only the first time. */
function problemOf(name: string | undefined, value: Json, api: OtherApi | undefined): string | undefined {
  if (name !== undefined && (name === '' || /[\p{Cs}\0]/u.test(name))) return 'its name is no heading';
  if (name !== undefined && api === 'mongo' && fieldPath(name)[0] !== name)
    return 'as a heading, its name is a path';
  return typeof value === 'string' && /\p{Cs}/u.test(value) ? 'it has half a surrogate pair' : undefined;
}

/** Each row is an array of the texts that cqlsh writes. See `cqlRecord`. */
export async function* cqlLines(
  pages: Pages,
  delimiter: string,
  guarded: readonly CqlColumn[] | undefined,
  escapes = true,
): AsyncGenerator<string> {
  for await (const rows of pages)
    yield rows.map((row) => cqlRecord(JSON.parse(row), delimiter, guarded, escapes)).join('');
}
