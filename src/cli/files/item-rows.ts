/** Turns a JSON, JSON Lines, CSV or .xlsx file into items, each with its line. */
import { isJsonObject, type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { type CqlColumn, cqlRecords, cqlRows } from './cql-csv.ts';
import { csvSource, keepingApostrophes, type RecordSource } from './csv-records.ts';
import { type CsvOptions, openCsv } from './csv-rows.ts';
import { fromDynamo } from './dynamo-items.ts';
import { type IdOptions, type ItemRow, withIds } from './item-ids.ts';
import { jsonValues, oneLine } from './json-values.ts';
import { type BadRow, type FileBytes, type Located, signatureOf, TextFile } from './text-file.ts';
import { readSheet, type SheetOptions } from './workbook.ts';
import { type WrapOptions, wrappingName } from './wrapped-items.ts';

export type Format = 'json' | 'jsonl' | 'csv';

export interface ReadOptions extends CsvOptions, WrapOptions, SheetOptions, IdOptions {
  readonly format?: Format | undefined;
  readonly encoding?: string | undefined;
  /** False: an apostrophe before a formula is data. */
  readonly formulaGuard?: boolean;
  /** Of a Cassandra table, in the order of cqlsh. */
  readonly cqlColumns?: readonly CqlColumn[] | undefined;
}

const FORMATS = new Map<string | undefined, Format>([
  ['json', 'json'],
  ['jsonl', 'jsonl'],
  ['ndjson', 'jsonl'],
  ['csv', 'csv'],
  ['tsv', 'csv'],
  ['xlsx', 'csv'],
]);

/** The format that a file's extension names, before any `.gz`. A workbook counts as CSV. */
export function formatOf(path: string): Format | undefined {
  return FORMATS.get(/\.(\w+?)(?:\.gz)?$/.exec(path.toLowerCase())?.[1]);
}

export interface ItemFile {
  /** How much of the file has been read, from 0 to 1. */
  readonly progress: () => number;
  /** The heading of the CSV column that gives the ids. */
  readonly idHeading: string | undefined;
  /** Reads the file as it is iterated. */
  readonly rows: Iterable<ItemRow | BadRow>;
}

/** @throws CommandError when the file cannot be read, or an option does not apply to it. */
export async function openItems(bytes: FileBytes, options: ReadOptions): Promise<ItemFile> {
  if (signatureOf(bytes) !== '504b0304') return openText(bytes, options);
  refuseOptions(options, ['encoding', 'delimiter', 'decimal', 'items'], 'does not apply to a workbook');
  const { idHeading, rows } = openRecords(await readSheet(bytes, options), options);
  return { progress: () => 0, idHeading, rows: itemRows(rows, options) };
}

/** As `openItems`, for a file that is not a workbook. */
export function openText(bytes: FileBytes, options: ReadOptions): ItemFile {
  refuseOptions(options, ['sheet'], 'applies only to a workbook');
  const file = new TextFile(bytes, options.encoding);
  const progress = () => file.position / Math.max(1, file.size);
  if (file.size === 0) options.note('the file is empty');
  if (options.encoding === undefined && file.encoding === 'windows-1252')
    options.note('the file is not UTF-8 and is read as Windows-1252; see --encoding');
  const [start = ''] = file.chunks();
  const format = options.format ?? formatOf(file.path) ?? (/^\s*[[{]/.test(start) ? 'json' : 'csv');
  if (format === 'csv') {
    refuseOptions(options, ['items'], 'applies only to JSON');
    const { idHeading, rows } = openRecords(options.cqlColumns ? cqlRecords(file) : csvSource(file), options);
    return { progress, idHeading, rows: itemRows(decodable(file, rows), options) };
  }
  refuseOptions(options, ['columns'], 'applies only to CSV');
  if (options.formulaGuard === false) throw new CommandError('--no-formula-guard applies only to CSV');
  const texts = decodable(file, isJsonLines(start, format) ? file.lines() : jsonValues(file.chunks()));
  const isAlone = /^\s*\{/.test(start) && hasOneValue(file);
  return { progress, idHeading: undefined, rows: itemRows(texts, options, isAlone) };
}

function refuseOptions(options: ReadOptions, names: readonly (keyof ReadOptions)[], reason: string): void {
  const given = names.find((name) => options[name] !== undefined);
  if (given !== undefined) throw new CommandError(`--${given} ${reason}`);
}

function openRecords(source: RecordSource, options: ReadOptions): ReturnType<typeof openCsv> {
  if (options.cqlColumns === undefined)
    return openCsv(options.formulaGuard === false ? keepingApostrophes(source) : source, options);
  refuseOptions(
    options,
    ['decimal', 'text'],
    'does not apply to a Cassandra table, whose columns have types',
  );
  return { idHeading: undefined, rows: cqlRows(source, options.cqlColumns, options) };
}

/** Each kind of JSON is often saved under the extension of the other. */
function isJsonLines(start: string, format: Format): boolean {
  const looksLikeLines =
    format === 'jsonl' ? !/^\s*(\[\s*\{|\{\s*\n\s*")/.test(start) : /^\s*\{.*\}\s*\n\{/.test(start);
  if (!looksLikeLines) return false;
  try {
    for (const { text } of jsonValues([start])) if (text.includes('\n') && isValid(text)) return false;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
  }
  return true;
}

function isValid(json: string): boolean {
  try {
    JSON.parse(json);
    return true;
  } catch {
    return false;
  }
}

function hasOneValue(file: TextFile): boolean {
  try {
    const [, second] = jsonValues(file.chunks());
    return second === undefined;
  } catch (error) {
    // The pass that reads the rows will report this error.
    if (error instanceof CommandError) return false;
    throw error;
  }
}

function* decodable(file: TextFile, rows: Iterable<Located | BadRow>): Generator<Located | BadRow> {
  for (const row of rows) {
    const isSpoiled = file.hasInvalidBytes && 'text' in row && row.text.includes('\ufffd');
    yield isSpoiled ? { line: row.line, problem: 'it is not valid UTF-8; see --encoding' } : row;
  }
}

/** Parses JSON texts, and gives each item the id that its API needs. `isAlone`: the file is one object. */
export function itemRows(
  texts: Iterable<Located | BadRow>,
  options: WrapOptions & IdOptions,
  isAlone = false,
): Iterable<ItemRow | BadRow> {
  let hasNoted = false;
  const unwrapped = (line: number, typed: Json | undefined): ItemRow | undefined => {
    const item = fromDynamo(typed);
    if (item === undefined || Object.keys(item).length === 0) return undefined;
    if (!hasNoted) options.note("the file has DynamoDB's typed values, which become plain ones");
    hasNoted = true;
    return { line, item, text: stringifyJson(item) };
  };
  function* parsed(): Generator<ItemRow | BadRow> {
    for (const text of texts) {
      const row = 'problem' in text ? text : parseRow(text);
      if (row === undefined) continue;
      if ('problem' in row) {
        yield row;
        continue;
      }
      const { line, item } = row;
      const name = wrappingName(item, isAlone, options);
      const isExported = item.Item !== undefined && Object.keys(item).length === 1;
      if (name === undefined) yield (isExported ? unwrapped(line, item.Item) : undefined) ?? row;
      else yield* elementsOf(row, name, (inner) => (name === 'Items' ? unwrapped(line, inner) : undefined));
    }
  }
  return withIds(parsed(), options);
}

function parseRow({ line, text: padded }: Located): ItemRow | BadRow | undefined {
  const text = padded.trim();
  if (text === '') return undefined;
  let item: Json;
  try {
    item = parseExact(text);
  } catch (error) {
    return { line, problem: `it is not valid JSON (${messageOf(error)})` };
  }
  return isJsonObject(item)
    ? { line, text: oneLine(text), item }
    : { line, problem: 'it is not a JSON object' };
}

function elementsOf(
  { line, item }: ItemRow,
  name: string,
  unwrap: (inner: Json) => ItemRow | undefined,
): (ItemRow | BadRow)[] {
  const list = item[name];
  if (!Array.isArray(list)) return [{ line, problem: `it has no array '${name}'` }];
  return list.map((inner, at) =>
    isJsonObject(inner)
      ? (unwrap(inner) ?? { line, text: stringifyJson(inner), item: inner })
      : { line, problem: `element ${at + 1} of '${name}' is not a JSON object` },
  );
}
