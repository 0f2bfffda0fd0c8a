/**
 * Applies range tombstones to the stored rows, and removes the tombstones once their grace period is over.
 */
import {
  type CellTime,
  cellTimeOf,
  decodeRow,
  metadataOf,
  NEVER_DELETED,
  type RangeTombstone,
} from '../../../resource/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { type ItemKey, type Slice, STATIC_ID } from './keys.ts';
import { PartitionWriter } from './partition-writer.ts';
import { parseItem } from './row.ts';
import { idRangeOf, scanTable } from './table-scan.ts';
import { transact } from './transactions.ts';

/** Each new range tombstone removes up to so many old ones, so that a backlog shrinks at a bounded cost. */
const RETIRED_PER_RANGE = 4;

/** Follows the commit of range tombstones over `slices`, in the partition of `key`. */
export async function sweepRanges(
  request: Request,
  table: Table,
  { _pk }: ItemKey,
  slices: readonly Slice[],
): Promise<void> {
  for (const slice of slices) await sweep(request, table, _pk, slice);
  let expired: RangeTombstone[] = [];
  await transact(request, table, _pk, (transaction) => {
    expired = new PartitionWriter(table, transaction, request)
      .expiredRanges()
      .slice(0, RETIRED_PER_RANGE * slices.length);
  });
  if (expired.length === 0) return;
  // Rows may have arrived from other regions since the first sweep, and only the tombstone hides them.
  for (const range of expired) await sweep(request, table, _pk, range, range.time);
  await transact(request, table, _pk, (transaction) => {
    const body = transaction.get(STATIC_ID)?.body;
    if (body === undefined) return;
    const writer = new PartitionWriter(table, transaction, request);
    const row = writer.edit(decodeRow(parseItem(body)).key as ItemKey);
    row.ranges = row.ranges.filter((range) => !expired.some((old) => isSame(old, range)));
    writer.flush();
  });
}

const isSame = (a: RangeTombstone, b: RangeTombstone): boolean =>
  a.from === b.from && a.to === b.to && a.time === b.time && a.writtenAt === b.writtenAt;

/**
 * Frees the space of covered rows, and hides them from SQL. Skips rows that already have a tombstone of
 * `time`.
 */
async function sweep(
  request: Request,
  table: Table,
  key: string,
  slice: Slice,
  time: CellTime = Number.POSITIVE_INFINITY,
): Promise<void> {
  const isUnswept = (item: ItemKey) => {
    const { empty, deleted = NEVER_DELETED } = metadataOf(item);
    return !empty && cellTimeOf(deleted) < time;
  };
  await scanTable(
    request,
    { path: table.path, partitionKey: [key], order: idRangeOf(slice) },
    async (bodies) => {
      const items = bodies.map(parseItem).filter(isUnswept);
      if (items.length === 0) return true;
      await transact(request, table, key, (transaction) => {
        const writer = new PartitionWriter(table, transaction, request);
        for (const item of items) writer.edit(decodeRow(item).key as ItemKey);
        writer.flush();
      });
      return true;
    },
  );
}
