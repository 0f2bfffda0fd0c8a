/**
 * Chooses which shards a node has open, so that it does not connect to the log of every shard.
 *
 * It opens those that it *holds*: as leader or standby, now or by the placement. It also opens a shard that
 * has no leader and whose holders have not claimed it in time, because it may have to take over. It closes
 * the rest, and names the stores that they may have left on its disk.
 */
import type { Runtime } from '../runtime/index.ts';
import type { Shard } from './shard.ts';
import type { ShardBalancer } from './shard-balancer.ts';

export interface ShardSelectionOptions {
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
  readonly policy: Pick<ShardBalancer, 'shouldHold' | 'mayDrop' | 'hasHolder'>;
  /** The node's open shards. */
  readonly shards: ReadonlyMap<number, Pick<Shard, 'isHeld'>>;
  readonly hasLeader: (shard: number) => boolean;
}

/** Until a node has heard from the others, every shard looks vacant to it. */
const START_MS = 3_000;
/** The holders of a vacant shard get this long to claim it before other nodes connect to its log. */
const HOLDERS_MS = 5_000;
const LEFTOVERS_MAX = 16;

export class ShardSelection {
  readonly #options: ShardSelectionOptions;
  readonly #startedAtMs: number;
  readonly #vacantSinceMs = new Map<number, number>();
  /** The closed shards that are known to have no store on this node's disk. */
  readonly #swept = new Set<number>();

  constructor(options: ShardSelectionOptions) {
    this.#options = options;
    this.#startedAtMs = options.runtime.monotonicMs();
  }

  /** What must happen to the account's `count` shards. The caller deletes the stores of `leftovers`. */
  review(count: number): { open: number[]; close: number[]; leftovers: number[] } {
    const { policy, shards } = this.#options;
    const changes: ReturnType<ShardSelection['review']> = { open: [], close: [], leftovers: [] };
    for (let number = 0; number < count; number++) {
      const shard = shards.get(number);
      if (this.#isAbandoned(number) || policy.shouldHold(number) || shard?.isHeld) {
        this.#swept.delete(number);
        if (shard === undefined) changes.open.push(number);
      } else if (shard !== undefined) {
        if (!this.#vacantSinceMs.has(number)) changes.close.push(number);
      } else if (!this.#swept.has(number) && changes.leftovers.length < LEFTOVERS_MAX) {
        if (!policy.mayDrop(number)) continue;
        changes.leftovers.push(number);
        this.#swept.add(number);
      }
    }
    return changes;
  }

  #isAbandoned(number: number): boolean {
    const { runtime, policy, hasLeader } = this.#options;
    if (hasLeader(number)) {
      this.#vacantSinceMs.delete(number);
      return false;
    }
    const nowMs = runtime.monotonicMs();
    const sinceMs = this.#vacantSinceMs.get(number) ?? nowMs;
    this.#vacantSinceMs.set(number, sinceMs);
    return (
      nowMs - this.#startedAtMs >= START_MS && (nowMs - sinceMs >= HOLDERS_MS || !policy.hasHolder(number))
    );
  }
}
