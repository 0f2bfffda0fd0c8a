/** Stored items as CQL sees them: without expired cells, dropped columns and deleted ranges. */
import type { Json } from '../../../base/index.ts';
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

export interface Row {
  /** In a partition that has only static values, this is the static item. */
  readonly item: ItemKey;
  readonly statics?: ItemKey | undefined;
  /** The values of the aggregates over the group that this row leads. */
  readonly aggregates?: readonly Json[];
}

export const parseItem = (body: Buffer): ItemKey => JSON.parse(body.toString());

export function itemOf(row: Row | undefined, column: Column): ItemKey | undefined {
  return column.kind === 'static' ? row?.statics : row?.item;
}

export function columnValue(row: Row | undefined, column: Column): Json {
  return itemOf(row, column)?.[column.property] ?? null;
}

/** The latest range tombstone over a row. */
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

/** The item with only its live cells; undefined if it has none. */
export function liveItem(
  table: Table,
  item: ItemKey | undefined,
  nowSeconds: number,
  deletedAt: CellTime = NEVER_DELETED,
): ItemKey | undefined {
  if (item === undefined || metadataOf(item).empty) return undefined;
  const { firstExpiry = Number.POSITIVE_INFINITY, deleted = NEVER_DELETED, marker } = metadataOf(item);
  // A row without a marker exists only through its cells, and those of dropped columns do not count.
  const hasDropped = !marker && table.stored.droppedProperties.some((property) => property in item);
  const expiryTime = table.expiryTime(nowSeconds);
  if (firstExpiry > expiryTime && deletedAt <= cellTimeOf(deleted) && !hasDropped) return item;
  const row = decodeRow(item);
  deleteCells(row, deletedAt);
  purgeCells(row, expiryTime);
  removeDroppedColumns(table, row);
  return liveItem(table, encodeRow(row) as ItemKey, nowSeconds);
}
