/**
 * Tracks which stored items of one partition have expired. Readers do not see them, but they stay stored
 * until every region has their last writes. They pile up while a region is unreachable, and a query must not
 * rescan them all. So their numbers are kept as of some time, and only later deadlines are looked up.
 */

import type { PartitionNumber } from '../../log/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import type { DirtyItem } from '../dirty/dirty-item.ts';
import { NumberSet } from '../indexing/number-set.ts';
import { type DueRequest, dueNumbers, type ExpiryRule, isDueBy } from './expiry.ts';

export interface DueItemsOptions {
  readonly store: Pick<Store, 'snapshot'>;
  readonly partition: PartitionNumber;
  readonly expiry: ExpiryRule;
}

export class DueItems {
  readonly #options: DueItemsOptions;
  /** The rule and the time for which `#numbers` is valid; undefined before the first `reach`. */
  #asOf: Omit<DueRequest, 'afterMs'> | undefined;
  #numbers = new NumberSet();
  /** The versions flushed since the running scan began; a value is undefined for a removed item. */
  #changed: Map<Incarnation, StoredPut | undefined> | undefined;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  /** The expired items that the garbage collector has not visited yet. */
  #unvisited = new NumberSet();
  /** The `footing` of the last pass over all expired items; undefined if it changed during the pass. */
  #footing: string | undefined;

  constructor(options: DueItemsOptions) {
    this.#options = options;
  }

  /**
   * Updates the set to a time that is not before the call. All calls that arrive during a running update
   * share the next update.
   */
  reach(): Promise<void> {
    this.#next ??= this.#follow(this.#running);
    return this.#next;
  }

  async #follow(running: Promise<void> | undefined): Promise<void> {
    // A failure of the running update goes only to its own callers.
    await running?.catch(() => undefined);
    this.#next = undefined;
    this.#running = this.#look();
    await this.#running;
  }

  async #look(): Promise<void> {
    const { store, partition, expiry } = this.#options;
    await expiry.building;
    const { defaultTtl, basis } = expiry;
    if (defaultTtl === undefined) return;
    const before =
      this.#asOf?.defaultTtl === defaultTtl && this.#asOf.basis === basis ? this.#asOf : undefined;
    const asOf = { defaultTtl, basis, nowMs: Math.floor(expiry.nowMs()) };
    if (before?.nowMs === asOf.nowMs) return;
    // If the clock went back, the items with a deadline in between are no longer expired.
    const isBack = before !== undefined && asOf.nowMs < before.nowMs;
    const between = isBack
      ? { defaultTtl, afterMs: asOf.nowMs, nowMs: before.nowMs }
      : { ...asOf, afterMs: before?.nowMs };
    const numbers = before === undefined ? new NumberSet() : this.#numbers.copy();
    const fresh: Incarnation[] = [];
    const changed = new Map<Incarnation, StoredPut | undefined>();
    this.#changed = changed;
    const snapshot = store.snapshot();
    try {
      for await (const some of dueNumbers(snapshot, partition, between)) {
        for (const number of some) {
          if (isBack) numbers.delete(number);
          else numbers.add(number);
          if (!isBack && before !== undefined) fresh.push(number);
        }
      }
    } finally {
      // Stop recording only after the close: items flushed while the snapshot closes are not in `numbers`.
      await snapshot.close();
      this.#changed = undefined;
    }
    this.#asOf = asOf;
    this.#numbers = numbers;
    if (before === undefined) this.#unvisited = numbers.copy();
    for (const number of fresh) this.#unvisited.add(number);
    for (const [number, put] of changed) this.#place(number, put);
  }

  #place(number: Incarnation, put: StoredPut | undefined): void {
    if (put !== undefined && this.#asOf !== undefined && isDueBy(put, this.#asOf)) {
      this.#numbers.add(number);
      this.#unvisited.add(number);
    } else {
      this.#numbers.delete(number);
    }
  }

  /** Reports that the store now holds this version of the item. */
  flushed(item: DirtyItem): void {
    if (this.#asOf === undefined && this.#changed === undefined) return;
    const before = item.storedNumber;
    const after = item.peek().visible;
    if (before !== undefined && before !== after?.incarnation) this.#note(before, undefined);
    if (after !== undefined) this.#note(after.incarnation, after);
  }

  #note(number: Incarnation, put: StoredPut | undefined): void {
    this.#changed?.set(number, put);
    this.#place(number, put);
  }

  /** The expired numbers as of the last `reach`. They are correct for all items except dirty ones. */
  copy(): NumberSet {
    return this.#numbers.copy();
  }

  /**
   * Takes up to `count` numbers for the garbage collector to visit: the items that expired since its last
   * visit. `footing` encodes the conditions that decide whether an expired item may be removed. When it
   * changes, all expired items are visited again.
   */
  take(footing: string, count: number): Incarnation[] {
    const taken = this.#unvisited.take(count);
    if (footing === this.#footing) return taken;
    // The items just taken are judged under other conditions than the earlier ones.
    this.#footing = undefined;
    if (taken.length === count) return taken;
    this.#footing = footing;
    this.#unvisited = this.#numbers.copy();
    return this.#unvisited.take(count);
  }

  /** Makes the garbage collector visit the item again, unless it is no longer expired. */
  putBack(number: Incarnation): void {
    if (this.#numbers.has(number)) this.#unvisited.add(number);
  }
}
