import type { RegionMemory, RegionOptions } from './region-options.ts';

/** The default of `--cache-size`. */
const CACHE_BYTES = 512 << 20;
/** The default of `--vector-memory`. */
const VECTOR_BYTES = 1 << 30;
/** Over all regions of a process. */
export const DIRTY_BYTES = 96 << 20;

export interface MemoryShares {
  /** How many regions share this process, and so its memory. */
  readonly regionsInProcess: () => number;
  /** How many regions and shards share the cache budget, if not `regionsInProcess`. */
  readonly cacheShares?: () => number;
  /** The limit of unflushed items, if it is not an equal share among `regionsInProcess`. */
  readonly dirtyBytesMax?: () => number;
}

/** The budgets of a region or shard that opens now. */
export function regionMemory(options: MemoryShares & Pick<RegionOptions, 'settings'>): RegionMemory {
  const { settings, regionsInProcess, cacheShares = regionsInProcess } = options;
  return {
    cacheBytesMax: (settings?.cacheBytes ?? CACHE_BYTES) / cacheShares(),
    vectorBytesMax: (settings?.vectorBytes ?? VECTOR_BYTES) / cacheShares(),
    dirtyBytesMax: options.dirtyBytesMax ?? DIRTY_BYTES / regionsInProcess(),
  };
}
