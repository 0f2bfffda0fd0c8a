import { DIRTY_BYTES, STORE_CACHE_BYTES, type StoreMemory } from '../region/index.ts';

const MIB = 1 << 20;

/** A node's total budgets, and the most and the least of each that one shard gets. */
const BUDGETS = {
  dirty: { total: DIRTY_BYTES, max: DIRTY_BYTES, min: MIB },
  storeCache: { total: STORE_CACHE_BYTES, max: STORE_CACHE_BYTES / 2, min: MIB },
  recentEntries: { total: 128 * MIB, max: 16 * MIB, min: MIB },
  standbyCache: { total: 64 * MIB, max: 16 * MIB, min: MIB / 2 },
};

/** Divides a node's memory equally among the shards that it holds, in all of its accounts. */
export class NodeMemory {
  readonly #heldByAccount = new Map<object, number>();
  #held = 0;

  /** Records how many shards an account holds on this node. */
  hold(account: object, shards: number): void {
    this.#held += shards - (this.#heldByAccount.get(account) ?? 0);
    if (shards > 0) this.#heldByAccount.set(account, shards);
    else this.#heldByAccount.delete(account);
  }

  /** A shard's limit of unflushed items. It follows the number of shards while the shard is open. */
  readonly dirtyBytesMax = (): number => this.#share('dirty');

  /** A shard's limit for the newest log entries that it keeps in memory. */
  readonly recentBytesMax = (): number => this.#share('recentEntries');

  /** For a standby that opens now. */
  get standbyCacheBytes(): number {
    return this.#share('standbyCache');
  }

  /** For a store that opens now. */
  get store(): StoreMemory {
    return { cacheBytes: this.#share('storeCache') };
  }

  #share(use: keyof typeof BUDGETS): number {
    const { total, max, min } = BUDGETS[use];
    return Math.max(min, Math.min(max, Math.floor(total / Math.max(1, this.#held))));
  }
}
