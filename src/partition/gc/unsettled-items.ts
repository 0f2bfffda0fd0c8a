/**
 * The items of one partition that have something left over. While a region is away every deleted item is one,
 * and a store that was made anew from the log has every item among them that was ever deleted: so the store
 * alone knows which they are, and memory has their numbers, and the keys of the few that somebody asks for.
 */
import { assert } from '../../base/index.ts';
import type { VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { DISCARD_CAUSES, type DiscardCause } from '../../merge/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import type { HeldItem } from '../cache/item-cache.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { boundKey, keyText, kindEnd, unsettledKey } from '../codec/store-key.ts';
import { loadItem } from '../read/item-loader.ts';
import { decodeLeftovers, type Leftovers, leftoversOf } from './leftovers.ts';

/** Read from the store at one go. */
const CHUNK = 500;
/** Passed by in each round on average at the most: in some 50 milliseconds. */
const ITEMS_IN_ROUND = 20_000;

type Count = 'siblings' | 'tombstones' | 'conflicts' | 'undecided';
/** Sums over all items; see `Leftovers`. */
export type LeftoverCounts = Readonly<Pick<Leftovers, Count>>;

/** By cause, how many acknowledged writes have lost. */
export type Discards = Record<DiscardCause, number>;

export class UnsettledItems {
  /** Counted since the partition was opened. */
  readonly discards = Object.fromEntries(DISCARD_CAUSES.map((cause) => [cause, 0])) as Discards;
  /** The items whose history was full after an update of this region. */
  readonly overgrown = new Set<ItemKey>();
  #size: number;
  readonly #counts: Record<Count, number> = { siblings: 0, tombstones: 0, conflicts: 0, undecided: 0 };
  readonly #conflicted = new Set<ItemKey>();
  readonly #suppressed = new Set<ItemKey>();
  /** What was stable in the last round of collection. */
  #collected: VersionVector | undefined;
  /** Rounds to be left out. */
  #rest = 0;

  /** `size`: how many there are. */
  constructor(size: number) {
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  get counts(): LeftoverCounts {
    return this.#counts;
  }

  /** Those with conflicts that nobody has dealt with yet, as of now. */
  conflicted(): ItemKey[] {
    return [...this.#conflicted];
  }

  /** Those that have lost their unique values to others, as of now. */
  suppressed(): ItemKey[] {
    return [...this.#suppressed];
  }

  /** The item was `before`, undefined for nothing, and is `after`. */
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
   * Whether to go through all items now; to be asked once a second. Not before more is stable: what has
   * changed since the last round waits for that, so while a region is away there is nothing to do. While one
   * lags, more is stable each time: then many items are looked at now and then.
   */
  beginRound(stable: VersionVector): boolean {
    if (this.#size === 0 || this.#collected?.equals(stable) === true) return false;
    if (this.#rest === 0) return true;
    this.#rest -= 1;
    return false;
  }

  /** The round went through all items. */
  endRound(stable: VersionVector): void {
    this.#collected = stable.clone();
    this.#rest = Math.floor(this.#size / ITEMS_IN_ROUND);
  }

  /** Reads back what earlier processes left. */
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

/** What is left over of the items in the store, by rising keys and some at a time: each as it is by then. */
export async function* storedLeftovers(
  store: Store,
  partition: PartitionNumber,
): AsyncGenerator<StoredLeftovers> {
  for (let after: ItemKey | undefined; ; ) {
    const found = await readLeftovers(store, partition, after);
    yield found;
    if (found.length < CHUNK) return;
    after = found.at(-1)?.[0];
  }
}

/** Nobody keeps a snapshot over a round of collection: it holds space. */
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
  assert(leftovers !== undefined, 'what the store lists has something left over');
  return leftovers;
}
