/** The limits on the size of a row. They count its values as CQL serializes them, and not its tombstones. */
import { clusterVersionOf } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { ITEM_BYTES_MAX, LARGE_ITEM_LIMITS } from '../../../resource/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { serialize } from '../types/values.ts';
import type { ItemKey } from './keys.ts';
import { liveItem } from './row.ts';

/** The most that one request can carry. */
const VALUE_BYTES_MAX = 16 << 20;
/** A node of an earlier cluster version cannot rewrite a row above `ITEM_BYTES_MAX`. */
const LARGE_ROWS_VERSION = 3;

function valueBytesOf({ columns }: Table, item: JsonObject = {}): number {
  return columns.reduce((sum, { type, property }) => {
    const value = item[property] ?? null;
    // A blob is stored as `0x` and two digits for each byte.
    if (type.kind === 'blob' && typeof value === 'string') return sum + Math.max(0, value.length / 2 - 1);
    return value === null ? sum : sum + serialize(type, value).length;
  }, 0);
}

/**
 * Refuses a row that grows beyond a limit. A merge may have left it larger, and it must be able to shrink.
 */
export function checkRowSize(
  { node: { context }, nowSeconds }: Request,
  table: Table,
  row: { readonly before: ItemKey | undefined; readonly after: ItemKey; readonly storedBytes: number },
): void {
  const { before, after, storedBytes } = row;
  if (storedBytes <= ITEM_BYTES_MAX) return;
  const mayBeLarge = clusterVersionOf(context.engine.account) >= LARGE_ROWS_VERSION;
  const storedMax = mayBeLarge ? LARGE_ITEM_LIMITS.bytesMax : ITEM_BYTES_MAX;
  if (storedBytes > storedMax)
    refuse(
      `A row of ${table.name} would take ${storedBytes} bytes as stored, and the maximum is ${storedMax}`,
    );
  const liveBytesOf = (item: ItemKey | undefined) => valueBytesOf(table, liveItem(table, item, nowSeconds));
  const bytes = liveBytesOf(after);
  if (bytes <= ITEM_BYTES_MAX) return;
  const isStrict = refusesStrictly(context, 'cassandra', 'A row of over 2 MiB', table.path);
  const bytesMax = isStrict ? ITEM_BYTES_MAX : VALUE_BYTES_MAX;
  if (bytes > bytesMax && bytes > liveBytesOf(before))
    refuse(`A row of ${table.name} would take ${bytes} bytes, and the maximum is ${bytesMax}`);
}
