/**
 * A *key list* caches the sorted item keys of one logical partition, so that a repeated scan in key order
 * needs no cursor of the store (key-list.ts). A scan *fills* the list with the keys that it read from its
 * snapshot. Writes that happen during the scan are collected, and applied to the list afterwards.
 */
import { hashText, type WeightedCache } from '../../base/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { KeyList, type KeyRange, type ListedKey } from './key-list.ts';

/** A range with all of its keys, in ascending order. */
export interface ListedRange extends KeyRange {
  readonly listed: readonly ListedKey[];
}

/** The items that have changed since a scan took its snapshot, and whether each exists now. */
interface Fill {
  readonly epk: EffectivePartitionKey;
  readonly changes: Map<ItemKey, boolean>;
}

/** Keeps the key lists of one partition exact while items change. They lie in a cache that others share. */
export class KeyLists<Other> {
  readonly #shared: WeightedCache<number, KeyList | Other>;
  readonly #owner: number;
  readonly #fills = new Set<Fill>();
  /** Until the first list, a write pays only for this test. */
  #isUsed = false;

  constructor(shared: WeightedCache<number, KeyList | Other>, owner: number) {
    this.#shared = shared;
    this.#owner = owner;
  }

  get(epk: EffectivePartitionKey): KeyList | undefined {
    const list = this.#shared.get(hashText(epk, this.#owner));
    return list instanceof KeyList && list.key === epk && list.owner === this.#owner ? list : undefined;
  }

  /** Call it for every change of an item. */
  note(key: ItemKey, exists: boolean): void {
    if (!this.#isUsed) return;
    const epk = epkOf(key);
    for (const fill of this.#fills) if (fill.epk === epk) fill.changes.set(key, exists);
    const list = this.get(epk);
    if (list === undefined) return;
    const { bytes } = list;
    list.note(key, exists);
    if (list.bytes !== bytes) this.#keep(list);
  }

  /**
   * Call it in the step in which a scan takes its snapshot. The scan must end with a call of the result,
   * which takes the ranges that it has read.
   */
  beginFill(epk: EffectivePartitionKey): (ranges: readonly ListedRange[]) => void {
    const fill: Fill = { epk, changes: new Map() };
    this.#isUsed = true;
    this.#fills.add(fill);
    return (ranges) => {
      this.#fills.delete(fill);
      let list = this.get(epk) ?? new KeyList(epk, this.#owner);
      for (const range of ranges) {
        list.cover(range, range.listed);
        if (!list.isOvergrown) continue;
        list = new KeyList(epk, this.#owner);
        list.cover(range, range.listed);
      }
      for (const [key, exists] of fill.changes) list.note(key, exists);
      this.#keep(list);
    };
  }

  #keep(list: KeyList): void {
    const hash = hashText(list.key, this.#owner);
    if (list.isOvergrown) this.#shared.delete(hash);
    else this.#shared.set(hash, list, list.bytes);
  }
}
