/** Stored items as CQL sees them: without expired cells, dropped columns and deleted ranges. */
import { FieldExtractor, type Json, WeightedCache } from '../../../base/index.ts';
import {
  type CellTime,
  hasDeadCells,
  metadataOf,
  NEVER_DELETED,
  TOKEN_PROPERTY,
  withoutDeadCells,
} from '../../../resource/index.ts';
import type { Column, Table } from '../schema/table.ts';
import type { ItemKey } from './keys.ts';

/** An item with all of its properties. */
interface ParsedItem {
  readonly kind: 'parsed';
  readonly item: ItemKey;
}

/** An item of which `item` has only the key and the columns that the statement tests or aggregates. */
interface PartialItem {
  readonly kind: 'partial';
  readonly item: ItemKey;
  /** The whole JSON, unless the values come from indexes. */
  readonly body?: Buffer;
}

/** An item whose cells are all live. `item` has only the key and the columns that the statement tests. */
export interface SkimmedItem {
  readonly kind: 'skimmed';
  readonly item: ItemKey;
  readonly body: Buffer;
  /** Where the value of each column of the `RowTranscoder` starts and ends; zeros if it has none. */
  readonly spans: readonly number[];
}

/** A stored item, decoded as far as a statement needs it. */
export type LoadedItem = ParsedItem | Required<PartialItem> | SkimmedItem;

/** In a partition that has only static values, `item` is the static item. */
export type Row = (ParsedItem | PartialItem | SkimmedItem) & {
  readonly statics?: ItemKey | undefined;
  /** With aggregates: their values for the group whose first row this is. */
  readonly aggregates?: readonly Json[];
};

export const parsedRow = (item: ItemKey, statics?: ItemKey): Row => ({ kind: 'parsed', item, statics });

export const parseItem = (body: Buffer): ItemKey => JSON.parse(body.toString());

const CACHED_BYTES_MIN = 4 << 10;
/** An item starts with its key, so a new version usually replaces the old one in the cache. */
const HEAD_BYTES = 256;
const LARGE_STATIC_ITEMS = new WeightedCache<string, { body: Buffer; item: ItemKey }>(16 << 20);

/**
 * Like `parseItem`, but requests may share the result. Every read and write of a partition needs its static
 * item, which grows with its range tombstones.
 */
export function parseStaticItem(body: Buffer): ItemKey {
  if (body.length < CACHED_BYTES_MIN) return parseItem(body);
  const name = body.toString('latin1', 0, HEAD_BYTES);
  const known = LARGE_STATIC_ITEMS.get(name);
  if (known?.body.equals(body)) return known.item;
  const item = parseItem(body);
  LARGE_STATIC_ITEMS.set(name, { body: Buffer.from(body), item }, body.length);
  return item;
}

/**
 * Decodes only an item's key, these columns, and what `hasDeadCells` needs. If the item has no dead cells,
 * that is also enough for `liveItem`.
 */
export function columnExtractor({ stored }: Table, columns: readonly Column[]): FieldExtractor {
  const own = columns.filter(({ kind }) => kind !== 'static').map(({ property }) => property);
  const names = new Set(['id', '_pk', TOKEN_PROPERTY, ...own, ...stored.droppedProperties]);
  const metadata = ['empty', 'firstExpiry', 'deleted', 'marker'].map((name) => ['_cql', name]);
  return new FieldExtractor([...Array.from(names, (name) => [name]), ...metadata]);
}

export function itemOf(row: Row | undefined, column: Column): ItemKey | undefined {
  return column.kind === 'static' ? row?.statics : row?.item;
}

export function columnValue(row: Row | undefined, column: Column): Json {
  return itemOf(row, column)?.[column.property] ?? null;
}

/** The item with only its live cells; undefined if it has none. */
export function liveItem(
  table: Table,
  item: ItemKey | undefined,
  nowSeconds: number,
  deletedAt: CellTime = NEVER_DELETED,
): ItemKey | undefined {
  if (item === undefined || metadataOf(item).empty) return undefined;
  if (!hasDeadCells(table.stored, item, nowSeconds, deletedAt)) return item;
  return withoutDeadCells(table.stored, item, nowSeconds, deletedAt) as ItemKey | undefined;
}
