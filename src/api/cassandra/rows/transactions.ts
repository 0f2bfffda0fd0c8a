/** Grouping and single-partition transactions, as writes, range sweeps and TRUNCATE use them. */
import type { ItemTransaction } from '../../../engine/index.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';

export type Group<T> = [T, ...T[]];

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Group<T>[] {
  if (items.length === 1) return [items as Group<T>];
  const groups = new Map<string, Group<T>>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group) group.push(item);
    else groups.set(key, [item]);
  }
  return [...groups.values()];
}

/** Runs one transaction on one partition, through `request.steps`, and adds its charge to the request. */
export async function transact(
  request: Request,
  { path }: Table,
  key: string,
  body: (transaction: ItemTransaction) => void,
  isConditional = false,
): Promise<void> {
  const isSerial = isConditional && request.node.context.forwarder?.mergesAll(path) !== true;
  const scope = { path, partitionKey: [key], isSerial };
  const { charge } = await request.steps.write(() => request.node.context.engine.items.transact(scope, body));
  request.charge += charge;
}
