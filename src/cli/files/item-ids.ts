/** Gives each row the id that its API needs. No id is random, so that a second import adds nothing. */
import { integerOf, type Json, type JsonObject, stringifyJson } from '../../base/index.ts';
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
  readonly note: (message: string) => void;
}

const UNADDRESSABLE = /[/\\?#]/;

export function* withIds(rows: Iterable<ItemRow | BadRow>, options: IdOptions): Generator<ItemRow | BadRow> {
  const { api, sha256 } = options;
  if (api === 'cassandra' || api === 'table') return yield* rows;
  const name = api === 'mongo' ? '_id' : 'id';
  const noted = new Set<string>();
  const noteOnce = (message: string, { line }: ItemRow) => {
    if (!noted.has(message)) options.note(`${message}, the first in line ${line}`);
    noted.add(message);
  };
  let unnamedCount = 0;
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
      const hash = sha256(`${++unnamedCount} ${JSON.stringify(row.item)}`);
      yield withFirst(row, name, api === 'mongo' ? { $oid: hash.slice(0, 24) } : hash.slice(0, 32));
    }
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
