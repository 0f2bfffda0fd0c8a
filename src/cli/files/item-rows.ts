/** Recognizes a file's format by its content and name, and turns the file into items, each with its line. */
import {
  isJsonObject,
  isNested,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../base/index.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { type CqlColumn, type CqlOptions, cqlRows } from './csv/cql-csv.ts';
import { findLayout } from './csv/csv-layout.ts';
import { withQuoteRule } from './csv/csv-quotes.ts';
import { csvSource, keepingApostrophes, type RecordSource } from './csv/csv-records.ts';
import { type CsvOptions, type CsvTable, openCsv } from './csv/csv-rows.ts';
import { fromDynamo } from './dynamo-items.ts';
import type { Format } from './findings.ts';
import { refuseBySignature, refuseByText } from './foreign-formats.ts';
import { graphsonRows, isGraphson } from './graphson.ts';
import { type IdOptions, type ItemRow, type OtherApi, type Pass, withIds, withKeysOf } from './item-ids.ts';
import { jsonValues, oneLine } from './json-values.ts';
import { fittingRows } from './large-rows.ts';
import { bsonDocuments, isBson } from './mongodump/bson-documents.ts';
import { bucketReader, type SeriesOptions } from './mongodump/measurements.ts';
import { BSON_TYPES } from './preview.ts';
import { sampled } from './row-sample.ts';
import { isComment, NotationError, toExtendedJson, withoutFirstComments } from './shell-notation.ts';
import { type BadRow, type FileBytes, type Located, signatureOf, TextFile } from './text-file.ts';
import type { SheetOptions } from './workbook.ts';
import { type WrapOptions, wrappingName } from './wrapped-items.ts';

export interface ReadOptions
  extends CsvOptions,
    CqlOptions,
    WrapOptions,
    SheetOptions,
    IdOptions,
    SeriesOptions {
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

/** Whether the file's extension is that of a format that import reads. */
export function hasItemsExtension(path: string): boolean {
  return formatOf(path) !== undefined || /\.(bson|graphml|graphson)(\.gz)?$/i.test(path);
}

const GRAPHML = /^\s*(<[?!][\s\S]*?)?<(\w+:)?graphml[\s>]/;
const XML_ENCODING = /^<\?xml[^>]*encoding=["'](?!utf|us-ascii)([\w-]+)/i;
const CSV_OPTIONS = [
  'delimiter',
  'headerLine',
  'columns',
  'decimal',
  'text',
  'types',
  'quotes',
  'escapes',
] as const;

export interface ItemFile {
  /** The format's name, for the user. */
  readonly format: string;
  /** The API whose items the rows are; undefined for NoSQL. */
  readonly api: OtherApi | undefined;
  /** How much of the file has been read, from 0 to 1. */
  readonly progress: () => number;
  /** The heading of the CSV column that gives the ids. */
  readonly idHeading?: string | undefined;
  /** Reads the file as it is iterated. */
  readonly rows: Iterable<ItemRow | BadRow>;
}

/** @throws CommandError when the file cannot be read, or an option does not apply to it. */
export async function openItems(bytes: FileBytes, options: ReadOptions): Promise<ItemFile> {
  if (isBson(bytes)) {
    const kind = claim(bytes, 'BSON', 'mongo', options);
    refuseOptions(options, ['encoding'], 'does not apply to BSON');
    const { rows, progress } = bsonDocuments(bytes, bucketReader(bytes, options));
    const again = (note: ReadOptions['note']) =>
      bsonDocuments(bytes, bucketReader(bytes, { ...options, note }));
    const pass: Pass<ItemRow> = (note) => parsedRows(note === options.note ? rows : again(note).rows);
    return { ...kind, progress, rows: withIds(pass, { ...options, ...kind }) };
  }
  if (isZip(bytes)) {
    refuseOptions(
      options,
      ['encoding', 'delimiter', 'decimal', 'quotes', 'escapes', 'items'],
      'does not apply to a workbook',
    );
    const { readSheet } = await import('./workbook.ts');
    return { ...tableItems(readSheet(bytes, options), options), format: 'XLSX', progress: () => 0 };
  }
  const file = checkedText(bytes, options);
  const [start = ''] = file.chunks();
  if (!GRAPHML.test(start)) return openText(file, options);
  const kind = claim(bytes, 'GraphML', 'gremlin', options);
  const { graphmlRows } = await import('./graphml.ts');
  return { ...kind, progress: progressOf(file), rows: parsedRows(graphmlRows(file, options)) };
}

/** For a caller that writes before it opens the items. @throws CommandError as `openItems` would. */
export function checkEncoding(bytes: FileBytes): void {
  if (!isBson(bytes) && !isZip(bytes)) checkedText(bytes, { note: () => undefined });
}

function checkedText(
  bytes: FileBytes,
  { encoding, note, found }: Pick<ReadOptions, 'encoding' | 'note' | 'found'>,
): TextFile {
  refuseBySignature(bytes);
  const name = encoding ?? XML_ENCODING.exec(String.fromCharCode(...bytes.read(0, 200)))?.[1];
  const named = name === undefined ? undefined : standardName(bytes, name);
  const file = new TextFile(bytes, named);
  if (encoding !== undefined && file.encoding !== named)
    note(`the file is read as ${file.encoding}, which its byte order mark names, and not as ${encoding}`);
  if (!file.hasMark) found?.({ encoding: file.encoding });
  return file.checked();
}

function standardName({ path }: FileBytes, encoding: string): string {
  try {
    return new TextDecoder(encoding).encoding;
  } catch {
    throw new CommandError(`${path}: '${encoding}' is no known encoding, such as windows-1252 or shift_jis`);
  }
}

const isZip = (bytes: FileBytes) => signatureOf(bytes) === '504b0304';
const progressOf = (file: TextFile) => () => file.position / Math.max(1, file.size);
const allows = ({ api, otherApis = [] }: ReadOptions, wanted: OtherApi) =>
  [api, ...otherApis].includes(wanted);

/** For a format that only one API can take. @throws CommandError unless the options allow both. */
function claim(
  { path }: FileBytes,
  format: string,
  api: OtherApi,
  options: ReadOptions,
): Pick<ItemFile, 'format' | 'api'> {
  if (!allows(options, api))
    throw new CommandError(
      `${path} is ${format}, which only ${api === 'mongo' ? 'a MongoDB collection' : 'a graph'} takes`,
    );
  refuseOptions(options, [...CSV_OPTIONS, 'format', 'items', 'sheet'], `does not apply to ${format}`);
  if (options.formulaGuard === false) throw new CommandError('--no-formula-guard applies only to CSV');
  return { format, api };
}

/** As `openItems`, for JSON and delimited text. */
export function openText(file: TextFile, options: ReadOptions): ItemFile {
  refuseOptions(options, ['sheet'], 'applies only to a workbook');
  const start = withoutFirstComments(file.chunks().next().value ?? '');
  const named = formatOf(file.path);
  const isTold = options.format !== undefined || CSV_OPTIONS.some((name) => options[name] !== undefined);
  if (!isTold) refuseByText(file.path, start, named !== undefined && file.encoding === 'utf-8');
  if (file.size === 0) options.note('the file is empty');
  const format = options.format ?? (isTold ? named : undefined) ?? textFormat(start, named);
  const isLines = format !== 'csv' && isJsonLines(start, format);
  options.found?.({ format: format === 'csv' ? format : isLines ? 'jsonl' : 'json' });
  if (format !== 'csv') return openJson(file, start, isLines, options);
  refuseOptions(options, ['items'], 'applies only to JSON');
  const { maker, ...items } = tableItems(file, { ...options, isInDoubt: !isTold && named !== 'csv' });
  return { ...items, format: maker ? `CSV of ${maker}` : 'CSV', progress: progressOf(file) };
}

/** The extension decides, unless the text plainly contradicts it. */
function textFormat(start: string, named: Format | undefined): Format {
  if (named === 'csv') return /^\s*(\[\s*)?\{\s*"[^"]+"\s*:/.test(start) ? 'json' : 'csv';
  if (named === undefined) return /^\s*(\{|\[(?!\p{L}))/u.test(start) ? 'json' : 'csv';
  return /^\s*[[{]/m.test(start) || start.trim() === '' ? named : 'csv';
}

function openJson(file: TextFile, start: string, isLines: boolean, options: ReadOptions): ItemFile {
  refuseOptions(options, ['columns', 'types', 'quotes', 'escapes'], 'applies only to CSV');
  if (options.formulaGuard === false) throw new CommandError('--no-formula-guard applies only to CSV');
  const texts = () => (isLines ? file.lines() : jsonValues(file.chunks(), allows(options, 'mongo')));
  const progress = progressOf(file);
  const objects =
    options.items === undefined ? sampled(parsedRows(texts(), allows(options, 'mongo')))[0] : [];
  if (allows(options, 'gremlin') && isGraphson(objects, options.api === 'gremlin')) {
    const rows = parsedRows(graphsonRows(() => parsedRows(texts()), options));
    return { format: 'GraphSON', api: 'gremlin', progress, rows };
  }
  const isExtended = allows(options, 'mongo') && objects.some(isMongoDocument);
  const api = isExtended ? 'mongo' : options.api;
  const rows = itemRows(texts, { ...options, api }, /^\s*\{/.test(start) && hasOneValue(file));
  return {
    format: `${isExtended ? 'Extended ' : ''}${isLines ? 'JSON Lines' : 'JSON'}`,
    api,
    progress,
    rows,
  };
}

/** An object with an `id` is a whole NoSQL item, even if it has an `_id` too. */
function isMongoDocument(object: JsonObject): boolean {
  const hasWrapper = (value: Json, depth: number): boolean =>
    isNested(value) &&
    depth > 0 &&
    Object.entries(value).some(([name, one]) => BSON_TYPES.has(name) || hasWrapper(one, depth - 1));
  return '_id' in object && !('id' in object) && hasWrapper(object, 8);
}

function refuseOptions(options: ReadOptions, names: readonly (keyof ReadOptions)[], reason: string): void {
  const given = names.find((name) => options[name] !== undefined);
  if (given !== undefined)
    throw new CommandError(`--${given.replace(/[A-Z]/g, '-$&').toLowerCase()} ${reason}`);
}

/** The items of delimited text, or of a sheet. */
function tableItems(
  file: TextFile | RecordSource,
  options: ReadOptions,
): Pick<ItemFile, 'api' | 'idHeading' | 'rows'> & Pick<CsvTable, 'maker'> {
  if (options.cqlColumns !== undefined) {
    refuseOptions(
      options,
      ['text', 'types'],
      'does not apply to a Cassandra table, whose columns have types',
    );
    const rows = cqlRows(file, options.cqlColumns, options);
    return { api: options.api, rows: itemRows(() => rows, options) };
  }
  refuseOptions(options, ['escapes'], 'applies only to a Cassandra table');
  const shapeOf = (quoted: RecordSource) => {
    const { delimiter, headerLine, names } = findLayout(quoted, { ...options, note: () => undefined });
    return { delimiter, headerLine, width: names.length };
  };
  const records = file instanceof TextFile ? withQuoteRule(file, csvSource(file), shapeOf, options) : file;
  const source = options.formulaGuard === false ? keepingApostrophes(records) : records;
  const { maker, idHeading, api = options.api, rows: pass, keyRows } = openCsv(source, options);
  const rows = itemRows(pass, { ...options, api });
  if (!options.isSeed) return { maker, idHeading, api, rows };
  const keyed = itemRows(keyRows, { ...options, api, note: () => undefined });
  const keyNames = [api === 'mongo' ? '_id' : 'id', 'inV', ...(options.keyNames ?? [])];
  return { maker, idHeading, api, rows: withKeysOf(rows, keyed, keyNames) };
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

/** Parses JSON texts, and gives each item the id that its API needs. `isAlone`: the file is one object. */
export function itemRows(
  texts: Pass<Located>,
  options: WrapOptions & IdOptions,
  isAlone = false,
): Iterable<ItemRow | BadRow> {
  const pass: Pass<ItemRow> = (note) =>
    fittingRows(unwrappedRows(texts(note), { ...options, note }, isAlone), options.api);
  return withIds(pass, options);
}

function* unwrappedRows(
  texts: Iterable<Located | BadRow>,
  options: WrapOptions & IdOptions,
  isAlone: boolean,
): Generator<ItemRow | BadRow> {
  let hasNoted = false;
  const unwrapped = (line: number, typed: Json | undefined): ItemRow | undefined => {
    const item = fromDynamo(typed);
    if (item === undefined || Object.keys(item).length === 0) return undefined;
    if (!hasNoted) options.note("the file has DynamoDB's typed values, which become plain ones");
    hasNoted = true;
    return { line, item, text: stringifyJson(item) };
  };
  for (const row of parsedRows(texts, options.api === 'mongo')) {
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

/** `isMongo`: a text may be in the notation of MongoDB's shell. */
function* parsedRows(texts: Iterable<Located | BadRow>, isMongo = false): Generator<ItemRow | BadRow> {
  for (const text of texts) {
    const row = 'problem' in text ? text : parseRow(text, isMongo);
    if (row !== undefined) yield row;
  }
}

function parseRow({ line, text: padded }: Located, isMongo: boolean): ItemRow | BadRow | undefined {
  const text = padded.trim();
  if (text === '') return undefined;
  let item: Json;
  try {
    item = parseExact(text);
  } catch (error) {
    if (isMongo) return isComment(text) ? undefined : parseShellRow({ line, text });
    return { line, problem: `it is not valid JSON (${messageOf(error)})` };
  }
  return isJsonObject(item)
    ? { line, text: oneLine(text), item }
    : { line, problem: 'it is not a JSON object' };
}

function parseShellRow({ line, text }: Located): ItemRow | BadRow | undefined {
  try {
    return parseRow({ line, text: toExtendedJson(text) }, false);
  } catch (error) {
    if (!(error instanceof NotationError)) throw error;
    const at = line + text.slice(0, error.position).split('\n').length - 1;
    const place = at === line ? '' : ` in line ${at}`;
    return {
      line,
      problem: `it is not valid JSON, nor the notation of MongoDB's shell${place} (${error.message})`,
    };
  }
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
