/**
 * Converts the stored JSON of a row directly to the protocol's cells, without building its values (decision
 * 126). `skim` finds where each selected column lies in the text, and `encode` copies it from there.
 */

import { assert, ByteSlabs, endOfString, endOfValue, spells, valueIn } from '../../../base/index.ts';
import { TOKEN_PROPERTY } from '../../../resource/index.ts';
import type { Column, Table } from '../schema/table.ts';
import { Writer } from '../types/bytes.ts';
import { type CqlType, isCollection, partOf } from '../types/cql-type.ts';
import { writeValue } from '../types/values.ts';
import { type ItemKey, STATIC_ID } from './keys.ts';
import type { Placed } from './ring.ts';
import { columnValue, type Row, type SkimmedItem } from './row.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const CLOSING_BRACE = 0x7d;

/** Up to this length, a loop searches faster than a native call. */
const SHORT_BYTES = 96;
const REST_BYTES = 2048;

const ID = Buffer.from('{"id":"');
const STATIC = Buffer.from(`{"id":"${STATIC_ID}"`);
const PARTITION_KEY = Buffer.from(',"_pk":"');
const TOKEN = Buffer.from(`,"${TOKEN_PROPERTY}":"`);
const METADATA = Buffer.from('"_cql":{');
const MARKER = Buffer.from('"marker":');
const EMPTY = Buffer.from('"empty":');
const FIRST_EXPIRY = Buffer.from('"firstExpiry":');
const BLOB = Buffer.from('"0x');
const KEY = Buffer.from('{"key":');
const VALUE = Buffer.from(',"value":');

const out = new Writer();
const encodedRows = new ByteSlabs();

/** Serves a SELECT of bare columns. It relies on the JSON layout of `encodeRow`, which writes every row. */
export class RowTranscoder {
  readonly #table: Table;
  /** Each selector's column, and its place in `#names`. */
  readonly #selected: readonly { readonly column: Column; readonly place: number }[];
  readonly #tested: readonly { readonly column: Column; readonly place: number }[];
  /** The quoted properties of all those columns. */
  readonly #names: readonly Buffer[];

  constructor(table: Table, selected: readonly Column[], tested: readonly Column[]) {
    const columns = [...new Set([...selected, ...tested])];
    const placed = (column: Column) => ({ column, place: columns.indexOf(column) });
    this.#table = table;
    this.#selected = selected.map(placed);
    this.#tested = tested.map(placed);
    this.#names = columns.map(({ property }) => Buffer.from(JSON.stringify(property)));
  }

  /**
   * Locates the columns in a stored row. Undefined for a static item, or if `liveItem` might change the row.
   * `sibling` is another item of the same partition, whose key saves decoding this one's.
   */
  skim(body: Buffer, nowSeconds: number, sibling?: Placed): SkimmedItem | undefined {
    if (!spells(body, 0, ID) || spells(body, 0, STATIC)) return undefined;
    const idEnd = endOfString(body, ID.length - 1);
    if (!spells(body, idEnd, PARTITION_KEY)) return undefined;
    const keyFrom = idEnd + PARTITION_KEY.length - 1;
    const keyEnd = endOfString(body, keyFrom);
    const spans: number[] = [];
    for (let left = this.#names.length; left > 0; left--) spans.push(0, 0);
    let at = keyEnd + 1;
    while (!spells(body, at, METADATA)) {
      if (body[at] !== QUOTE) return undefined;
      const from = endOfString(body, at) + 1;
      const to = endOfValue(body, from);
      const place = this.#placeOf(body, at, from - 1);
      if (place >= 0) {
        spans[2 * place] = from;
        spans[2 * place + 1] = to;
      }
      at = to + 1;
    }
    if (!this.#isAllLive(body, at + METADATA.length, nowSeconds)) return undefined;
    const id = body.toString('latin1', ID.length, idEnd - 1);
    const _pk = sibling?._pk ?? (valueIn(body, keyFrom, keyEnd) as string);
    const _token = sibling ? sibling._token : tokenAt(body, keyEnd);
    const item: ItemKey = _token === undefined ? { id, _pk } : { id, _pk, _token };
    for (const { column, place } of this.#tested) {
      const from = spans[2 * place] as number;
      if (from > 0) item[column.property] = valueIn(body, from, spans[2 * place + 1] as number);
    }
    return { kind: 'skimmed', item, body, spans };
  }

  /** Encodes the selected cells as `writeValue` would. The row may be skimmed or fully parsed. */
  encode(row: Row): Buffer {
    out.clear();
    for (const { column, place } of this.#selected) {
      if (row.kind === 'skimmed' && column.kind !== 'static') {
        const { body, spans } = row;
        const from = spans[2 * place] as number;
        if (from === 0) out.int(-1);
        else writeCell(column.type, body, from, spans[2 * place + 1] as number);
      } else writeValue(out, column.type, columnValue(row, column));
    }
    return out.take(encodedRows);
  }

  #placeOf(body: Buffer, from: number, to: number): number {
    const names = this.#names;
    for (let place = 0; place < names.length; place++) {
      const name = names[place] as Buffer;
      if (name.length === to - from && spells(body, from, name)) return place;
    }
    return -1;
  }

  /**
   * Whether `liveItem` would return the row unchanged. `start` is the offset of the first member of `_cql`.
   */
  #isAllLive(body: Buffer, start: number, nowSeconds: number): boolean {
    let mayHaveDropped = this.#table.stored.droppedProperties.length > 0;
    for (let at = start; body[at - 1] !== CLOSING_BRACE;) {
      const from = endOfString(body, at) + 1;
      const to = endOfValue(body, from);
      if (spells(body, at, EMPTY)) return false;
      if (spells(body, at, MARKER)) mayHaveDropped = false;
      if (
        spells(body, at, FIRST_EXPIRY) &&
        Number(valueIn(body, from, to)) <= this.#table.expiryTime(nowSeconds)
      )
        return false;
      at = to + 1;
    }
    return !mayHaveDropped;
  }
}

/** In the JSON, `_token` follows `_pk`. */
function tokenAt(body: Buffer, keyEnd: number): string | undefined {
  if (!spells(body, keyEnd, TOKEN)) return undefined;
  const from = keyEnd + TOKEN.length;
  return body.toString('latin1', from, endOfString(body, from - 1) - 1);
}

/** As `writeValue`, for the value whose JSON is from `from` to `to`. Only scalars are decoded. */
function writeCell(type: CqlType, body: Buffer, from: number, to: number): void {
  const { kind } = type;
  if (body[from] === QUOTE && (kind === 'text' || kind === 'ascii') && !hasBackslash(body, from, to))
    out.int(to - from - 2).copy(body, from + 1, to - 1);
  else if (kind === 'blob' && spells(body, from, BLOB))
    out.int((to - 1 - from - BLOB.length) >> 1).hex(body, from + BLOB.length, to - 1);
  else if (body[from] !== BRACKET || type.scalar !== undefined || kind === 'vector')
    writeValue(out, type, valueIn(body, from, to));
  else {
    const start = out.begin();
    if (isCollection(type)) writeElements(type, body, from);
    else writeFields(type, body, from);
    out.end(start);
  }
}

function hasBackslash(body: Buffer, from: number, to: number): boolean {
  if (to - from > SHORT_BYTES) {
    // A view costs more than searching a short rest of the row in vain.
    const at =
      body.length - to < REST_BYTES
        ? body.indexOf(BACKSLASH, from)
        : from + body.subarray(from, to).indexOf(BACKSLASH);
    return at >= from && at < to;
  }
  for (let at = from; at < to; at++) if (body[at] === BACKSLASH) return true;
  return false;
}

function writeElements(type: CqlType, body: Buffer, start: number): void {
  const countAt = out.begin();
  let count = 0;
  for (let at = start + 1; body[at] !== CLOSING_BRACKET; count++) {
    const end = endOfValue(body, at);
    if (type.kind === 'map') writeEntry(type, body, at, end);
    else writeCell(partOf(type, 0), body, at, end);
    at = body[end] === COMMA ? end + 1 : end;
  }
  out.setInt(countAt, count);
}

function writeEntry(type: CqlType, body: Buffer, from: number, to: number): void {
  const keyEnd = endOfValue(body, from + KEY.length);
  assert(spells(body, from, KEY) && spells(body, keyEnd, VALUE), 'an entry has its key, then its value');
  writeCell(partOf(type, 0), body, from + KEY.length, keyEnd);
  writeCell(partOf(type, 1), body, keyEnd + VALUE.length, to - 1);
}

/** A value that was written before its type gained a field lacks that field. */
function writeFields(type: CqlType, body: Buffer, start: number): void {
  let at = start + 1;
  for (const part of type.parts) {
    const end = endOfValue(body, at);
    if (end === at) out.int(-1);
    else writeCell(part, body, at, end);
    at = body[end] === COMMA ? end + 1 : end;
  }
}
