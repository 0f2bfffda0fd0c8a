/** What `$indexStats` and `collStats` report of each index. */
import { compileIndexingPolicy } from '../../../index/index.ts';
import { normalizeContainer, searchPolicies } from '../../../resource/index.ts';
import { DateTime, type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { containerBodyOf } from '../catalog/container-definition.ts';
import type { Index } from '../catalog/index-definition.ts';
import { sortedViewsOf } from '../catalog/sorted-definition.ts';
import type { Operation, Services } from '../operation.ts';
import type { Query } from './query.ts';

/** How many documents are sampled to estimate the size of an index. */
const SAMPLE_SIZE = 128;
const SAMPLE_BYTES = 4 << 20;
/** The bytes of an index entry that hold its document's number. */
const NUMBER_BYTES = 4;
/**
 * The counters of dropped collections are removed whenever the number of collections reaches a multiple of
 * this.
 */
const COUNTERS_SWEPT = 1_024;

/** For each region, the commands that have used an index, by collection rid and index name. */
const counters = new WeakMap<Services['activity'], Map<string, Map<string, number>>>();
const counted = new WeakMap<Operation, Set<Index>>();

/** Counts an index once for each command. */
export function noteUse(
  { operation, collection }: Pick<Query, 'operation' | 'collection'>,
  index: Index,
): void {
  const noted = counted.get(operation) ?? new Set();
  if (collection === undefined || noted.has(index) || operation.isExplained) return;
  counted.set(operation, noted.add(index));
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

/** The stored text of the first documents. */
export async function sampleOf(all: Query): Promise<Buffer[]> {
  const sample: Buffer[] = [];
  // A page ends at the edge of a shard.
  for await (const { rows } of all.pages(SAMPLE_SIZE, {})) {
    sample.push(...rows.slice(0, SAMPLE_SIZE - sample.length));
    if (sample.length === SAMPLE_SIZE || sample.reduce((sum, row) => sum + row.length, 0) >= SAMPLE_BYTES)
      break;
  }
  return sample;
}

/** The bytes of each index's entries before compression, extrapolated from the first documents. */
export async function indexSizes(all: Query, count: number): Promise<Map<string, number>> {
  const { collection } = all;
  if (collection === undefined) return new Map();
  const sample = await sampleOf(all);
  const sizes = new Map<string, number>();
  for (const index of collection.indexes) {
    const view = sortedViewsOf(collection).get(index);
    const body = containerBodyOf('sample', { ...collection, indexes: view ? [] : [index] });
    const definition = normalizeContainer({ ...body, partitionKey: { paths: ['/id'] } });
    const sorted = view ? [view.sorted.definition] : [];
    const indexer = compileIndexingPolicy(definition.indexingPolicy, searchPolicies(definition), sorted);
    let bytes = 0;
    for (const text of sample) {
      const terms = indexer.termsOf(text);
      bytes += terms.length + NUMBER_BYTES * terms.count;
    }
    sizes.set(index.name, Math.round((bytes * count) / (sample.length || 1)));
    await all.operation.pause();
  }
  return sizes;
}
