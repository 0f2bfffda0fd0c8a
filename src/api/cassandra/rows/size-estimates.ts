/** The rows of `system.size_estimates`, by which Spark divides a table into tasks. */
import type { JsonObject } from '../../../base/index.ts';
import { pointRange } from '../../../resource/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { hashOf, tokenOf } from './keys.ts';
import { parseItem } from './row.ts';

const TOKENS = { first: -(2n ** 63n), last: 2n ** 63n - 1n };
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
    range_start: String(TOKENS.first),
    range_end: String(TOKENS.last),
    mean_partition_size: count === 0 ? 0 : Math.round(itemBytes / count),
    partitions_count: count,
  };
}

/** Counts the first partitions in token order, and extrapolates from the share of the ring that they span. */
async function countPartitions({ path }: Table, request: Request): Promise<number> {
  const keys = new Set<string>();
  let last: string | undefined;
  for (let page = 0; page < SAMPLE.pages; page++) {
    const epkRange = { min: last === undefined ? '' : pointRange(hashOf(last)).max, max: 'FF' };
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
  const share = Number(tokenOf(last as string) - TOKENS.first) / Number(TOKENS.last - TOKENS.first);
  return Math.round(keys.size / share);
}
