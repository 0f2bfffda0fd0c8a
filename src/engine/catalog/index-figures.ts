/** Estimates the size of a container's indexes from a sample of its items, and adds their uses. */
import { type IndexFigures, IndexTally } from '../../index/index.ts';
import type { PartitionHost, PartitionReader } from '../../partition/index.ts';
import { CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import type { ItemNumber, QuerySource } from '../../scan/index.ts';
import type { ContainerHandle } from './container-handle.ts';

export interface Sampling {
  readonly host: Pick<PartitionHost, 'openSource'>;
  readonly runtime: Runtime;
}

/** For all partitions of a shard together. */
const SAMPLE = { items: 1000, bytes: 8 << 20 };
/** The sample is drawn from this many of the oldest items. */
const LISTED_MAX = 1_000_000;
const BATCH = 4096;
/** Its multiples spread evenly and have no period, so items of alternating kinds are all sampled. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

export async function indexFigures(
  { host, runtime }: Sampling,
  { record, indexer, computed }: ContainerHandle,
  partitions: readonly PartitionReader[],
): Promise<IndexFigures[]> {
  const turn = new CooperativeScheduler(runtime).begin();
  const tally = new IndexTally(record.definition.indexingPolicy, indexer, computed?.derivedNames);
  for (const partition of partitions) {
    const source = await host.openSource(partition);
    try {
      const count = await source.count();
      const size = Math.min(SAMPLE.items, SAMPLE.bytes / (source.meanItemBytes || 1)) / partitions.length;
      const numbers = await sampleOf(source, size, Math.min(count, LISTED_MAX / partitions.length), turn);
      for (const number of numbers) {
        const [item] = await source.load([number]);
        if (item !== undefined) tally.addItem(item.text, count / numbers.length);
        await turn();
      }
    } finally {
      await source.close();
    }
  }
  for (const { indexes } of partitions) tally.addUses(indexes.uses.counts);
  return tally.figures();
}

/** About `size` of the first `count` items. */
async function sampleOf(
  source: QuerySource,
  size: number,
  count: number,
  turn: () => Promise<void>,
): Promise<ItemNumber[]> {
  const sample: ItemNumber[] = [];
  const cursor = source.scanNumbers({ isBare: true });
  try {
    for (let first = 0; first < count; first += BATCH) {
      const numbers = await cursor.next(Math.min(BATCH, Math.ceil(count - first)));
      sample.push(...numbers.filter((_, at) => ((first + at) * GOLDEN_RATIO) % 1 < size / count));
      await turn();
    }
  } finally {
    await cursor.close();
  }
  return sample;
}
