/**
 * Stored rows as readers see them: without expired cells, dropped columns and deleted ranges.
 *
 * A Cassandra row is stored as an item with one timestamped *cell* for each value. Expiry, a dropped column
 * and the deletion of a range of rows (a *range tombstone*) take effect without rewriting the item, so each
 * read has to apply them.
 */
import type { JsonObject } from '../../base/index.ts';
import { type CellRow, type CellTime, deleteCells, NEVER_DELETED, purgeCells } from './cell-row.ts';
import { cellTimeOf, decodeRow, encodeRow, latestTimeOf, metadataOf, type RowMetadata } from './row-item.ts';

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

type StoredRanges = NonNullable<RowMetadata['ranges']>;

/**
 * The ranges are sorted by their starts, so a binary search makes them an interval tree. For each range, this
 * has the highest end in the subtree of which it is the middle.
 */
const HIGHEST_ENDS = new WeakMap<StoredRanges, string[]>();

function highestEndsOf(ranges: StoredRanges): string[] {
  const known = HIGHEST_ENDS.get(ranges);
  if (known !== undefined) return known;
  const ends = ranges.map((range) => range[1]);
  const higher = (a: string, b: string): string => (a > b ? a : b);
  const fill = (low: number, high: number): string => {
    if (low >= high) return '';
    const middle = (low + high) >>> 1;
    ends[middle] = higher(ends[middle] as string, higher(fill(low, middle), fill(middle + 1, high)));
    return ends[middle];
  };
  fill(0, ends.length);
  HIGHEST_ENDS.set(ranges, ends);
  return ends;
}

/** The timestamp of the latest range tombstone that covers the row `id`, or `NEVER_DELETED`. */
export function rangeDeletionOf(staticItem: JsonObject | undefined, id: string): CellTime {
  const ranges = staticItem && metadataOf(staticItem).ranges;
  if (ranges === undefined) return NEVER_DELETED;
  const ends = highestEndsOf(ranges);
  let latest: CellTime = NEVER_DELETED;
  const search = (low: number, high: number): void => {
    const middle = (low + high) >>> 1;
    if (low >= high || (ends[middle] as string) <= id) return;
    search(low, middle);
    const [from, to, time] = ranges[middle] as StoredRanges[number];
    if (from > id) return;
    if (id < to && cellTimeOf(time) > latest) latest = cellTimeOf(time);
    search(middle + 1, high);
  };
  search(0, ranges.length);
  return latest;
}

/** Whether a range tombstone leaves nothing of the row `id`. Calls `load` only if one covers the row. */
export function isRangeDeleted(staticItem: JsonObject, id: string, load: () => JsonObject): boolean {
  const deletedAt = rangeDeletionOf(staticItem, id);
  if (deletedAt === NEVER_DELETED || id === STATIC_ID) return false;
  const item = load();
  return Boolean(metadataOf(item).empty) || latestTimeOf(item) <= deletedAt;
}

/** Whether the range tombstones of one static item delete all that those of an `earlier` one do. */
export function coversRangesOf(staticItem: JsonObject, earlier: JsonObject): boolean {
  const [{ ranges = [] }, { ranges: old = [] }] = [metadataOf(staticItem), metadataOf(earlier)];
  const texts = new Set(old.map(String));
  const added = ranges.filter((range) => !texts.delete(String(range)));
  return old
    .filter((range) => texts.has(String(range)))
    .every(([from, to, time]) =>
      added.some((one) => one[0] <= from && to <= one[1] && cellTimeOf(one[2]) >= cellTimeOf(time)),
    );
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
  if (deletedAt !== NEVER_DELETED && latestTimeOf(item) <= deletedAt) return undefined;
  const row = decodeRow(item);
  deleteCells(row, deletedAt);
  purgeCells(row, schema.ttlDisabledAt ?? nowSeconds);
  removeDroppedColumns(schema, row);
  const live = encodeRow(row);
  return metadataOf(live).empty ? undefined : live;
}
