import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { dotsOf, type Incarnation, isCollectible } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument } from '../codec/record.ts';
import { documentKey } from '../codec/store-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { DuplicateUpserts } from '../unique/duplicate-upserts.ts';
import { isLostForGood } from '../write/cascaded-deletes.ts';
import { compactHistories } from '../write/rewrites.ts';
import type { Horizon } from './horizon.ts';
import type { Leftovers } from './leftovers.ts';
import { storedLeftovers } from './unsettled-items.ts';

/** Expired items looked at together. */
const EXPIRIES_MAX = 5000;
/** A round of collection takes so many times that many away at the most: other partitions have some too. */
const PIECES_MAX = 20;
const EXPIRIES_IN_ENTRY = 100;
/** Items that collection looks at before the event loop gets its turn. */
const VISITS_IN_TURN = 256;
/** Items that it changes before it asks whether the store keeps up: they take room that writers need. */
const CHANGES_AT_ONCE = 256;

/** What a region knows of the others when it collects. */
export interface Stability {
  /** What every member is known to have applied. */
  readonly stableIn: (partition: FlushablePartition) => VersionVector;
  /** Whether it is on this region to take away what an origin wrote last. */
  readonly isOurs: (origin: Origin) => boolean;
  /** Who they are at this moment. */
  readonly members: () => readonly Origin[];
}

export interface GarbageCollectorOptions {
  readonly store: Store;
  /** Whether the clock is trusted to take expired items away, for good and everywhere. Default: it is. */
  readonly mayExpire?: () => boolean;
  /** Resolves when others had their turn on this thread. */
  readonly turn: () => Promise<void>;
  /** Resolves when the store has caught up enough for work that nobody waits for; undefined when it has. */
  readonly backpressure: () => Promise<void> | undefined;
}

/** Takes away what nobody can need any more. */
export class GarbageCollector {
  readonly #options: GarbageCollectorOptions;
  readonly #duplicates = new DuplicateUpserts();

  constructor(options: GarbageCollectorOptions) {
    this.#options = options;
  }

  /** Drops the merge state that nobody can need any more, and takes expired items away. */
  async collect(
    partitions: readonly FlushablePartition[],
    { stableIn, isOurs, members }: Stability,
  ): Promise<void> {
    for (const partition of partitions) {
      // It may have been dropped, or split, since the round began.
      if (partition.isEnded) continue;
      // A region that is still catching up must not write, and has nothing stable until it has caught up.
      if (partition.unique !== undefined && stableIn(partition).total() > 0)
        await reportVisibility(partition, isOurs);
      if (partition.unsettled.overgrown.size > 0 && !partition.isEnded) await compactHistories(partition);
      if (partition.isEnded) continue;
      const { expiry } = partition;
      const hasTtl = expiry.hides && expiry.building === undefined;
      const isCollectible = partition.applied.unsettled > 0 || hasTtl;
      if (!isCollectible && partition.dirty.size === 0) continue;
      const stable = stableIn(partition);
      const horizon = { vector: stable, origins: members() };
      partition.horizon.hear(horizon);
      if (!isCollectible) continue;
      if (hasTtl && this.#options.mayExpire?.() !== false) await this.#expire(partition, stable, isOurs);
      if (partition.unique?.keepsSuppressed === false) {
        const isLost = (key: ItemKey) => isLostHere(partition, key, stable, isOurs);
        await this.#endItems(partition, partition.unsettled.suppressed(), isLost);
      } else if (partition.unique !== undefined) await this.#duplicates.absorbAll(partition, stable, isOurs);
      if (partition.isEnded || !partition.horizon.isWithin(stable)) continue;
      if (partition.unsettled.beginRound(stable)) await this.#forget(partition, horizon);
    }
  }

  /**
   * Takes away the items whose time is up, for as long as `mayEnd` says so. Where nothing else hides them
   * that cannot wait for a region that is away, nor for the store.
   */
  async endDue(partitions: readonly FlushablePartition[], mayEnd: () => boolean): Promise<void> {
    for (const partition of partitions) {
      const { expiry, dirty } = partition;
      if (partition.isEnded || expiry.defaultTtl === undefined) continue;
      const isDueNow = (key: ItemKey) => mayEnd() && expiry.isOver(partition.lookup(key)?.visible);
      if (expiry.building === undefined) await this.#expireStored(partition, 'the time alone', isDueNow);
      const unstored = dirty.keysWhere((item) => expiry.isOver(item.view().visible));
      await this.#endItems(partition, unstored, isDueNow);
    }
  }

  /** Looks at every item with something left over, first at those that the store may not have as they are. */
  async #forget(partition: FlushablePartition, horizon: Horizon): Promise<void> {
    const { store, turn } = this.#options;
    const { vector } = horizon;
    const isReady = ({ waitsFor }: Leftovers) => waitsFor === undefined || vector.covers(waitsFor);
    const unstored = partition.dirty.keysWhere(
      (dirty) => !dirty.isPacked && isCollectible(dirty.peek().state),
    );
    await this.#forgetThese(partition, unstored, horizon);
    for await (const found of storedLeftovers(store, partition.number)) {
      const ready = found.filter(([, leftovers]) => isReady(leftovers)).map(([key]) => key);
      await this.#forgetThese(partition, ready, horizon);
      if (partition.isEnded) return;
      await turn();
    }
    partition.unsettled.endRound(vector);
  }

  async #forgetThese(
    partition: FlushablePartition,
    keys: readonly ItemKey[],
    horizon: Horizon,
  ): Promise<void> {
    const { turn, backpressure } = this.#options;
    let visited = 0;
    let changed = 0;
    for (const key of keys) {
      if (partition.isEnded) return;
      // After a region was away for long everything becomes stable at once.
      if (partition.collectItem(key, horizon) && ++changed % CHANGES_AT_ONCE === 0) await backpressure();
      if (++visited % VISITS_IN_TURN === 0) await turn();
    }
  }

  async #expire(
    partition: FlushablePartition,
    stable: VersionVector,
    isOurs: (origin: Origin) => boolean,
  ): Promise<void> {
    const isDueNow = (key: ItemKey) => isDue(partition, key, stable, isOurs);
    const ours = [...stable.entries()].map(([origin]) => origin).filter(isOurs);
    await this.#expireStored(partition, `${stable}, ours: ${ours}`, isDueNow);
  }

  /** `footing`: see DueItems. */
  async #expireStored(
    partition: FlushablePartition,
    footing: string,
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<void> {
    await partition.due.reach();
    for (let piece = 0; piece < PIECES_MAX; piece++) {
      const numbers = partition.due.take(footing, EXPIRIES_MAX);
      const isOver = await this.#expireThese(partition, numbers, isDueNow);
      if (isOver || numbers.length < EXPIRIES_MAX) return;
    }
  }

  /** Whether there were some that have to wait: then there is no hurry. */
  async #expireThese(
    partition: FlushablePartition,
    numbers: readonly Incarnation[],
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<boolean> {
    const { store, turn } = this.#options;
    const { number: place, due } = partition;
    const ending = new Map<ItemKey, Incarnation>();
    for (let from = 0; from < numbers.length; from += VISITS_IN_TURN) {
      const some = numbers.slice(from, from + VISITS_IN_TURN);
      const documents = await store.getMany(some.map((number) => documentKey(place, number)));
      for (const [at, number] of some.entries()) {
        const document = documents[at];
        const key = document && decodeDocument(document, number).key;
        if (key === undefined) continue;
        if (isDueNow(key)) ending.set(key, number);
        // The clock went back, or the store does not know yet that it was written again.
        else if (partition.shown(partition.lookup(key)) !== undefined) due.putBack(number);
      }
      await turn();
    }
    await this.#endItems(partition, [...ending.keys()], isDueNow);
    for (const [key, number] of ending) {
      if (partition.lookup(key)?.visible?.incarnation === number) due.putBack(number);
    }
    return ending.size < numbers.length;
  }

  /** Takes away those of the items that are due by then, in entries of many. */
  async #endItems(
    partition: FlushablePartition,
    keys: readonly ItemKey[],
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<void> {
    let size = EXPIRIES_IN_ENTRY;
    for (let place = 0; place < keys.length; ) {
      await this.#options.backpressure();
      if (partition.isEnded) return;
      const group = keys.slice(place, place + size);
      const due = group.filter(isDueNow);
      if (due.length > 0) {
        const ending = partition.expire(due);
        // Of items with large conflicts fewer fit; one that fits no entry alone stays as it is, out of sight.
        if (ending === undefined && size > 1) {
          size >>= 1;
          continue;
        }
        await ending;
      }
      place += group.length;
    }
  }
}

/** A region that may not write now tries again in the next round, and the other regions log notices too. */
async function reportVisibility(partition: FlushablePartition, isOurs: Stability['isOurs']): Promise<void> {
  try {
    for (
      let durable = partition.reportVisibility(isOurs);
      durable;
      durable = partition.reportVisibility(isOurs)
    )
      await durable;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
}

/** Whether an item has expired, and no region can lack its last writes. */
function isDue(
  partition: FlushablePartition,
  key: ItemKey,
  stable: VersionVector,
  isOurs: (origin: Origin) => boolean,
): boolean {
  const item = partition.lookup(key);
  if (item?.visible === undefined || partition.shown(item) !== undefined) return false;
  return (
    isOurs(item.visible.dot.origin) && item.state.siblings.flatMap(dotsOf).every((dot) => stable.covers(dot))
  );
}

/** Whether an item has lost its unique values for ever, and it is on this region to take it away. */
function isLostHere(
  partition: FlushablePartition,
  key: ItemKey,
  stable: VersionVector,
  isOurs: (origin: Origin) => boolean,
): boolean {
  const [best] = partition.lookup(key)?.state.siblings ?? [];
  if (partition.unique === undefined || best === undefined || !isOurs(best.dot.origin)) return false;
  return isLostForGood(key, partition.unique, partition, (dot) => stable.covers(dot));
}
