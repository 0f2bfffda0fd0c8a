import { memoryCap } from '../base/index.ts';
import type { StoreMemory } from '../region/index.ts';

const MIB = 1 << 20;

/** The most and the least of a node's caps that one shard gets. */
const BUDGETS = {
  dirtyItems: { max: Infinity, min: MIB },
  storeCache: { max: 128 * MIB, min: MIB },
  remoteLogTails: { max: 16 * MIB, min: MIB },
  standbyCache: { max: 16 * MIB, min: MIB / 2 },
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
  readonly dirtyBytesMax = (): number => this.#share('dirtyItems');

  /** A shard's limit for the newest log entries that it keeps in memory. */
  readonly recentBytesMax = (): number => this.#share('remoteLogTails');

  /** For a standby that opens now. */
  get standbyCacheBytes(): number {
    return this.#share('standbyCache');
  }

  /** For a store that opens now. */
  get store(): StoreMemory {
    return { cacheBytes: this.#share('storeCache') };
  }

  #share(use: keyof typeof BUDGETS): number {
    const { max, min } = BUDGETS[use];
    return Math.max(min, Math.min(max, Math.floor(memoryCap(use) / Math.max(1, this.#held))));
  }
}
