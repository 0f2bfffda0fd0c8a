/** The rows of `system.size_estimates`, by which Spark divides a table into tasks. */
import type { JsonObject } from '../../../base/index.ts';
import { hashOfRowKey, pointRange, TOKEN_MAX, TOKEN_MIN } from '../../../resource/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { hashToken } from './ring.ts';
import { parseItem } from './row.ts';

const SAMPLE = { pages: 64, pageSize: 16 };

/** One estimate for the whole ring, since every node holds all of it. Deleted rows count until purged. */
export async function sizeEstimate(table: Table, request: Request): Promise<JsonObject> {
  const { itemCount, itemBytes } = await request.node.context.engine.resources.usage(table.path);
  const count =
    table.clustering.length === 0 ? itemCount : Math.min(itemCount, await countPartitions(table, request));
  return {
    keyspace_name: table.keyspace.name,
    table_name: table.name,
    range_type: 'primary',
    range_start: String(TOKEN_MIN),
    range_end: String(TOKEN_MAX),
    mean_partition_size: count === 0 ? 0 : Math.round(itemBytes / count),
    partitions_count: count,
  };
}

/** Counts the first partitions in the store's order, and extrapolates from their share of all hashes. */
async function countPartitions({ path }: Table, request: Request): Promise<number> {
  const keys = new Set<string>();
  let last: string | undefined;
  for (let page = 0; page < SAMPLE.pages; page++) {
    const epkRange = { min: last === undefined ? '' : pointRange(hashOfRowKey(last)).max, max: 'FF' };
    const scan = { path, epkRange, order: {}, itemCountMax: SAMPLE.pageSize };
    const { items } = request.node.context.engine;
    let result = await items.scan(scan);
    request.charge += result.charge;
    while (result.rows.length === 0 && result.continuation !== undefined) {
      result = await items.scan({ ...scan, continuation: result.continuation });
      request.charge += result.charge;
    }
    for (const body of result.rows) {
      last = parseItem(body)._pk;
      keys.add(last);
    }
    if (result.continuation === undefined) return keys.size;
  }
  const share = Number(hashToken(last as string) - TOKEN_MIN) / Number(TOKEN_MAX - TOKEN_MIN);
  return Math.round(keys.size / share);
}
