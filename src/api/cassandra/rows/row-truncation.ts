/** TRUNCATE at cluster version 1: deletes a table's items, tombstones included, in large transactions. */
import { assert, FieldExtractor } from '../../../base/index.ts';
import { type ItemTransaction, shardFor } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Request, type Result, VOID } from '../request.ts';
import type { Table } from '../schema/table.ts';
import type { ItemKey } from './keys.ts';
import { scanTable } from './table-scan.ts';
import { groupBy } from './transactions.ts';

/**
 * The most items in one transaction. A transaction blocks its process, which must renew its lease in time.
 */
const COMMITTED_ITEMS_MAX = 5_000;

/** Scans in descending order, so that rows are deleted before the range tombstones that hide them. */
export async function deleteAllRows(request: Request, table: Table): Promise<Result> {
  const { path } = table;
  const fields = new FieldExtractor([['id'], ['_pk']]);
  const found: ItemKey[] = [];
  const deleteByShard = (keys: readonly ItemKey[]) => {
    const container = request.node.context.engine.resources.containerOf(path);
    const parts = groupBy(keys, ({ _pk }) => String(shardFor(container, { partitionKey: [_pk] })));
    return Promise.all(parts.map((part) => deleteTogether(request, table, part)));
  };
  await scanTable(request, { path, order: { isDescending: true } }, async (bodies) => {
    fields.expect(bodies);
    for (const body of bodies) found.push(fields.read(body) as ItemKey);
    if (found.length > COMMITTED_ITEMS_MAX) await deleteByShard(found.splice(0, COMMITTED_ITEMS_MAX));
    return true;
  });
  await deleteByShard(found);
  return VOID;
}

async function deleteTogether(request: Request, table: Table, keys: readonly ItemKey[]): Promise<void> {
  const partitions = groupBy(keys, ({ _pk }) => _pk);
  const [first, ...others] = partitions.map(([{ _pk }]) => ({ path: table.path, partitionKey: [_pk] }));
  assert(first !== undefined, 'a shard is listed only if it has an item');
  const body = (transactions: readonly ItemTransaction[]) => {
    for (const [index, items] of partitions.entries())
      for (const { id } of items) (transactions[index] as ItemTransaction).write(id, { kind: 'delete' });
  };
  try {
    const { items } = request.node.context.engine;
    const { charge } = await request.steps.write(() => items.transactMany({ ...first, others }, body));
    request.charge += charge;
  } catch (error) {
    const isTooLarge = error instanceof DatabaseError && error.code === 'RequestEntityTooLarge';
    if (!isTooLarge || keys.length === 1) throw error;
    await deleteTogether(request, table, keys.slice(0, keys.length >> 1));
    await deleteTogether(request, table, keys.slice(keys.length >> 1));
  }
}
