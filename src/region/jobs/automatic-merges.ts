import {
  type ContainerRecord,
  type Directory,
  isRateLimited,
  MERGED_PARTITIONS_MAX,
  rangesOf,
} from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { initialRangeCount, throughputRate } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';

export interface AutomaticMergesOptions {
  readonly settings?: Settings | undefined;
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
  readonly directory: Pick<Directory, 'state' | 'execute' | 'offerFor'>;
  readonly region: string;
  /** The bytes of a partition's items; undefined if it is not open. */
  readonly bytesOf: (partition: PartitionNumber) => number | undefined;
  readonly rangeBytesMax: number;
}

/** A merged range stays well below the size at which it would be split again. */
const FILL_MAX = 0.4;
/** How long a surplus of ranges must last: briefly if throughput was lowered, since budgets are diluted. */
const LOWERED_DELAY_MS = 5_000;
const DELAY_MS = 3_600_000;

/** Under rate limiting, the first region merges ranges that neither throughput nor size calls for. */
export class AutomaticMerges {
  readonly #options: AutomaticMergesOptions;
  /** By container rid. */
  #surplusSinceMs = new Map<string, number>();

  constructor(options: AutomaticMergesOptions) {
    this.#options = options;
  }

  /** Call about once a second. Begins at most one merge for each container. */
  async tick(): Promise<void> {
    const { directory, region, runtime, settings } = this.#options;
    const { state } = directory;
    const before = this.#surplusSinceMs;
    this.#surplusSinceMs = new Map();
    if (!isRateLimited(state, settings) || state.regions[0]?.name !== region) return;
    // A merge needs a report from every region, and blocks splits until then.
    if (state.regions.some(({ phase }) => phase !== undefined)) return;
    const nowMs = runtime.monotonicMs();
    const merging = Object.values(state.containers).map(async (container) => {
      const { rid, splits = [], merges = [] } = container;
      const offer = directory.offerFor(rid);
      if (container.dropped || rangesOf(container).length <= initialRangeCount(offer?.throughput)) return;
      const rangeId = this.#smallestPair(container);
      if (rangeId === undefined) return;
      const sinceMs = before.get(rid) ?? nowMs;
      this.#surplusSinceMs.set(rid, sinceMs);
      const isLowered = offer && throughputRate(offer.throughput) < offer.maxThroughputEverProvisioned;
      if (splits.length + merges.length > 0 || nowMs - sinceMs < (isLowered ? LOWERED_DELAY_MS : DELAY_MS))
        return;
      await directory.execute({ kind: 'beginMerge', containerRid: rid, rangeId });
    });
    await Promise.all(merging).catch((error: unknown) => {
      // The account changed meanwhile; the next tick decides again.
      if (!(error instanceof DatabaseError)) throw error;
    });
  }

  /** The id of the lower range of the best two neighbours to merge; undefined if no two fit in one range. */
  #smallestPair(container: ContainerRecord): string | undefined {
    const { bytesOf, rangeBytesMax } = this.#options;
    const ranges = rangesOf(container);
    const pairs = ranges.slice(0, -1).map(({ id, partitions }, index) => {
      const both = [...partitions, ...(ranges[index + 1]?.partitions ?? [])];
      const bytes = both.reduce((sum, { number }) => sum + (bytesOf(number) ?? rangeBytesMax), 0);
      return { id, bytes, count: both.length };
    });
    return pairs
      .filter(({ bytes, count }) => bytes <= FILL_MAX * rangeBytesMax && count <= MERGED_PARTITIONS_MAX)
      .sort((a, b) => a.bytes - b.bytes || a.count - b.count)[0]?.id;
  }
}
