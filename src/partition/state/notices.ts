/**
 * An item can change without a write: a unique key hides or reveals it, or a takeover rolls it back. The
 * feeds learn of that from a *notice*, an entry without an effect at which they report the item as it is.
 *
 * Each region sees the change and owes a notice, but readers get every region's entries. So the regions take
 * turns, and the first notice pays the debts of all. A hidden item waits longer, because its removal or
 * correction usually comes first, and tells the readers as much.
 */
import type { ItemOperation } from '../../merge/index.ts';
import { type HeldItem, isSuppressed } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { AppliedPosition } from './applied-position.ts';
import type { PartitionItems } from './partition-items.ts';

/** In rounds of the garbage collector: how long a region waits for each one whose turn comes before. */
const TURN_ROUNDS = 3;
/** With all regions connected, a hidden item is corrected within this many rounds. */
const CORRECTION_ROUNDS = 5;
const NOTICES_IN_ENTRY = 1_000;

type Items = Pick<PartitionItems, 'owesNotices' | 'takeUnreported' | 'lookup'>;

export class Notices {
  readonly #items: Items;
  readonly #applied: Pick<AppliedPosition, 'isUnfinished'>;
  /** The round in which each debt began. */
  readonly #owed = new Map<ItemKey, number>();
  #round = 0;

  constructor(items: Items, applied: Pick<AppliedPosition, 'isUnfinished'>) {
    this.#items = items;
    this.#applied = applied;
  }

  /** Takes over the debts of the entries that are applied so far. A later notice pays them. */
  gather(): void {
    while (this.#items.owesNotices && !this.#applied.isUnfinished)
      for (const key of this.#items.takeUnreported(() => undefined) ?? [])
        if (!this.#owed.has(key)) this.#owed.set(key, this.#round);
  }

  /** Call it before a change is applied. An item that is hidden again afterwards causes a new debt. */
  note(key: ItemKey, before: HeldItem | undefined, operation: ItemOperation): void {
    const isNotice = operation.kind === 'settle' && operation.conflicts.length === 0;
    if (!isNotice && (before === undefined || !isSuppressed(before))) return;
    this.gather();
    this.#owed.delete(key);
  }

  /** Returns whether this region owes any notice. */
  beginRound(): boolean {
    this.gather();
    this.#round++;
    return this.#owed.size > 0;
  }

  /** The items for this region's next notice. `turn` is 0 for the region that logs first. */
  due(turn: number): ItemKey[] {
    const keys: ItemKey[] = [];
    for (const [key, since] of this.#owed) {
      const lateRounds = this.#round - since - turn * TURN_ROUNDS;
      if (lateRounds <= 0 || keys.length === NOTICES_IN_ENTRY) break;
      const item = this.#items.lookup(key);
      if (lateRounds > CORRECTION_ROUNDS || item === undefined || !isSuppressed(item)) keys.push(key);
    }
    return keys;
  }
}
