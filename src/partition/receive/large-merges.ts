import type { Steps } from '../../base/index.ts';
import { type ItemState, isLargeBody, provideVisible, Rehearsal } from '../../merge/index.ts';
import type { Pins } from '../cache/pinned-items.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** After losing to this many writes, a merge runs at once, so that it does not starve. */
const ATTEMPTS_MAX = 4;

export function isLargeItem({ siblings }: ItemState): boolean {
  return siblings.some(({ body }) => isLargeBody(body));
}

/** Rehearses merges of large items, and keeps the items and the results in memory until `release`. */
export class LargeMerges {
  readonly pins: Pins;
  readonly #rehearsal = new Rehearsal();

  constructor(pins: Pins) {
    this.pins = pins;
  }

  /** `outlivesUpdates`: further updates of the item usually leave the results valid, so the work goes on. */
  *rehearse(key: ItemKey, merge: (state: ItemState) => unknown, outlivesUpdates = false): Steps<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const item = this.pins.lookup(key);
      if (item === undefined) return;
      if (item.visible !== undefined) provideVisible(this.#rehearsal, item.state, item.visible);
      for (const _ of this.#rehearsal.run(() => merge(item.state))) {
        yield;
        if (!outlivesUpdates && this.pins.lookup(key) !== item) break;
      }
      if (this.pins.lookup(key) === item) return;
    }
  }

  release(): void {
    this.pins.release();
    this.#rehearsal.release();
  }
}
