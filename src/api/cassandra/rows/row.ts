/** Stored items as CQL sees them: without expired cells, dropped columns and deleted ranges. */
import { FieldExtractor, type Json } from '../../../base/index.ts';
import {
  type CellRow,
  type CellTime,
  cellTimeOf,
  decodeRow,
  deleteCells,
  encodeRow,
  metadataOf,
  NEVER_DELETED,
  purgeCells,
} from '../../../resource/index.ts';
import type { Column, Table } from '../schema/table.ts';
import type { ItemKey } from './keys.ts';
import { TOKEN_PROPERTY } from './ring.ts';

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

/** The timestamp of the latest range tombstone that covers the row `id`, or `NEVER_DELETED`. */
export function rangeDeletionOf(staticItem: ItemKey | undefined, id: string): CellTime {
  let latest: CellTime = NEVER_DELETED;
  for (const [from, to, time] of (staticItem && metadataOf(staticItem).ranges) ?? [])
    if (from <= id && id < to && cellTimeOf(time) > latest) latest = cellTimeOf(time);
  return latest;
}

export function removeDroppedColumns({ stored }: Table, row: CellRow): void {
  for (const property of stored.droppedProperties) {
    row.cells.delete(property);
    row.groups.delete(property);
  }
}

/**
 * Whether an item that is not empty may have cells that are expired, range-deleted or in a dropped column.
 */
export function hasDeadCells(table: Table, item: ItemKey, nowSeconds: number, deletedAt: CellTime): boolean {
  const { empty, firstExpiry = Number.POSITIVE_INFINITY, deleted = NEVER_DELETED, marker } = metadataOf(item);
  if (empty) return false;
  // A row without a row marker exists only while it has cells, and cells of dropped columns do not count.
  const hasDropped = !marker && table.stored.droppedProperties.some((property) => property in item);
  return firstExpiry <= table.expiryTime(nowSeconds) || deletedAt > cellTimeOf(deleted) || hasDropped;
}

/** The item with only its live cells; undefined if it has none. */
export function liveItem(
  table: Table,
  item: ItemKey | undefined,
  nowSeconds: number,
  deletedAt: CellTime = NEVER_DELETED,
): ItemKey | undefined {
  if (item === undefined || metadataOf(item).empty) return undefined;
  if (!hasDeadCells(table, item, nowSeconds, deletedAt)) return item;
  const row = decodeRow(item);
  deleteCells(row, deletedAt);
  purgeCells(row, table.expiryTime(nowSeconds));
  removeDroppedColumns(table, row);
  return liveItem(table, encodeRow(row) as ItemKey, nowSeconds);
}
