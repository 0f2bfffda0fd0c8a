/**
 * The background job that removes what a partition no longer needs. A write is *stable* once every write that
 * can still arrive has seen it. Each round does two kinds of work:
 *
 * - It drops losing versions, tombstones and other merge state whose writes are stable. Every region does
 *   that for itself, and logs nothing.
 * - It removes items that are hidden for good: they have expired, their logical partition was deleted, or
 *   they are *suppressed* because another item has won their unique value. That takes a log entry, so only
 *   one region does it for each item (`isOurs`).
 *
 * The flusher also has it drop the stable merge state of dirty items just before a batch. Otherwise an item
 * would be flushed with that state, read back in the next round, and flushed again without it.
 */

import { assert } from '../../base/index.ts';
import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { dotsOf, type Incarnation, isCollectible, visiblePut } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument } from '../codec/record.ts';
import { documentKey } from '../codec/store-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { isLargeItem, LargeMerges } from '../receive/large-merges.ts';
import type { Horizon } from '../stored/horizon.ts';
import type { Leftovers } from '../stored/leftovers.ts';
import { storedLeftovers } from '../stored/unsettled-items.ts';
import { isLostForGood } from '../write/cascaded-deletes.ts';
import { compactHistories } from '../write/rewrites.ts';
import { Corrector, NO_ORIGIN } from './corrector.ts';
import { sweepDeletions } from './sweep.ts';

/** How many expired items are examined in one batch. */
const EXPIRIES_MAX = 5000;
/** A round removes at most this many batches of one partition, so that other partitions are served too. */
const PIECES_MAX = 20;
const EXPIRIES_IN_ENTRY = 100;
/** How many expired items the collector reads from the store at once. */
const READS_AT_ONCE = 256;
/** How many items it visits between two offers to yield. */
const VISITS_IN_TURN = 8;
/** How many items it changes between two checks of backpressure: they use flush backlog that writers need. */
const CHANGES_AT_ONCE = 256;

/** What a region knows about the other regions when it collects garbage. */
export interface Stability {
  /** What every member is known to have applied. */
  readonly stableIn: (partition: FlushablePartition) => VersionVector;
  /** Whether this region is responsible for removing the items that an origin wrote last. */
  readonly isOurs: (origin: Origin, partition: number) => boolean;
  /** The origins of the current members. */
  readonly members: () => readonly Origin[];
}

export interface GarbageCollectorOptions {
  readonly store: Store;
  /** Whether the clock is trusted to remove expired items permanently, in all regions. Default: it is. */
  readonly mayExpire?: () => boolean;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  /** Resolves when the flush backlog has room for background work; undefined if it has room now. */
  readonly backpressure: () => Promise<void> | undefined;
}

/** Drops causally stable merge state, and removes expired, deleted and permanently suppressed items. */
export class GarbageCollector {
  readonly #options: GarbageCollectorOptions;
  readonly #correctors = new WeakMap<FlushablePartition, Corrector>();
  /** For the partitions that a round has visited. One that is still opening has no stable writes yet. */
  readonly #stabilities = new WeakMap<FlushablePartition, Stability>();

  constructor(options: GarbageCollectorOptions) {
    this.#options = options;
  }

  /** Runs one round over the partitions. */
  async collect(partitions: readonly FlushablePartition[], stability: Stability): Promise<void> {
    const { stableIn, members } = stability;
    for (const partition of partitions) {
      const isOurs = (origin: Origin): boolean => stability.isOurs(origin, partition.number);
      this.#stabilities.set(partition, stability);
      // The partition may have been dropped or split since the round began.
      if (partition.isEnded || partition.applied.isUnfinished) continue;
      // A region that is still catching up must not write, and has nothing stable until it has caught up.
      if (partition.sequencer.notices.beginRound() && stableIn(partition).total() > 0)
        await reportVisibility(partition, isOurs, members());
      if (partition.deletions.all.length > 0)
        await sweepDeletions(partition, { ...this.#options, stable: stableIn(partition), isOurs });
      if (partition.items.unsettled.overgrown.size > 0 && !partition.isEnded)
        await compactHistories(partition);
      if (partition.isEnded || partition.applied.isUnfinished) continue;
      const { expiry } = partition;
      const hasTtl = expiry.hides && expiry.building === undefined;
      const isCollectible = partition.applied.unsettled > 0 || hasTtl || partition.retries.repeats.size > 0;
      if (!isCollectible && partition.items.dirty.size === 0) continue;
      const stable = stableIn(partition);
      const horizon = { vector: stable, origins: members() };
      partition.stored.horizon.hear(horizon);
      if (!isCollectible) continue;
      if (hasTtl && this.#options.mayExpire?.() !== false) await this.#expire(partition, stable, isOurs);
      if (partition.applied.isUnfinished) continue;
      if (partition.items.unsettled.hasSuppressed || partition.retries.repeats.size > 0)
        await this.#endRaces(partition, stable, isOurs);
      if (partition.isEnded || !partition.stored.horizon.isWithin(stable)) continue;
      if (partition.items.unsettled.beginRound(stable)) await this.#dropMergeState(partition, horizon);
    }
  }

  /** Corrects what can be corrected, and removes the items that have lost for good. */
  async #endRaces(
    partition: FlushablePartition,
    stable: VersionVector,
    isOurs: (origin: Origin) => boolean,
  ): Promise<void> {
    const { turn, backpressure } = this.#options;
    const corrector = this.#correctors.get(partition) ?? new Corrector(partition);
    this.#correctors.set(partition, corrector);
    await corrector.run({ stable, isOurs, pause: () => turn().then(backpressure) });
    const isLost = (key: ItemKey) => isLostHere(partition, key, stable, isOurs);
    await this.#endItems(partition, partition.items.unsettled.suppressed(), isLost);
  }

  /** Drops the stable merge state of a partition's dirty items. It adds nothing to the flush backlog. */
  async collectDirty(partition: FlushablePartition, turn: () => Promise<void>): Promise<void> {
    const stability = this.#stabilities.get(partition);
    if (stability === undefined || partition.isEnded || partition.applied.unsettled === 0) return;
    if (partition.applied.isUnfinished) return;
    const horizon = { vector: stability.stableIn(partition), origins: stability.members() };
    // Unless a write since the last flush is stable, little could be dropped.
    if (partition.stored.position.vector.coversAll(horizon.vector)) return;
    if (!partition.stored.horizon.isWithin(horizon.vector)) return;
    partition.stored.horizon.hear(horizon);
    for (const [visited, key] of collectibleDirtyKeys(partition).entries()) {
      if (partition.isEnded || partition.applied.isUnfinished) return;
      const isChanged = collectItem(partition, key, horizon, this.#options.turn);
      if (typeof isChanged !== 'boolean') await isChanged;
      if (visited % VISITS_IN_TURN === VISITS_IN_TURN - 1) await turn();
    }
  }

  /**
   * Removes expired items while `mayEnd` returns true. It is used where only a log entry hides an expired
   * item, so it waits neither for an unreachable region nor for the item to be flushed.
   */
  async endDue(partitions: readonly FlushablePartition[], mayEnd: () => boolean): Promise<void> {
    for (const partition of partitions) {
      const { expiry } = partition;
      if (partition.isEnded || expiry.defaultTtl === undefined || partition.applied.isUnfinished) continue;
      const isDueNow = (key: ItemKey) => mayEnd() && expiry.isOver(partition.lookup(key)?.visible);
      if (expiry.building === undefined) await this.#expireStored(partition, 'the time alone', isDueNow);
      const unstored = partition.items.dirty.keysWhere((item) => expiry.isOver(item.view().visible));
      await this.#endItems(partition, unstored, isDueNow);
    }
  }

  /** Visits every unsettled item: first the dirty ones, then those that the store lists. */
  async #dropMergeState(partition: FlushablePartition, horizon: Horizon): Promise<void> {
    const { store, turn } = this.#options;
    const { vector } = horizon;
    assert(
      partition.applied.vector.coversAll(vector),
      'I18: the region that collects has every stable write',
    );
    const isReady = ({ waitsFor }: Leftovers) => waitsFor === undefined || vector.covers(waitsFor);
    if (partition.applied.isUnfinished) await partition.applied.unfinished;
    await this.#dropMergeStateOf(partition, collectibleDirtyKeys(partition), horizon);
    for await (const found of storedLeftovers(store, partition.number)) {
      const ready = found.filter(([, leftovers]) => isReady(leftovers)).map(([key]) => key);
      await this.#dropMergeStateOf(partition, ready, horizon);
      if (partition.isEnded) return;
      await turn();
    }
    partition.items.unsettled.endRound(vector);
  }

  async #dropMergeStateOf(
    partition: FlushablePartition,
    keys: readonly ItemKey[],
    horizon: Horizon,
  ): Promise<void> {
    const { turn, backpressure } = this.#options;
    let visited = 0;
    let changed = 0;
    for (const key of keys) {
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      if (partition.isEnded) return;
      // When a region returns from a long outage, many items become stable at once.
      const outcome = collectItem(partition, key, horizon, turn);
      const isChanged = typeof outcome === 'boolean' ? outcome : await outcome;
      if (isChanged && ++changed % CHANGES_AT_ONCE === 0) await backpressure();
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

  /** `conditions` encodes what decides whether an expired item may be removed; see `DueItems.take`. */
  async #expireStored(
    partition: FlushablePartition,
    conditions: string,
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<void> {
    await partition.stored.due.reach();
    for (let piece = 0; piece < PIECES_MAX; piece++) {
      const numbers = partition.stored.due.take(conditions, EXPIRIES_MAX);
      const isOver = await this.#expireThese(partition, numbers, isDueNow);
      if (isOver || numbers.length < EXPIRIES_MAX) return;
    }
  }

  /** Removes the items that are due. Returns true if some were not, which ends the round. */
  async #expireThese(
    partition: FlushablePartition,
    numbers: readonly Incarnation[],
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<boolean> {
    const { store, turn } = this.#options;
    const {
      number: place,
      stored: { due },
    } = partition;
    const ending = new Map<ItemKey, Incarnation>();
    for (let from = 0; from < numbers.length; from += READS_AT_ONCE) {
      const some = numbers.slice(from, from + READS_AT_ONCE);
      const documents = await store.getMany(some.map((number) => documentKey(place, number)));
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      for (const [at, number] of some.entries()) {
        const document = documents[at];
        const key = document && decodeDocument(document, number).key;
        if (key === undefined) continue;
        if (isDueNow(key)) ending.set(key, number);
        // The clock went back, or the item was written again and is not flushed yet.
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

  /** Removes those of the items that are still due when their turn comes, many in each log entry. */
  async #endItems(
    partition: FlushablePartition,
    keys: readonly ItemKey[],
    isDueNow: (key: ItemKey) => boolean,
  ): Promise<void> {
    let size = EXPIRIES_IN_ENTRY;
    for (let place = 0; place < keys.length;) {
      await this.#options.backpressure();
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      if (partition.isEnded) return;
      const group = keys.slice(place, place + size);
      const due = group.filter(isDueNow);
      if (due.length > 0) {
        const ending = partition.writes.expire(due);
        // Fewer items fit if they have large conflicts. One that does not fit alone stays, but is hidden.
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

/** Returns whether the item had stable merge state. Only a large item gives a promise. */
function collectItem(
  partition: FlushablePartition,
  key: ItemKey,
  horizon: Horizon,
  turn: () => Promise<void>,
): boolean | Promise<boolean> {
  const { items, stored } = partition;
  const collect = (item = items.lookup(key)): boolean => {
    const isChanged = items.collect(key, horizon.vector, item);
    if (isChanged) stored.horizon.reach(horizon);
    return isChanged;
  };
  const item = items.lookup(key);
  if (item === undefined || !isLargeItem(item.state)) return collect(item);
  const merges = new LargeMerges(items.pin());
  const collectLarge = async (): Promise<boolean> => {
    for (const _ of merges.rehearse(
      key,
      (state) => visiblePut(items.collected(state, horizon.vector)),
      true,
    )) {
      await turn();
      if (partition.isEnded) return false;
    }
    return collect();
  };
  return collectLarge().finally(() => merges.release());
}

function collectibleDirtyKeys({ items }: FlushablePartition): ItemKey[] {
  return items.dirty.keysWhere((dirty) => !dirty.isPacked && isCollectible(dirty.peek().state));
}

/**
 * A home or the first region has the first turn, and the others follow by origin. A standby logs no notice:
 * its origin is not `isOurs`. A region that may not write now tries again in the next round.
 */
async function reportVisibility(
  { writes, sequencer }: FlushablePartition,
  isOurs: (origin: Origin) => boolean,
  members: readonly Origin[],
): Promise<void> {
  const { origin } = sequencer.options;
  if (!isOurs(origin)) return;
  const turn = isOurs(NO_ORIGIN) ? 0 : members.filter((member) => member <= origin).length;
  try {
    for (let durable = writes.reportVisibility(turn); durable; durable = writes.reportVisibility(turn))
      await durable;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
}

/** Whether an item has expired, its last writes are stable, and this region is the one to remove it. */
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

/** Whether an item has permanently lost its unique values, and this region is the one to remove it. */
function isLostHere(
  partition: FlushablePartition,
  key: ItemKey,
  stable: VersionVector,
  isOurs: (origin: Origin) => boolean,
): boolean {
  const [best] = partition.lookup(key)?.state.siblings ?? [];
  if (partition.items.unique === undefined || best === undefined || !isOurs(best.dot.origin)) return false;
  return isLostForGood(key, partition.items.unique, partition, (dot) => stable.covers(dot));
}
