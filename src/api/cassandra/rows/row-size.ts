/** The limits on the size of a row. They count its values as CQL serializes them, and not its tombstones. */
import type { JsonObject, Steps } from '../../../base/index.ts';
import { ITEM_BYTES_MAX, LARGE_ITEM_LIMITS } from '../../../resource/index.ts';
import { refusesStrictly } from '../../protocol/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { isCollection } from '../types/cql-type.ts';
import { serialize } from '../types/values.ts';
import type { ItemKey } from './keys.ts';
import { liveItem } from './row.ts';

/** The most that one request can carry. */
const VALUE_BYTES_MAX = 16 << 20;

const ELEMENTS_PER_STEP = 1_024;
const COUNT_BYTES = 4;

function* valueBytesOf({ columns }: Table, item: JsonObject = {}): Steps<number> {
  let sum = 0;
  for (const { type, property } of columns) {
    const value = item[property] ?? null;
    // A blob is stored as `0x` and two digits for each byte.
    if (type.kind === 'blob' && typeof value === 'string') sum += Math.max(0, value.length / 2 - 1);
    else if (type.kind !== 'vector' && isCollection(type) && Array.isArray(value)) {
      sum += COUNT_BYTES;
      for (let at = 0; at < value.length; at += ELEMENTS_PER_STEP) {
        yield;
        sum += serialize(type, value.slice(at, at + ELEMENTS_PER_STEP)).length - COUNT_BYTES;
      }
    } else if (value !== null) sum += serialize(type, value).length;
  }
  return sum;
}

/**
 * Refuses a row that grows beyond a limit. A merge may have left it larger, and it must be able to shrink.
 */
export function* checkRowSize(
  { node: { context }, nowSeconds }: Request,
  table: Table,
  row: { readonly before: ItemKey | undefined; readonly after: ItemKey; readonly storedBytes: number },
): Steps<void> {
  const { before, after, storedBytes } = row;
  if (storedBytes <= ITEM_BYTES_MAX) return;
  const storedMax = LARGE_ITEM_LIMITS.bytesMax;
  if (storedBytes > storedMax)
    refuse(
      `A row of ${table.name} would take ${storedBytes} bytes as stored, and the maximum is ${storedMax}`,
    );
  const liveBytesOf = (item: ItemKey | undefined) => valueBytesOf(table, liveItem(table, item, nowSeconds));
  const bytes = yield* liveBytesOf(after);
  if (bytes <= ITEM_BYTES_MAX) return;
  const isStrict = refusesStrictly(context, 'cassandra', 'A row of over 2 MiB', table.path);
  const bytesMax = isStrict ? ITEM_BYTES_MAX : VALUE_BYTES_MAX;
  if (bytes > bytesMax && bytes > (yield* liveBytesOf(before)))
    refuse(`A row of ${table.name} would take ${bytes} bytes, and the maximum is ${bytesMax}`);
}
