/**
 * Tracks the unsettled items of one partition: those with merge state that awaits garbage collection.
 *
 * There can be very many. While a region is unreachable every deleted item is one, and so is every item ever
 * deleted in a store that was just rebuilt from the log. So only the store lists them. Memory has their
 * counts, and the keys of the few that have conflicts or are suppressed.
 */
import { assert } from '../../base/index.ts';
import type { VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { boundKey, keyText, kindEnd, unsettledKey } from '../codec/store-key.ts';
import { loadItem } from './item-loader.ts';
import { decodeLeftovers, type Leftovers, leftoversOf } from './leftovers.ts';

/** Records per read from the store. */
const CHUNK = 500;
/** The most items that a round visits on average, which takes about 50 milliseconds. */
const ITEMS_IN_ROUND = 20_000;

type Count = 'siblings' | 'tombstones' | 'conflicts' | 'undecided';
/** Sums over all items; see `Leftovers`. */
export type LeftoverCounts = Readonly<Pick<Leftovers, Count>>;

export class UnsettledItems {
  /** The items whose history was full after an update of this region. */
  readonly overgrown = new Set<ItemKey>();
  /** The LSN of this region's latest correction. */
  correctedLsn = 0;
  #size: number;
  readonly #counts: Record<Count, number> = { siblings: 0, tombstones: 0, conflicts: 0, undecided: 0 };
  readonly #conflicted = new Set<ItemKey>();
  readonly #suppressed = new Set<ItemKey>();
  /** The stable vector of the last round of garbage collection. */
  #collected: VersionVector | undefined;
  /** How many rounds to skip. */
  #rest = 0;

  /** `size` is the number of unsettled items. */
  constructor(size: number) {
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  get counts(): LeftoverCounts {
    return this.#counts;
  }

  /** The keys of the items that have unresolved conflicts now. */
  conflicted(): ItemKey[] {
    return [...this.#conflicted];
  }

  get hasSuppressed(): boolean {
    return this.#suppressed.size > 0;
  }

  /** The keys of the items that are suppressed now. */
  suppressed(): ItemKey[] {
    return [...this.#suppressed];
  }

  /** Updates the counts for a change of an item. `before` is undefined if the item had no state. */
  note(before: HeldItem | undefined, after: HeldItem): void {
    const was = before && leftoversOf(before);
    const is = leftoversOf(after);
    if (was === undefined && is === undefined) return;
    this.#size += (is === undefined ? 0 : 1) - (was === undefined ? 0 : 1);
    if (was !== undefined) this.#count(was, -1);
    if (is !== undefined) this.#count(is, 1);
    this.#place(after.key, is);
  }

  #count({ siblings, tombstones, conflicts, undecided }: Leftovers, sign: 1 | -1): void {
    this.#counts.siblings += sign * siblings;
    this.#counts.tombstones += sign * tombstones;
    this.#counts.conflicts += sign * conflicts;
    this.#counts.undecided += sign * undecided;
  }

  #place(key: ItemKey, leftovers: Leftovers | undefined): void {
    if (leftovers !== undefined && leftovers.conflicts > 0) this.#conflicted.add(key);
    else this.#conflicted.delete(key);
    if (leftovers?.isSuppressed === true) this.#suppressed.add(key);
    else this.#suppressed.delete(key);
  }

  /**
   * Whether to visit all unsettled items now; call it once a second. A round is useless until the stable
   * vector advances, so none runs while a region is unreachable. While a region lags, the vector advances all
   * the time, so rounds over many items are spaced out.
   */
  beginRound(stable: VersionVector): boolean {
    if (this.#size === 0 || this.#collected?.equals(stable) === true) return false;
    if (this.#rest === 0) return true;
    this.#rest -= 1;
    return false;
  }

  /** Records that a round has visited all items. */
  endRound(stable: VersionVector): void {
    this.#collected = stable.clone();
    this.#rest = Math.floor(this.#size / ITEMS_IN_ROUND);
  }

  /** Loads the counts and keys from the store. */
  async load(store: Store, partition: PartitionNumber): Promise<void> {
    for await (const found of storedLeftovers(store, partition)) {
      for (const [key, leftovers] of found) {
        this.#count(leftovers, 1);
        this.#place(key, leftovers);
      }
    }
  }
}

type StoredLeftovers = readonly (readonly [ItemKey, Leftovers])[];

/** Yields the store's `u` records in key order. Each chunk is read from a new snapshot. */
export async function* storedLeftovers(
  store: Store,
  partition: PartitionNumber,
): AsyncGenerator<StoredLeftovers> {
  for (let after: ItemKey | undefined; ;) {
    const found = await readLeftovers(store, partition, after);
    yield found;
    if (found.length < CHUNK) return;
    after = found.at(-1)?.[0];
  }
}

/** Takes its own snapshot, because one held for a whole round would keep disk space from being freed. */
async function readLeftovers(
  store: Store,
  partition: PartitionNumber,
  after: ItemKey | undefined,
): Promise<StoredLeftovers> {
  const from = after === undefined ? boundKey(partition, 'u') : unsettledKey(partition, `${after}\0`);
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from, to: kindEnd(partition, 'u') });
  try {
    const pairs = await cursor.next(CHUNK);
    return pairs.map(([record, value]) => {
      const key = keyText(record);
      return [key, decodeLeftovers(value) ?? loadLeftovers(snapshot, partition, key)];
    });
  } finally {
    await cursor.close();
    await snapshot.close();
  }
}

function loadLeftovers(snapshot: StoreSnapshot, partition: PartitionNumber, key: ItemKey): Leftovers {
  const item = loadItem(snapshot, partition, key);
  const leftovers = item && leftoversOf(item);
  assert(leftovers !== undefined, 'an item that the store lists as unsettled has merge state');
  return leftovers;
}
