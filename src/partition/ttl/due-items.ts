/**
 * Which stored items of one partition have expired. Readers do not see them, but they stay until every region
 * is known to have their last writes: while one is away they are more and more, and no query may go through
 * all of them. So their numbers are kept, as of a moment, and only deadlines after it are looked up.
 */

import type { PartitionNumber } from '../../log/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import type { DirtyItem } from '../cache/dirty-item.ts';
import { NumberSet } from '../read/number-set.ts';
import { type DueRequest, dueNumbers, type ExpiryRule, isDueBy } from './expiry.ts';

export interface DueItemsOptions {
  readonly store: Pick<Store, 'snapshot'>;
  readonly partition: PartitionNumber;
  readonly expiry: ExpiryRule;
}

export class DueItems {
  readonly #options: DueItemsOptions;
  /** By which rule and moment the numbers are; undefined until somebody asked. */
  #asOf: Omit<DueRequest, 'afterMs'> | undefined;
  #numbers = new NumberSet();
  /** What the store has become since the look that is under way began; undefined for nothing. */
  #changed: Map<Incarnation, StoredPut | undefined> | undefined;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  /** Those that collection has not looked at yet. */
  #unvisited = new NumberSet();
  /** What the last look at all of them rested on; undefined when that changed meanwhile. */
  #footing: string | undefined;

  constructor(options: DueItemsOptions) {
    this.#options = options;
  }

  /**
   * Brings the numbers to a moment that is not before the call. Whoever calls while that is under way waits
   * for the next time, together with all others who do.
   */
  reach(): Promise<void> {
    this.#next ??= this.#follow(this.#running);
    return this.#next;
  }

  async #follow(running: Promise<void> | undefined): Promise<void> {
    // Its failure is for those who waited for it.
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
    // Clocks go back too: then deadlines lie ahead again that had passed.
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
      // Only then: what is stored while the snapshot closes is not in `numbers` either.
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

  /** The store now holds the item. */
  flushed(item: DirtyItem): void {
    if (this.#asOf === undefined && this.#changed === undefined) return;
    const before = item.stored?.visible;
    const after = item.peek().visible;
    if (before !== undefined && before.incarnation !== after?.incarnation)
      this.#note(before.incarnation, undefined);
    if (after !== undefined) this.#note(after.incarnation, after);
  }

  #note(number: Incarnation, put: StoredPut | undefined): void {
    this.#changed?.set(number, put);
    this.#place(number, put);
  }

  /** As of the last `reach`: right for all items but those that memory knows better than the store. */
  copy(): NumberSet {
    return this.#numbers.copy();
  }

  /**
   * Up to `count` of those that collection has to look at: those that came to be due since it did, and all of
   * them once `footing` is another one: what it rests on whether an expired item may go.
   */
  take(footing: string, count: number): Incarnation[] {
    const taken = this.#unvisited.take(count);
    if (footing === this.#footing) return taken;
    // What is looked at here rests on something else than what was looked at before.
    this.#footing = undefined;
    if (taken.length === count) return taken;
    this.#footing = footing;
    this.#unvisited = this.#numbers.copy();
    return this.#unvisited.take(count);
  }

  /** Collection has to look at it once more, unless it has been renewed. */
  putBack(number: Incarnation): void {
    if (this.#numbers.has(number)) this.#unvisited.add(number);
  }
}
