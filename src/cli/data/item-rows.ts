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
import { messageOf } from '../terminal.ts';
import { type CsvOptions, csvRows } from './csv-rows.ts';
import { jsonValues } from './json-values.ts';
import { type Located, TextFile } from './text-file.ts';

export type Format = 'json' | 'jsonl' | 'csv';

/** `text` is the item's JSON. */
export interface ItemRow extends Located {
  readonly item: JsonObject;
}

export interface BadRow {
  readonly line: number;
  readonly problem: string;
}

export interface ReadOptions extends CsvOptions {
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

/** Opens a file of items. `rows` reads it as it is iterated. */
export function openItems(
  path: string,
  options: ReadOptions,
): { file: TextFile; rows: Iterable<ItemRow | BadRow> } {
  const file = new TextFile(path, options.encoding);
  if (file.size === 0) options.note('the file is empty');
  if (options.encoding === undefined && file.encoding === 'windows-1252')
    options.note('the file is not UTF-8 and is read as Windows-1252; see --encoding');
  return { file, rows: itemRows(decodable(file, textsOf(file, options)), options.note) };
}

function textsOf(file: TextFile, options: ReadOptions): Iterable<Located | BadRow> {
  const [start = ''] = file.chunks();
  const format = options.format ?? formatOf(file.path) ?? (/^\s*[[{]/.test(start) ? 'json' : 'csv');
  if (format === 'csv') return csvRows(file, options);
  // Each kind of JSON is often saved under the extension of the other.
  const isLines =
    format === 'jsonl' ? !/^\s*(\[\s*\{|\{\s*\n\s*")/.test(start) : /^\s*\{.*\}\s*\n\{/.test(start);
  return isLines ? file.lines() : jsonValues(file.chunks());
}

function* decodable(file: TextFile, rows: Iterable<Located | BadRow>): Generator<Located | BadRow> {
  for (const row of rows) {
    const isSpoiled = file.hasInvalidBytes && 'text' in row && row.text.includes('\ufffd');
    yield isSpoiled ? { line: row.line, problem: 'it is not valid UTF-8; see --encoding' } : row;
  }
}

/** Parses JSON texts, and gives each item an id that is text. */
export function* itemRows(
  texts: Iterable<Located | BadRow>,
  note: ReadOptions['note'],
): Generator<ItemRow | BadRow> {
  let unnamedCount = 0;
  for (const text of texts) {
    for (const row of 'problem' in text ? [text] : parseRow(text)) {
      if ('problem' in row || 'id' in row.item) {
        yield row;
        continue;
      }
      if (unnamedCount++ === 0) note(`rows without an id get a generated one, the first in line ${row.line}`);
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

function parseRow({ line, text: padded }: Located): (ItemRow | BadRow)[] {
  const text = padded.trim();
  if (text === '') return [];
  let item: Json;
  try {
    item = parseExact(text);
  } catch (error) {
    return [{ line, problem: `it is not valid JSON (${messageOf(error)})` }];
  }
  if (!isJsonObject(item)) return [{ line, problem: 'it is not a JSON object' }];
  // A saved response of the SQL API.
  if (item.id === undefined && Array.isArray(item.Documents)) {
    return item.Documents.flatMap((inner) => parseRow({ line, text: stringifyJson(inner) }));
  }
  const id = integerOf(item.id);
  if (id === undefined) return [{ line, text, item }];
  const named = { ...item, id: String(id) };
  return [{ line, text: stringifyJson(named), item: named }];
}
