/**
 * A range delete commits only a range tombstone, in the partition's static item; readers apply it to the
 * rows. A *sweep* then rewrites the covered rows so that each has a tombstone of its own. Later range deletes
 * in the partition remove the range tombstones that are older than `gc_grace_seconds`.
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

/** How many expired range tombstones each new one may remove, so that a backlog shrinks at a bounded cost. */
const RETIRED_PER_RANGE = 4;

/** Call it after committing range tombstones over `slices`. Sweeps them, then removes some expired ones. */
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
  // Sweep again before the removal: covered rows may have arrived from other regions since the first sweep.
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
 * Rewrites the rows of a slice without their deleted cells, which frees space and hides deleted rows from the
 * NoSQL API. Skips empty rows, and rows whose own tombstone is at `time` or later.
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
