/** Grouping and single-partition transactions, as writes, range sweeps and TRUNCATE use them. */
import type { Body, ItemTransaction } from '../../../engine/index.ts';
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
export async function transact<T>(
  request: Request,
  { path }: Table,
  key: string,
  body: Body<ItemTransaction, T>,
  isConditional = false,
): Promise<T> {
  const isSerial = isConditional && request.node.context.forwarder?.mergesAll(path) !== true;
  const scope = { path, partitionKey: [key], isSerial };
  const { items } = request.node.context.engine;
  const { charge, value } = await request.steps.write(() => items.transact(scope, body, request.budget));
  request.charge += charge;
  return value;
}
