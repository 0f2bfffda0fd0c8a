/**
 * The sorted keys of one logical partition, as far as scans in key order have read them. With such a list, a
 * repeated scan needs neither a cursor of the store nor a pass over the dirty items (decision 196).
 */
import type { Incarnation } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import { compareStrings } from '../../scan/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** Item keys from `from` (inclusive) to `to` (exclusive), in code point order. */
export interface KeyRange {
  readonly from: string;
  readonly to: string;
}

export interface ListedKey {
  readonly key: ItemKey;
  /** The number of the item's stored document, or `MAY_BE_DIRTY`. */
  readonly number: Incarnation;
}

/** Stands in for the number of an item whose stored document may be outdated. */
export const MAY_BE_DIRTY = -1;

/** Estimates of heap use, besides the characters of keys. */
const LIST_BYTES = 400;
const KEY_BYTES = 48;

const bytesOf = (key: string): number => KEY_BYTES + key.length;

/** Within its covered ranges, the list has the key of every item that exists, expired ones included. */
export class KeyList {
  readonly key: EffectivePartitionKey;
  /** The `PartitionCache` that the list belongs to. */
  readonly owner: number;
  keys: ItemKey[] = [];
  /** For each key; see `ListedKey.number`. */
  numbers: Incarnation[] = [];
  /** Ascending, with a gap between any two. */
  #covered: KeyRange[] = [];
  #bytes = LIST_BYTES;

  constructor(epk: EffectivePartitionKey, owner: number) {
    this.key = epk;
    this.owner = owner;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The index of the first key that is not below `bound`. */
  indexOf(bound: string): number {
    const { keys } = this;
    let [low, high] = [0, keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareStrings(keys[middle] as ItemKey, bound) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The covered part of `range` at which a scan in that direction begins; undefined if there is none. */
  coveredStart({ from, to }: KeyRange, reverse: boolean): KeyRange | undefined {
    for (const covered of this.#covered) {
      const hasFrom = compareStrings(covered.from, from) <= 0;
      const hasTo = compareStrings(covered.to, to) >= 0;
      if (hasFrom && hasTo) return { from, to };
      if (reverse && hasTo && compareStrings(covered.from, to) < 0) return { from: covered.from, to };
      if (!reverse && hasFrom && compareStrings(covered.to, from) > 0) return { from, to: covered.to };
    }
    return undefined;
  }

  /** Adds a range. `listed` has all of its keys, in ascending order. */
  cover(range: KeyRange, listed: readonly ListedKey[]): void {
    const [start, end] = [this.indexOf(range.from), this.indexOf(range.to)];
    const replace = <T>(all: T[], middle: T[]): T[] => all.slice(0, start).concat(middle, all.slice(end));
    const keys = listed.map(({ key }) => key);
    const numbers = listed.map(({ number }) => number);
    for (const key of this.keys.slice(start, end)) this.#bytes -= bytesOf(key);
    for (const key of keys) this.#bytes += bytesOf(key);
    this.keys = replace(this.keys, keys);
    this.numbers = replace(this.numbers, numbers);
    let { from, to } = range;
    const before: KeyRange[] = [];
    const after: KeyRange[] = [];
    for (const other of this.#covered) {
      if (compareStrings(other.to, from) < 0) before.push(other);
      else if (compareStrings(other.from, to) > 0) after.push(other);
      else {
        if (compareStrings(other.from, from) < 0) from = other.from;
        if (compareStrings(other.to, to) > 0) to = other.to;
        this.#bytes -= bytesOf(other.from) + bytesOf(other.to);
      }
    }
    this.#covered = [...before, { from, to }, ...after];
    this.#bytes += bytesOf(from) + bytesOf(to);
  }

  /** Follows a change of an item of this logical partition. */
  note(key: ItemKey, exists: boolean): void {
    const isWithin = ({ from, to }: KeyRange) =>
      compareStrings(from, key) <= 0 && compareStrings(key, to) < 0;
    if (!this.#covered.some(isWithin)) return;
    const at = this.indexOf(key);
    const isListed = this.keys[at] === key;
    if (isListed && exists) this.numbers[at] = MAY_BE_DIRTY;
    else if (isListed) {
      this.keys.splice(at, 1);
      this.numbers.splice(at, 1);
      this.#bytes -= bytesOf(key);
    } else if (exists) {
      this.keys.splice(at, 0, key);
      this.numbers.splice(at, 0, MAY_BE_DIRTY);
      this.#bytes += bytesOf(key);
    }
  }

  /** Whether a write would take too long to move the keys or to search the ranges. */
  get isOvergrown(): boolean {
    return this.keys.length > 16_384 || this.#covered.length > 64;
  }
}
