import { memoryCap } from '../base/index.ts';
import type { RegionMemory, RegionOptions } from './region-options.ts';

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
    cacheBytesMax: (settings?.cacheBytes ?? memoryCap('itemCache')) / cacheShares(),
    vectorBytesMax: (settings?.vectorBytes ?? memoryCap('vectors')) / cacheShares(),
    dirtyBytesMax: options.dirtyBytesMax ?? memoryCap('dirtyItems') / regionsInProcess(),
  };
}
