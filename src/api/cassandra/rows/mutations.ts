/** Commits writes: one engine transaction for each partition. */
import type { ItemTransaction } from '../../../engine/index.ts';
import { type CellTime, decodeRow, metadataOf } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import { type Request, type Result, VOID } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { Conditions, type Failure, type Guarded } from './conditions.ts';
import { checkWriteLevel } from './consistency.ts';
import type { ItemKey, Slice } from './keys.ts';
import { PartitionWriter } from './partition-writer.ts';
import { parseItem } from './row.ts';
import { idRangeOf, scanTable } from './row-reader.ts';

/** What one statement does to one row or partition. */
export interface Mutation extends Guarded {
  /** From USING TIMESTAMP. */
  readonly timestamp: CellTime | undefined;
  readonly deletedSlices?: readonly Slice[];
  apply(writer: PartitionWriter, time: CellTime): void;
}

type Group<T> = [T, ...T[]];

const CONCURRENT_PARTITIONS = 128;
/** Clients fill the microseconds of a timestamp with a counter, so theirs can lag by this much. */
const CLOCK_RESOLUTION = 1000;

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Group<T>[] {
  if (items.length === 1) return [items as Group<T>];
  const groups = new Map<string, Group<T>>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group) group.push(item);
    else groups.set(keyOf(item), [item]);
  }
  return [...groups.values()];
}

async function transact(
  request: Request,
  { path }: Table,
  key: string,
  body: (transaction: ItemTransaction) => void,
): Promise<void> {
  const { charge } = await request.node.context.engine.items.transact({ path, partitionKey: [key] }, body);
  request.charge += charge;
}

/** Runs the mutations of a statement or batch with one timestamp. */
export async function commitMutations(
  request: Request,
  mutations: readonly Mutation[],
  isBatch: boolean,
): Promise<Result> {
  const isConditional = mutations.some(({ condition }) => condition);
  checkWriteLevel(request, isConditional);
  const groups = groupBy(mutations, ({ table, key }) => `${table.keyspace.name}.${table.name}.${key._pk}`);
  if (isConditional && groups.length > 1)
    refuse('Batch with conditions cannot span multiple partitions or tables');
  if (isConditional && mutations.some(({ timestamp }) => timestamp !== undefined))
    refuse('Cannot provide custom timestamp for conditional updates');
  const now = request.node.tick();
  let result = VOID;
  const commit = async (group: Group<Mutation>) => {
    const [{ table, key }] = group;
    const conditions = isConditional ? new Conditions(group) : undefined;
    let failure: Failure | undefined;
    await transact(request, table, key._pk, (transaction) => {
      const writer = new PartitionWriter(table, transaction, request.nowSeconds);
      failure = conditions?.check(writer);
      if (failure) return;
      // A write that depends on what it read must beat it, whatever the clocks say.
      const time =
        isConditional || table.hasCounters
          ? writer.timeAfter(
              group.map((mutation) => mutation.key.id),
              now - CLOCK_RESOLUTION,
            )
          : (request.options.timestamp ?? now);
      for (const mutation of group) mutation.apply(writer, mutation.timestamp ?? time);
      writer.flush();
    });
    if (conditions) result = await conditions.outcome(request, failure, isBatch);
    for (const { deletedSlices = [] } of failure ? [] : group)
      for (const slice of deletedSlices) await sweep(request, table, key._pk, slice);
  };
  for (let start = 0; start < groups.length; start += CONCURRENT_PARTITIONS)
    await Promise.all(groups.slice(start, start + CONCURRENT_PARTITIONS).map(commit));
  return result;
}

/** Applies a new range tombstone to the stored rows, which frees their space and hides them from SQL. */
function sweep(request: Request, table: Table, key: string, slice: Slice): Promise<void> {
  return scanTable(
    request,
    { path: table.path, partitionKey: [key], order: idRangeOf(slice) },
    async (bodies) => {
      const items = bodies.map(parseItem).filter((item) => !metadataOf(item).empty);
      if (items.length === 0) return true;
      await transact(request, table, key, (transaction) => {
        const writer = new PartitionWriter(table, transaction, request.nowSeconds);
        for (const item of items) writer.edit(decodeRow(item).key as ItemKey);
        writer.flush();
      });
      return true;
    },
  );
}

/** Deletes every item, tombstones included. Descending order removes rows before their range tombstones. */
export async function truncate(request: Request, table: Table): Promise<Result> {
  await scanTable(request, { path: table.path, order: { isDescending: true } }, async (bodies) => {
    const deletions = groupBy(bodies.map(parseItem), ({ _pk }) => _pk).map((items) =>
      transact(request, table, items[0]._pk, (transaction) => {
        for (const { id } of items) transaction.write(id, { kind: 'delete' });
      }),
    );
    await Promise.all(deletions);
    return true;
  });
  return VOID;
}
