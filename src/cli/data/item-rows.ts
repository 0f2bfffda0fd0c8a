/** Turns a JSON, JSON Lines or CSV file into items, each with its line. */
import { createHash } from 'node:crypto';
import { extname } from 'node:path';
import {
  integerOf,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../base/index.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { type CsvOptions, openCsv } from './csv-rows.ts';
import { jsonValues, oneLine } from './json-values.ts';
import { type BadRow, type Located, TextFile } from './text-file.ts';
import { type WrapOptions, wrappingName } from './wrapped-items.ts';

export type Format = 'json' | 'jsonl' | 'csv';

/** `text` is the item's JSON. */
export interface ItemRow extends Located {
  readonly item: JsonObject;
}

export interface ReadOptions extends CsvOptions, WrapOptions {
  readonly format?: Format | undefined;
  readonly encoding?: string | undefined;
}

const FORMATS: Readonly<Record<string, Format>> = {
  '.json': 'json',
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
  '.csv': 'csv',
  '.tsv': 'csv',
};

/** The format that a file's extension names. */
export function formatOf(path: string): Format | undefined {
  return FORMATS[extname(path).toLowerCase()];
}

export interface ItemFile {
  readonly file: TextFile;
  /** The heading of the CSV column that gives the ids. */
  readonly idHeading: string | undefined;
  /** Reads the file as it is iterated. */
  readonly rows: Iterable<ItemRow | BadRow>;
}

/** @throws CommandError when the file cannot be read, or an option does not apply to it. */
export function openItems(path: string, options: ReadOptions): ItemFile {
  const file = new TextFile(path, options.encoding);
  if (file.size === 0) options.note('the file is empty');
  if (options.encoding === undefined && file.encoding === 'windows-1252')
    options.note('the file is not UTF-8 and is read as Windows-1252; see --encoding');
  const [start = ''] = file.chunks();
  const format = options.format ?? formatOf(path) ?? (/^\s*[[{]/.test(start) ? 'json' : 'csv');
  if (format === 'csv') {
    if (options.items !== undefined) throw new CommandError('--items applies only to JSON');
    const { idHeading, rows } = openCsv(file, options);
    return { file, idHeading, rows: itemRows(decodable(file, rows), options) };
  }
  if (options.columns !== undefined) throw new CommandError('--columns applies only to CSV');
  const texts = decodable(file, isJsonLines(start, format) ? file.lines() : jsonValues(file.chunks()));
  const isAlone = /^\s*\{/.test(start) && hasOneValue(file);
  return { file, idHeading: undefined, rows: itemRows(texts, options, isAlone) };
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

/** Parses JSON texts, and gives each item an id that is text. `isAlone`: the file is one object. */
export function* itemRows(
  texts: Iterable<Located | BadRow>,
  options: WrapOptions,
  isAlone = false,
): Generator<ItemRow | BadRow> {
  let unnamedCount = 0;
  for (const text of texts) {
    for (const row of 'problem' in text ? [text] : parseRow(text, isAlone, options)) {
      if ('problem' in row || 'id' in row.item) {
        yield row;
        continue;
      }
      if (unnamedCount++ === 0)
        options.note(`rows without an id get a generated one, the first in line ${row.line}`);
      yield withGeneratedId(row, unnamedCount);
    }
  }
}

/** The id is not random, so that a second import of the same file adds nothing. */
function withGeneratedId({ line, text, item }: ItemRow, ordinal: number): ItemRow {
  const id = createHash('sha256')
    .update(`${ordinal} ${JSON.stringify(item)}`)
    .digest('hex')
    .slice(0, 32);
  const comma = Object.keys(item).length === 0 ? '' : ',';
  return { line, item: { id, ...item }, text: `{"id":"${id}"${comma}${text.slice(1)}` };
}

function parseRow(
  { line, text: padded }: Located,
  isAlone: boolean,
  options: WrapOptions,
): (ItemRow | BadRow)[] {
  const text = padded.trim();
  if (text === '') return [];
  let item: Json;
  try {
    item = parseExact(text);
  } catch (error) {
    return [{ line, problem: `it is not valid JSON (${messageOf(error)})` }];
  }
  if (!isJsonObject(item)) return [{ line, problem: 'it is not a JSON object' }];
  const name = wrappingName(item, isAlone, options);
  if (name === undefined) return [withTextId({ line, text: oneLine(text), item })];
  const list = item[name];
  if (!Array.isArray(list)) return [{ line, problem: `it has no array '${name}'` }];
  return list.map((inner, at) =>
    isJsonObject(inner)
      ? withTextId({ line, text: stringifyJson(inner), item: inner })
      : { line, problem: `element ${at + 1} of '${name}' is not a JSON object` },
  );
}

function withTextId(row: ItemRow): ItemRow {
  const id = integerOf(row.item.id);
  if (id === undefined) return row;
  const item = { ...row.item, id: String(id) };
  return { line: row.line, text: stringifyJson(item), item };
}
