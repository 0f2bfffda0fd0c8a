/**
 * Stored rows as readers see them: without expired cells, dropped columns and deleted ranges.
 *
 * A Cassandra row is stored as an item with one timestamped *cell* for each value. Expiry, a dropped column
 * and the deletion of a range of rows (a *range tombstone*) take effect without rewriting the item, so each
 * read has to apply them.
 */
import type { JsonObject } from '../../base/index.ts';
import { type CellRow, type CellTime, deleteCells, NEVER_DELETED, purgeCells } from './cell-row.ts';
import { cellTimeOf, decodeRow, encodeRow, metadataOf } from './row-item.ts';

/**
 * The id of the *static item*, with a partition's static columns and range tombstones. It sorts before rows.
 */
export const STATIC_ID = 'partition';

/** The part of a table's schema that decides which cells are live. */
export interface CellSchema {
  readonly droppedProperties: readonly string[];
  /** When TTL was switched off, in Unix seconds. Cells that were live then do not expire. */
  readonly ttlDisabledAt?: number;
}

/** The timestamp of the latest range tombstone that covers the row `id`, or `NEVER_DELETED`. */
export function rangeDeletionOf(staticItem: JsonObject | undefined, id: string): CellTime {
  let latest: CellTime = NEVER_DELETED;
  for (const [from, to, time] of (staticItem && metadataOf(staticItem).ranges) ?? [])
    if (from <= id && id < to && cellTimeOf(time) > latest) latest = cellTimeOf(time);
  return latest;
}

export function removeDroppedColumns({ droppedProperties }: CellSchema, row: CellRow): void {
  for (const property of droppedProperties) {
    row.cells.delete(property);
    row.groups.delete(property);
  }
}

/**
 * Whether an item that is not empty may have cells that are expired, range-deleted or in a dropped column.
 */
export function hasDeadCells(
  { droppedProperties, ttlDisabledAt }: CellSchema,
  item: JsonObject,
  nowSeconds: number,
  deletedAt: CellTime,
): boolean {
  const { empty, firstExpiry = Number.POSITIVE_INFINITY, deleted = NEVER_DELETED, marker } = metadataOf(item);
  if (empty) return false;
  // A row without a row marker exists only while it has cells, and cells of dropped columns do not count.
  const hasDropped = !marker && droppedProperties.some((property) => property in item);
  return firstExpiry <= (ttlDisabledAt ?? nowSeconds) || deletedAt > cellTimeOf(deleted) || hasDropped;
}

/** The item with only its live cells, and without system properties. Undefined if it has no live cell. */
export function withoutDeadCells(
  schema: CellSchema,
  item: JsonObject,
  nowSeconds: number,
  deletedAt: CellTime,
): JsonObject | undefined {
  const row = decodeRow(item);
  deleteCells(row, deletedAt);
  purgeCells(row, schema.ttlDisabledAt ?? nowSeconds);
  removeDroppedColumns(schema, row);
  const live = encodeRow(row);
  return metadataOf(live).empty ? undefined : live;
}
