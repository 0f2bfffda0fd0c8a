/**
 * Finds the element that an index named in its writer's version of an array.
 *
 * The writer's *array view* is the slots whose insertion it had seen, and whose removal it had not (see
 * shadow.ts). The view can be wrong, because an operator such as `$pop` may take another element in a replay
 * than it did in its own region. So the anchor's hash must confirm the slot at the index. Failing that, a
 * unique key or value finds the element, or nothing does.
 *
 * Only events from the writer's first unseen one on may affect the result: some regions have folded the rest.
 */
import { type Anchor, hashOfKey, type ValueTree } from '../../../resource/index.ts';
import type { Slot, SlotList } from './shadow.ts';
import type { ReplayEvent, SeenCount } from './timeline.ts';

/**
 * What a writer knew of the arrays with which a replay starts, from best to worst. It had `seen` them; or
 * they come from a concurrent write, and are `alike`; or that write includes updates that have `changed` or
 * appended elements; or elements may have `moved`.
 */
export type BaseKnowledge = 'seen' | 'alike' | 'changed' | 'moved';

/** What the writer of a step had seen. */
export interface Sight {
  readonly seenCount: SeenCount;
  /** It had seen all events before this one. */
  readonly since: number;
  readonly base: BaseKnowledge;
  /** The last event at which the replay dropped an instruction that may have moved elements; or 0. */
  readonly droppedAt: number;
}

export class ElementSearch {
  readonly #tree: ValueTree;
  readonly #array: readonly unknown[];
  readonly #list: SlotList;
  readonly #anchor: Anchor;
  readonly #sight: Sight;

  constructor(tree: ValueTree, array: readonly unknown[], list: SlotList, anchor: Anchor, sight: Sight) {
    this.#tree = tree;
    this.#array = array;
    this.#list = list;
    this.#anchor = anchor;
    const { assigned } = list;
    // A writer that had seen the array assigned knows it, whatever it missed before.
    const isKnown =
      assigned && assigned.at >= sight.since && assigned.last <= sight.seenCount(assigned.origin);
    this.#sight = isKnown ? { ...sight, since: assigned.at + 1, base: 'seen' } : sight;
  }

  /** Whether every element still has the index that it had in the base or for the writer. */
  get isUnshifted(): boolean {
    const { shiftedAt, extendedAt, live } = this.#list;
    const { since, droppedAt, base } = this.#sight;
    const isLengthExplained = live.length === this.#anchor.length || extendedAt >= since;
    return base !== 'moved' && Math.max(shiftedAt, droppedAt) < since && isLengthExplained;
  }

  /** The slot that the writer saw at `index`, which may have been removed since. */
  trace(index: number): Slot | undefined {
    const { live, all } = this.#list;
    if (this.isUnshifted && this.#sight.base === 'seen') return live[index];
    const view = this.isUnshifted
      ? live
      : all.filter(
          ({ inserted, removed }) =>
            (!inserted || this.#hasSeen(inserted)) && !(removed && this.#hasSeen(removed)),
        );
    const slot = (this.isUnshifted ? view : this.#fitted(view))?.[index];
    if (slot !== undefined && this.#isConfirmed(slot)) return slot;
    const values = new Map(live.map((one, at) => [one, this.#array[at]]));
    return only(view, (one) => this.#seenHash(one, values.get(one)) === this.#anchor.hash);
  }

  /** The slot with the element that `start` had at the event `at`; undefined if that was pushed out. */
  follow(start: Slot, at: number): Slot | undefined {
    let slot: Slot | undefined = start;
    for (const { event, endedAt, targets } of this.#list.exchanges?.all ?? [])
      if (slot && endedAt > at && targets.has(slot) && !this.#hasSeen(event)) slot = targets.get(slot);
    return slot;
  }

  /**
   * The one element with the anchor's key or value, for a writer whose slot is not there any more. After an
   * operator has `removed` the slot, only the write that did so can have put it back, as a move does.
   */
  recognize(removed: Slot['removed']): Slot | undefined {
    const { keyNames, hash } = this.#anchor;
    const slot = only(this.#list.live, (_, at) =>
      keyNames.length > 0 ? this.#hasKey(this.#array[at]) : this.#tree.hash(this.#array[at]) === hash,
    );
    if (slot === undefined || removed === undefined) return slot;
    // Had the assignment kept a value that was unique, the slot would have stayed.
    if (removed.isAssigned && keyNames.length === 0) return undefined;
    const { inserted } = slot;
    if (inserted === undefined || inserted.at < removed.at) return undefined;
    return removed.isAssigned || (inserted.origin === removed.origin && inserted.last === removed.last)
      ? slot
      : undefined;
  }

  #hasSeen({ origin, last, at }: ReplayEvent): boolean {
    return at < this.#sight.since || last <= this.#sight.seenCount(origin);
  }

  /** The view with the length that the writer saw, if there is an explanation for the difference. */
  #fitted(view: readonly Slot[]): readonly Slot[] | undefined {
    const { length } = this.#anchor;
    const excess = view.length - length;
    if (excess <= 0) return excess === 0 ? view : undefined;
    // The base ends with appends that the writer had not seen.
    const baseEnd = view.findLastIndex(({ inserted }) => inserted === undefined) + 1;
    if (this.#sight.base === 'changed' && excess <= baseEnd) return view.toSpliced(baseEnd - excess, excess);
    // The writer had removed the same elements as a concurrent write.
    const left = view.filter(({ removed }) => removed === undefined);
    return left.length === length ? left : undefined;
  }

  #isConfirmed(slot: Slot): boolean {
    const { since, droppedAt, base } = this.#sight;
    const value = this.#array[this.#list.live.indexOf(slot)];
    const hash = this.#seenHash(slot, value);
    if (hash === this.#anchor.hash) return true;
    // Where the hash cannot be known, the position decides, if nothing has cast doubt on it.
    const isUnknown = hash === undefined || (base === 'changed' && slot.inserted === undefined);
    const isOrderKept = base !== 'moved' && Math.max(this.#list.reorderedAt, droppedAt) < since;
    return isUnknown && isOrderKept && (slot.removed !== undefined || this.#hasKey(value));
  }

  /** The element's hash in the writer's version. Undefined if the replay never had that version of it. */
  #seenHash({ changes }: Slot, value: unknown): number | undefined {
    const unseen = changes?.firstUnseen(this.#sight.seenCount);
    if (unseen === undefined) return this.#tree.hash(value);
    return unseen.hasSeenLater || unseen.event.at < this.#sight.since ? undefined : unseen.event.hash;
  }

  #hasKey(element: unknown): boolean {
    return hashOfKey(this.#tree, element, this.#anchor.keyNames) === this.#anchor.keyHash;
  }
}

function only<T>(values: readonly T[], passes: (value: T, at: number) => boolean): T | undefined {
  const found = values.filter(passes);
  return found.length === 1 ? found[0] : undefined;
}
