/** What `collStats` reports of each index. */
import { compileIndexingPolicy } from '../../../index/index.ts';
import { normalizeContainer, searchPolicies } from '../../../resource/index.ts';
import { containerBodyOf } from '../catalog/container-definition.ts';
import { searchDefinitionsOf } from '../catalog/search-definition.ts';
import { sortedViewsOf } from '../catalog/sorted-definition.ts';
import type { Query } from './query.ts';

/** How many documents are sampled to estimate the size of an index. */
const SAMPLE_SIZE = 128;

const SAMPLE_BYTES = 4 << 20;

/** The bytes of an index entry that hold its document's number. */
const NUMBER_BYTES = 4;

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
    const sorted = view ? [view.sorted.definition] : searchDefinitionsOf(index);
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
