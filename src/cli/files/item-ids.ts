/** Gives each row the id that its API needs. No id is random, so that a second import adds nothing. */
import { integerOf, type Json, type JsonObject, stringifyJson } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import type { BadRow, Located } from './text-file.ts';

/** The APIs besides NoSQL. */
export type OtherApi = 'mongo' | 'cassandra' | 'gremlin' | 'table';

/** `text` is the item's JSON. */
export interface ItemRow extends Located {
  readonly item: JsonObject;
}

export interface IdOptions {
  /** Undefined for NoSQL. */
  readonly api?: OtherApi | undefined;
  /** In hex. */
  readonly sha256: (text: string) => string;
  /**
   * A seed is read at every start, and must name the items that it has stored. So its derived ids depend only
   * on a row and its position, and no doubt about its file stops it.
   */
  readonly isSeed?: boolean | undefined;
  readonly note: (message: string) => void;
}

/** Makes a pass over the rows of a file. */
export type Pass<Row> = (note: IdOptions['note']) => Iterable<Row | BadRow>;

const DIGESTED_AT_ONCE = 1 << 16;
const UNADDRESSABLE = /[/\\?#]/;

export function* withIds(pass: Pass<ItemRow>, options: IdOptions): Generator<ItemRow | BadRow> {
  const { api, sha256 } = options;
  const rows = pass(options.note);
  if (api === 'cassandra' || api === 'table') return yield* rows;
  const name = api === 'mongo' ? '_id' : 'id';
  const noted = new Set<string>();
  const noteOnce = (message: string, { line }: ItemRow) => {
    if (!noted.has(message)) options.note(`${message}, the first in line ${line}`);
    noted.add(message);
  };
  let unnamedCount = 0;
  let prefix = options.isSeed ? '' : undefined;
  for (const row of rows) {
    if ('problem' in row) yield row;
    else if (name in row.item) {
      const { id } = row.item;
      if (api === undefined && typeof id === 'string' && UNADDRESSABLE.test(id))
        noteOnce('ids have /, \\, ? or #, so most clients reach their items only by a query', row);
      yield api === 'mongo' ? row : withTextId(row);
    } else if (api === 'mongo' && typeof row.item.id === 'string') {
      noteOnce('rows without an _id take it from their id', row);
      yield withFirst(row, name, row.item.id);
    } else {
      noteOnce(`rows without an ${name} get a generated one`, row);
      prefix ??= digestOf(pass, sha256);
      const hash = sha256(`${prefix}${++unnamedCount} ${JSON.stringify(row.item)}`);
      yield withFirst(row, name, api === 'mongo' ? { $oid: hash.slice(0, 24) } : hash.slice(0, 32));
    }
  }
}

/** Of the items and not of the bytes, so that a table has the same ids in every format. */
function digestOf(pass: Pass<ItemRow>, sha256: IdOptions['sha256']): string {
  let text = '';
  try {
    for (const row of pass(() => undefined)) {
      if ('item' in row) text += stringifyJson(row.item);
      if (text.length > DIGESTED_AT_ONCE) text = sha256(text);
    }
  } catch (error) {
    // The pass that yields the rows will report this error.
    if (!(error instanceof CommandError)) throw error;
  }
  return sha256(text);
}

/** Gives each row the values that the same row of `keyed` has under the `names`. */
export function* withKeysOf(
  rows: Iterable<ItemRow | BadRow>,
  keyed: Iterable<ItemRow | BadRow>,
  names: readonly string[],
): Generator<ItemRow | BadRow> {
  const others = keyed[Symbol.iterator]();
  for (const row of rows) {
    const other: ItemRow | BadRow | undefined = others.next().value;
    if ('problem' in row || other?.line !== row.line || 'problem' in other || other.text === row.text) {
      yield row;
      continue;
    }
    const item = { ...row.item };
    for (const name of names)
      if (name in other.item) item[name] = other.item[name] as Json;
      else delete item[name];
    yield { line: row.line, item, text: stringifyJson(item) };
  }
}

function withFirst({ line, text, item }: ItemRow, name: string, value: Json): ItemRow {
  const comma = Object.keys(item).length === 0 ? '' : ',';
  return {
    line,
    item: { [name]: value, ...item },
    text: `{"${name}":${JSON.stringify(value)}${comma}${text.slice(1)}`,
  };
}

function withTextId(row: ItemRow): ItemRow {
  const id = integerOf(row.item.id);
  if (id === undefined) return row;
  const item = { ...row.item, id: String(id) };
  return { line: row.line, text: stringifyJson(item), item };
}
