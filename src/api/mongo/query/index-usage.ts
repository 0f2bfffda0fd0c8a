/** Counts the uses of each index, for `$indexStats`. */
import { DateTime, type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { Operation, Services } from '../operation.ts';

/**
 * The counters of dropped collections are removed whenever the number of collections reaches a multiple of
 * this.
 */
const COUNTERS_SWEPT = 1_024;

/** For each region, the commands that have used an index, by collection rid and index name. */
const counters = new WeakMap<Services['activity'], Map<string, Map<string, number>>>();

/** Counts an index once for each command. */
export function noteUse(
  { operation, collection }: { readonly operation: Operation; readonly collection: Collection | undefined },
  index: Index,
): void {
  const { usedIndexes, isExplained } = operation.work;
  if (collection === undefined || usedIndexes.includes(index) || isExplained) return;
  usedIndexes.push(index);
  const { services } = operation;
  const all = counters.get(services.activity) ?? new Map<string, Map<string, number>>();
  let own = all.get(collection.record.rid);
  if (own === undefined) {
    if (all.size % COUNTERS_SWEPT === 0)
      for (const rid of all.keys()) if (services.catalog.byRid(rid) === undefined) all.delete(rid);
    own = new Map();
    counters.set(services.activity, all.set(collection.record.rid, own));
  }
  own.set(index.name, (own.get(index.name) ?? 0) + 1);
}

/** Forgets the counts of dropped indexes: a new index of the same name starts at zero. */
export function forgetUses({ activity, catalog }: Services): void {
  for (const [rid, own] of counters.get(activity) ?? []) {
    const indexes = catalog.byRid(rid)?.indexes ?? [];
    for (const name of own.keys()) if (!indexes.some((index) => index.name === name)) own.delete(name);
  }
}

/** This node's counts for a collection, by index name. */
export function usesOf({ activity }: Services, rid: string): ReadonlyMap<string, number> {
  return counters.get(activity)?.get(rid) ?? new Map();
}

/** The rows of `$indexStats`. */
export async function indexStats({ services, client }: Operation, collection: Collection): Promise<Doc[]> {
  const { rid } = collection.record;
  const others = await services.nodes.ask<ReturnType<typeof usesOf>>({ kind: 'indexUses', rid });
  const all = [usesOf(services, rid), ...others];
  const since = new DateTime(Math.floor(Math.max(services.startedMs, collection.createdMs)));
  return collection.indexes.map(({ name, key, spec }) => {
    const ops = BigInt(all.reduce((sum, uses) => sum + (uses.get(name) ?? 0), 0));
    return doc({ name, key, host: client.host, accesses: { ops, since }, spec });
  });
}
